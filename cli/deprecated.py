"""Released names of the command line that it no longer uses."""

from __future__ import annotations

from typing import Any

from cli.commands.invoice import print_invoice_or_draft
from shared.contracts.billing.invoices import DraftResponse, InvoiceResponse
from shared.contracts.reading import read

Row = dict[str, Any]


def print_invoice(invoice: dict[str, Any], as_json: bool = False) -> None:
    """Prints the JSON of an invoice or a draft, line by line."""
    kind = InvoiceResponse if invoice and invoice.get("number") else DraftResponse
    print_invoice_or_draft(read(kind, invoice), as_json)
