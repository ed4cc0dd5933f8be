"""Lets staff open a customer's monthly statement as a PDF."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client import quote_path
from services.console.screens.customers.screen import SCREEN
from services.console.staff.pdf_response import pass_on_pdf
from services.console.staff.request import StaffRequest

_TIMEOUT_S = 30.0
"""The timeout for a statement's PDF. Billing asks two other services, and may typeset other PDFs first."""


@SCREEN.get("/{account}/statements/{month}.pdf")
def show_statement(request: StaffRequest, account: str, month: str) -> Response:
    """The statement as the customer gets it."""
    path = f"/accounts/{quote_path(account)}/statements/{quote_path(month)}/pdf"
    return pass_on_pdf(request.billing.request("GET", path, timeout_s=_TIMEOUT_S))
