"""A customer's credits: why each was granted, what became of it, and the claim where the terms want one.

Billing is asked first, and refuses another account's credit: only then is anything explained.
"""

from __future__ import annotations

from typing import Any

from fastapi import APIRouter
from fastapi.responses import Response

from services.console.portal.customer_request import CustomerRequest
from services.console.portal.pages.lists import After, ask_billing, read_page
from services.console.screens.credits.credit import name_entry
from services.console.screens.credits.explanation import add_explanation
from services.console.screens.credits.screen import address_of
from shared.calendar import local_date
from shared.contracts.client import RequestRefused

ROUTES = APIRouter(prefix="/credits")


@ROUTES.get("")
def show_list(request: CustomerRequest, after: After = 0) -> Response:
    return request.render("credits.html", **read_page(request, "credits", after))


@ROUTES.get("/{credit:path}/explanation")
def show_explanation(request: CustomerRequest, credit: str, after: int = 0) -> Response:
    """The part of the page that takes a moment, once there is more than the `after` steps that it shows."""
    record = request.billing.get(request.own("credits", credit))
    request.add_texts("credits")
    values = add_explanation(request, record, after, may_wait=True)
    return request.render("credits/explanation.html", **values)


@ROUTES.get("/{credit:path}")
def show(request: CustomerRequest, credit: str) -> Response:
    record, account = ask_billing(request, "credits", credit)
    request.add_texts("credits")
    own = (one for one in account["subscriptions"] if one["subscription"] == record["subscription"])
    ends_on = next((one["ends_on"] for one in own), None)
    return request.render(
        "credit.html",
        account=account,
        has_ended=ends_on is not None and ends_on <= str(local_date(request.now, request.zone)),
        history=_history(record),
        **add_explanation(request, record),
    )


@ROUTES.post("/{credit:path}/claim")
def claim(request: CustomerRequest, credit: str) -> Response:
    """Billing records one claim for a credit, however often it is asked."""
    try:
        request.billing.post(request.own("credits", credit, "claim"), {"contact": request.contact.contact})
    except RequestRefused as refusal:
        if refusal.status != 409:
            raise
        return request.redirect(address_of(credit))  # its last day is over, and the page says what to do
    return request.redirect(address_of(credit), request.locale.text("claim_received"))


def _history(record: dict[str, Any]) -> list[dict[str, Any]]:
    """The revisions of a credit, its claim, and what deducted it, in order."""
    entries = [{**one, "kind": name_entry(one)} for one in record["entries"]]
    if record["claimed_at"]:
        entries.append({"kind": "claimed", "booked_at": record["claimed_at"]})
    return sorted(entries, key=lambda one: one["booked_at"])
