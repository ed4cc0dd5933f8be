"""The page on which staff say whether credits from imported history were paid before Garant, or are owed."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.credits import LIST_HELD_CREDITS, MAX_CREDITS_AT_ONCE, RELEASE_CREDITS
from garant.client.billing.paid_before import LIST_UNPAID_BEFORE, MARK_PAID_BEFORE, MarkedAsPaid
from services.console.screens.credits.screen import SCREEN
from services.console.staff.request import StaffRequest

_RELEASE_REASON = "not paid before Garant"


@SCREEN.get("/paid-before")
def show(request: StaffRequest, day: str = "") -> Response:
    """Lists the credits from imported history that await an answer, or all unpaid ones from before `day`."""
    return _render(request, day)


@SCREEN.post("/paid-before", Role.BILLING)
def answer(request: StaffRequest) -> Response:
    """Marks the ticked credits as paid before Garant, or releases them. A credit is skipped if it has changed
    since the list showed it."""
    form, key = request.form, f"console-{request.form.key}"
    fields, day = form.values.items(), form.values.get("day", "")
    ticked = {name.removeprefix("credit:"): seen for name, seen in fields if name.startswith("credit:")}
    if form.values.get("answer") != "owed":
        marked = request.billing.call(
            MARK_PAID_BEFORE, body={"settlement": key, "credits": ticked}, timeout_s=600
        )
        request.announce("credits")
        return _render(request, day, marked)
    listed = request.billing.call(LIST_UNPAID_BEFORE).credits  # a release would end another hold by now
    owed = {one.credit: ticked[one.credit] for one in listed if one.credit in ticked}
    body = {"release": key, "credits": owed, "author": request.person.id, "reason": _RELEASE_REASON}
    released = len(request.billing.call(RELEASE_CREDITS, body=body).credits) if owed else 0
    request.announce("credits")
    message = request.locale.count("released", released)
    if held := [one for one in request.billing.read_all(LIST_HELD_CREDITS) if one.credit in owed]:
        reasons = sorted({request.locale.text(f"review_{one.review}") for one in held if one.review})
        message = " ".join(
            [
                message,
                request.locale.text("imported_still_held", n=len(held)),
                *(f"{one}." for one in reasons),
            ]
        )
    return request.redirect("/credits/paid-before", message)


def _render(request: StaffRequest, day: str, marked: MarkedAsPaid | None = None) -> Response:
    request.form.values, unpaid = {"day": day}, None
    before = request.form.day("day") if day else None
    if before or not day:
        unpaid = request.billing.call(LIST_UNPAID_BEFORE, day=before)
    return request.render(
        "paid_before.html", unpaid=unpaid, answer=marked, day_given=bool(day), most=MAX_CREDITS_AT_ONCE
    )
