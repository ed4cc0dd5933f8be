"""Lets staff confirm outages that only a monitor, or only a part of the locations, saw. Each is recorded as a
correction."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client.status.locations import DISMISS_DISAGREEMENTS, LIST_DISAGREEMENTS, LIST_UNCONFIRMED_OUTAGES
from garant.client.status.targets import CORRECT_DOWNTIME
from garant.time import parse_instant
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.staff.request import StaffRequest
from shared.pages.credits.explanation import address_of as address_of_credit
from shared.web.refusals import ignore_refusal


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


@SCREEN.post("/{target}/disagreement", Role.OPERATIONS)
def settle_disagreement(request: StaffRequest, target: str) -> Response:
    """Dismisses the disagreements in `dismiss`, or else records the time that the page showed as downtime.
    Time that a colleague has corrected or dismissed meanwhile is skipped, so that their decision stands."""
    values, back = request.form.values, request.back or address_of(target)
    if ids := values.get("dismiss", "").split():
        request.status.call(DISMISS_DISAGREEMENTS, body={"ids": ids})
        return request.redirect(back, request.locale.text("disagreement_dismissed"))
    done = "disagreement_decided"
    for one in request.status.call(LIST_DISAGREEMENTS, target=target):
        # The API writes all times in one format, so their texts sort like the times.
        start, end = max(one.starts_at, values.get("start", "")), min(one.ends_at, values.get("end", ""))
        if one.id == values.get("record") and start < end:
            reason = request.locale.text("report_confirmed", monitors=one.location)
            body = {"starts_at": start, "ends_at": end, "state": "down", "reason": reason}
            with ignore_refusal(409):  # a second click
                request.status.call(CORRECT_DOWNTIME, target, body=body)
            done = "corrected"
    return request.redirect(back, request.locale.text(done))
