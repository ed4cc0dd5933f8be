"""Functions that the command line no longer uses, but that are kept because they were released."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from cli.commands.invoice import print_invoice_or_draft
from cli.commands.terms_preview import list_warnings
from cli.local.demo.status_posts import call_as_olga
from garant.client.billing.invoices import DraftResponse, InvoiceResponse
from garant.client.endpoint import Endpoint
from garant.client.reading import read
from shared.terms.drafts.findings import Finding
from shared.user_input.yaml_document import Document

Row = dict[str, Any]


def print_invoice(invoice: dict[str, Any], as_json: bool = False) -> None:
    """Prints an invoice or a draft, given as the API's JSON, with its lines."""
    kind = InvoiceResponse if invoice and invoice.get("number") else DraftResponse
    print_invoice_or_draft(read(kind, invoice), as_json)


def post_as_olga(path: str, body: dict[str, Any]) -> Any:
    """Posts to the status service as Olga, a staff member in the demo. Returns the response's JSON."""
    return call_as_olga(Endpoint("POST", path.replace("%", "%%"), dict[str, Any]), body=body)


def format_warnings(warnings: Iterable[Finding], document: Document | None) -> Iterator[str]:
    """Yields a printable line for each warning about draft terms, the `document`'s own warnings first."""
    return (line for _, line in list_warnings(warnings, document))


def name_warning(line: str) -> str:
    """Returns the code in brackets at the end of a warning's line, as in "warning: ... [CODE]"."""
    return line.rpartition("[")[2].removesuffix("]")
