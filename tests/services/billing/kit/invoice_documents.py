"""Makes an invoice's documents, and reads their text, QR code and XML."""

from __future__ import annotations

import re
from typing import Any

import pypdfium2
import zxingcpp

from garant.client.billing.customers import Customer
from garant.money import Amount
from services.billing.customers.parties import rates_for
from services.billing.customers.store import put_customer
from services.billing.invoices.documents.document import write_invoice
from services.billing.invoices.documents.pdf import render_factur_x
from services.billing.invoices.draft import draft_invoice
from shared.database import write_transaction
from tests.services.billing.kit.basics import Billing
from tests.services.billing.kit.seller import DAY, seller

CUSTOMER = {
    "name": "Muster & Söhne AG",
    "street": "Rue de l’Exemple",
    "postal_code": "1204",
    "town": "Genève",
}
MILLIMETRES_PER_POINT = 25.4 / 72


def put(billing: Billing, account: str = "A-1", **details: Any) -> None:
    with write_transaction(billing.engine) as connection:
        put_customer(connection, account, Customer(**{**CUSTOMER, **details}), billing.clock)


def text_of(pdf: bytes) -> str:
    """All text of a PDF, with single blanks."""
    pages = pypdfium2.PdfDocument(pdf)
    return re.sub(r"\s+", " ", " ".join(page.get_textpage().get_text_range() for page in pages))


def scan_qr_code(pdf: bytes) -> tuple[list[str], float]:
    """The lines of the QR code on the last page as a phone reads them, and its width in mm."""
    scale = 3
    pages = pypdfium2.PdfDocument(pdf)
    page = pages[len(pages) - 1]
    bitmap = page.render(scale=scale, grayscale=True)
    pixels = memoryview(bytes(bitmap.buffer)).cast("B", (bitmap.height, bitmap.stride))
    (code,) = zxingcpp.read_barcodes(pixels, formats=zxingcpp.BarcodeFormat.QRCode)
    assert code.ec_level == "M"
    width = code.position.top_right.x - code.position.top_left.x
    return code.text.split("\n"), width / scale * MILLIMETRES_PER_POINT


FRENCH = "FR40303265045"


def invoice_to(country, vat_number, language="en", by=None):
    by = by or seller()
    customer = Customer(name="A", postal_code="1", town="B", country=country, vat_number=vat_number)
    term, rates = (DAY, DAY.replace(year=2027)), rates_for(by, customer)
    draft = draft_invoice("S-1", term, Amount(100_00), "EUR", (), (), round_to_5_cents=False, vat_rates=rates)
    return write_invoice(draft, "2026-000001", DAY, "A-1", by, customer, language, {}, "UTC")


def in_xml(document, tag):
    return re.findall(f"<ram:{tag}>([^<]*)", render_factur_x(document).decode())
