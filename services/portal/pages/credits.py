"""A customer's credits: why each was granted, how it was settled, and how to claim it if the terms require.

Access control is left to billing: fetch a credit there before explaining it, as billing checks the account.
"""

from __future__ import annotations

from functools import partial

from fastapi import APIRouter
from fastapi.responses import Response

from garant.client.billing.portal import (
    CLAIM_OWN_CREDIT,
    GET_OWN_CREDIT,
    LIST_OWN_CREDITS,
    OwnCreditRecord,
    OwnEntry,
)
from services.portal.customer_request import CustomerRequest
from services.portal.pages.lists import After, read_list, read_settlements, read_with_account
from services.portal.pages.month import read_own_month
from shared.pages.credits.explanation import add_explanation, address_of, name_entry
from shared.web.refusals import ignore_refusal

ROUTES = APIRouter(prefix="/credits")


@ROUTES.get("")
def show_list(request: CustomerRequest, after: After = 0) -> Response:
    values = read_list(request, LIST_OWN_CREDITS, after)
    return request.render("credits.html", settlements=read_settlements(request, values["rows"]), **values)


@ROUTES.get("/{credit:path}/explanation")
def show_explanation(request: CustomerRequest, credit: str, after: int = 0) -> Response:
    """Renders the explanation, which is computed step by step. Waits briefly for a step beyond `after`."""
    record = request.billing.call(GET_OWN_CREDIT, *request.own_ids(credit))
    request.add_texts("credits")
    values = add_explanation(
        request, record, after, may_wait=True, read_month=partial(read_own_month, request)
    )
    return request.render("credits/explanation.html", **values)


@ROUTES.get("/{credit:path}")
def show(request: CustomerRequest, credit: str) -> Response:
    record, account = read_with_account(request, GET_OWN_CREDIT, credit)
    request.add_texts("credits")
    own = (one for one in account.subscriptions if one.subscription == record.subscription)
    ends_on = next((one.ends_on for one in own), None)
    return request.render(
        "credit.html",
        account=account,
        has_ended=ends_on is not None and ends_on <= request.today,
        history=_history(record),
        **add_explanation(request, record, read_month=partial(read_own_month, request)),
    )


@ROUTES.post("/{credit:path}/claim")
def claim(request: CustomerRequest, credit: str) -> Response:
    """Claims the credit. Billing records only one claim, even if the form is sent again."""
    with ignore_refusal(409):
        body = {"contact": request.contact.contact}
        request.billing.call(CLAIM_OWN_CREDIT, *request.own_ids(credit), body=body)
        return request.redirect(address_of(credit), request.locale.text("claim_received"))
    return request.redirect(address_of(credit))  # the deadline has passed, and the page says what to do


def _history(record: OwnCreditRecord) -> list[tuple[str, str, OwnEntry | None]]:
    """The time, kind and ledger entry of each revision and deduction, and of the claim, in order."""
    entries = [(one.booked_at, name_entry(one), one) for one in record.entries]
    claims = [(record.claimed_at, "claimed", None)] if record.claimed_at else []
    return sorted([*entries, *claims], key=lambda one: one[0])
