"""The page on which staff mark credits from imported history as paid before Garant."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.credits import MAX_CREDITS_AT_ONCE
from garant.client.billing.paid_before import LIST_UNPAID_BEFORE, MARK_PAID_BEFORE
from services.console.screens.credits.screen import SCREEN
from services.console.staff.request import StaffRequest


@SCREEN.get("/paid-before")
def show(request: StaffRequest, day: str = "") -> Response:
    """Asks for a day, and lists the unpaid credits that were earned before it."""
    request.form.values, unpaid = {"day": day}, None
    if day and (before := request.form.day("day")):
        unpaid = request.billing.call(LIST_UNPAID_BEFORE, day=before)
    return request.render("paid_before.html", unpaid=unpaid, answer=None, most=MAX_CREDITS_AT_ONCE)


@SCREEN.post("/paid-before", Role.BILLING)
def mark(request: StaffRequest) -> Response:
    """Marks the ticked credits as paid before Garant, unless they have changed since the list showed them."""
    fields = request.form.values.items()
    ticked = {name.removeprefix("credit:"): seen for name, seen in fields if name.startswith("credit:")}
    body = {"settlement": f"console-{request.form.key}", "credits": ticked}
    answer = request.billing.call(MARK_PAID_BEFORE, body=body, timeout_s=600)
    request.announce("credits")
    return request.render("paid_before.html", unpaid=None, answer=answer, most=MAX_CREDITS_AT_ONCE)
