"""Confirms outages that only a monitor has reported, by recording each as a correction to "down"."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client.status.locations import LIST_UNCONFIRMED_OUTAGES
from garant.client.status.targets import CORRECT_DOWNTIME
from garant.time import parse_instant
from services.console.people import Role
from services.console.screens.credits.screen import address_of as address_of_credit
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.staff.request import StaffRequest


@SCREEN.post("/{target}/confirm", Role.OPERATIONS)
def confirm(request: StaffRequest, target: str) -> Response:
    """Confirms the chosen outages, up to the end that the page showed. Time that a colleague has corrected
    meanwhile is left alone, because this later correction would overrule theirs."""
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
