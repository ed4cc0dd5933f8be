"""A customer's invoices, credit notes and statements, and their PDFs."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import date, timedelta
from threading import Lock

from fastapi import APIRouter
from fastapi.responses import Response
from starlette.exceptions import HTTPException

from garant.client import RequestRefused
from garant.client.billing.portal import LIST_OWN_INVOICES
from garant.client.billing.statements import LIST_OWN_STATEMENTS
from garant.client.status.account_month import GET_PORTAL_MONTH
from services.portal.customer_request import CustomerContext, CustomerRequest
from services.portal.pages.lists import read_list
from services.portal.pages.month import MonthName
from shared.web.refusals import ignore_refusal

ROUTES = APIRouter()

_TYPESETTING_S = 30.0
_PDFS_AT_A_TIME = 3
"""How many PDFs one account may request at once, so that rendering them does not hold up invoicing."""
_typesetting, _lock = Counter[str](), Lock()


@ROUTES.get("/invoices")
def show_invoices(request: CustomerRequest, after: str = "") -> Response:
    return request.render(
        "invoices.html",
        **read_list(request, LIST_OWN_INVOICES, after),
        day_before=lambda day: day - timedelta(days=1),
    )


@ROUTES.get("/invoices/{number}.pdf")
def download_invoice(request: CustomerRequest, number: str) -> Response:
    return _download(request, number, request.own("invoices", number, "pdf"))


@ROUTES.get("/statements")
def show_statements(request: CustomerRequest) -> Response:
    found = []
    with ignore_refusal(404):  # billing answers 404 for an account without a subscription
        found = request.billing.call(LIST_OWN_STATEMENTS, *request.own_ids())
    with suppress(RequestRefused):  # without the status service, all months are listed
        empty = request.status.call(GET_PORTAL_MONTH, request.account, "current").empty_months
        found = [one for one in found if one.was_sent or one.month not in empty]
    statements = [(date.fromisoformat(f"{one.month}-01"), one) for one in found]
    return request.render("statements.html", statements=statements)


@ROUTES.get("/statements/{month}.pdf")
def download_statement(request: CustomerRequest, month: MonthName) -> Response:
    address = request.own("statements", month, "pdf")
    return _download(request, f"{request.account}-{month}", address, language=request.locale.language)


def _download(request: CustomerContext, name: str, address: str, **query: str) -> Response:
    with _taking_turn(request.account):
        pdf = request.billing.request("GET", address, query=query, timeout_s=_TYPESETTING_S)
    safe_name = re.sub(r"[^A-Za-z0-9_-]+", "-", name)
    disposition = f'attachment; filename="{safe_name}.pdf"'
    return Response(pdf.body, media_type="application/pdf", headers={"Content-Disposition": disposition})


@contextmanager
def _taking_turn(account: str) -> Iterator[None]:
    """Counts a PDF as in progress for the account. Raises HTTPException if too many already are."""
    with _lock:
        if _typesetting[account] >= _PDFS_AT_A_TIME:
            raise HTTPException(503)
        _typesetting[account] += 1
    try:
        yield
    finally:
        with _lock:
            _typesetting[account] -= 1
