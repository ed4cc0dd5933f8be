"""Voids the invoices for time after a subscription's end, once a person has seen them in a form."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date

from garant.client.billing.invoices import VOID_INVOICE, InvoiceResponse
from services.console.staff.request import RequestContext


def read_invoices_to_void(request: RequestContext, invoices: Sequence[InvoiceResponse]) -> list[str]:
    """Returns the numbers of the ticked `invoices`. Adds a form error if the form did not show them all."""
    form = request.form
    if {one.number for one in invoices} - set(form.values.get("seen", "").split()):
        form.refuse("seen", "void_question")
    return [one.number for one in invoices if f"void:{one.number}" in form.values]


def void_invoices(request: RequestContext, numbers: Sequence[str], ends_on: date) -> None:
    """Voids invoices without a replacement. If a call fails, billing lists the rest as open items."""
    reason = request.locale.text("void_reason", day=request.locale.short_day(ends_on))
    for number in numbers:
        request.billing.call(VOID_INVOICE, number, body={"reason": reason, "after_end": True})
        request.announce("invoices")
