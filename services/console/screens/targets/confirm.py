"""Lets staff confirm outages that only an external monitor reported. Each is recorded as a correction."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client.status.locations import LIST_UNCONFIRMED_OUTAGES
from garant.client.status.targets import CORRECT_DOWNTIME
from garant.time import parse_instant
from services.console.screens.credits.screen import address_of as address_of_credit
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.staff.request import StaffRequest


@SCREEN.post("/{target}/confirm", Role.OPERATIONS)
def confirm(request: StaffRequest, target: str) -> Response:
    """Records the chosen outages as downtime, but none beyond the end time that the page showed. Periods that
    a colleague has corrected meanwhile are skipped, so that the colleague's correction stands."""
    values, count = request.form.values, 0
    for one in request.status.call(LIST_UNCONFIRMED_OUTAGES, target=target):
        if shown := values.get(one.starts_at):
            ends_at = min(shown, one.ends_at, key=parse_instant)
            reason = request.locale.text("report_confirmed", monitors=", ".join(one.monitors))
            body = {"starts_at": one.starts_at, "ends_at": ends_at, "state": "down", "reason": reason}
            request.status.call(CORRECT_DOWNTIME, target, body=body)
            count += 1
    back = f"{address_of_credit(values['credit'])}/outages" if values.get("credit") else address_of(target)
    return request.redirect(request.back or back, request.locale.text("unconfirmed_done", n=count))
