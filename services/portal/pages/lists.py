"""Helpers for the portal's lists: the page length, and the calls to billing."""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated, Any

from fastapi import Query
from starlette.exceptions import HTTPException

from garant.client import RequestRefused
from garant.client.billing.portal import GET_OWN_ACCOUNT, GET_OWN_CREDIT, OwnAccount, OwnCredit, OwnInvoice
from garant.client.endpoint import Endpoint
from services.portal.customer_request import CustomerContext
from shared.figures.settlements import word_settlements

PAGE_LENGTH = 50
After = Annotated[int, Query(ge=0, lt=2**63)]


def read_with_account[T](
    request: CustomerContext, endpoint: Endpoint[T], *ids: str, **query: Any
) -> tuple[T, OwnAccount]:
    """Returns billing's answer from `endpoint`, and the account. Raises HTTPException if billing is down."""
    wanted = request.start(lambda: request.billing.call(endpoint, *request.own_ids(*ids), **query))
    own_account = request.start(lambda: request.billing.call(GET_OWN_ACCOUNT, *request.own_ids()))
    answer, account = wanted(), own_account()
    if answer is None or account is None:
        raise HTTPException(503)
    request.own_account = account
    return answer, account


def read_list[Row: (OwnCredit, OwnInvoice)](
    request: CustomerContext, endpoint: Endpoint[list[Row]], after: int | str
) -> dict[str, Any]:
    """The template's values for one page of credits or invoices."""
    rows, account = read_with_account(request, endpoint, limit=PAGE_LENGTH + 1, after=after)
    following = rows[PAGE_LENGTH - 1].number if rows[PAGE_LENGTH:] else None
    return {"rows": rows[:PAGE_LENGTH], "next": following, "is_first_page": not after, "account": account}


def read_settlements(request: CustomerContext, credits: list[OwnCredit]) -> dict[str, str]:
    """Maps the id of each deducted credit to a text naming the documents that settled it. Billing's list of
    credits lacks the documents, so each credit is fetched separately."""
    found = {}
    with suppress(RequestRefused, HTTPException):
        for credit in (one.credit for one in credits if one.status == "deducted" and one.granted != "0.00"):
            record = request.billing.call(GET_OWN_CREDIT, *request.own_ids(credit))
            found[credit] = word_settlements(request.locale, record)
    return found
