"""Addresses and paper follow their country, except on invoices that were issued before they did."""

from io import BytesIO

import pytest
from msgspec import structs
from pypdf import PdfReader

from services.billing.invoices.documents.pdf import render_pdf
from shared.locales.postal_address import format_address
from tests.services.billing.kit.invoice_documents import invoice_to, text_of
from tests.services.billing.kit.seller import seller


@pytest.mark.parametrize(
    ("country", "town", "state", "lines"),
    [
        ("US", "Austin", "TX", ["12 Main", "Austin, TX 78701"]),
        ("US", "Austin, TX", "", ["12 Main", "Austin, TX 78701"]),
        ("US", "Austin, TX", "TX", ["12 Main", "Austin, TX 78701"]),
        ("US", "Austin", "", ["12 Main", "Austin 78701"]),
        ("GB", "London", "", ["12 Main", "London", "78701"]),
        ("BR", "Recife", "", ["Main 12", "Recife", "78701"]),
        ("DE", "Berlin", "", ["Main 12", "78701 Berlin"]),
    ],
)
def test_an_address_has_its_countrys_order_with_or_without_a_state(country, town, state, lines):
    address = {"name": "", "street": "Main", "building_number": "12", "postal_code": "78701"}
    assert format_address(address | {"town": town, "state": state, "country": country}) == lines


@pytest.mark.parametrize(
    ("version", "width", "place"), [(4, 612, "Austin, TX 78701"), (3, 595, "78701 Austin, TX")]
)
def test_only_new_invoices_follow_the_sellers_country(version, width, place):
    texan = seller(
        country="US",
        town="Austin, TX",
        postal_code="78701",
        vat_number="",
        accounts={"EUR": "DE89370400440532013000"},
    )
    pdf = render_pdf(structs.replace(invoice_to("GB", "", by=texan), version=version))
    assert round(PdfReader(BytesIO(pdf)).pages[0].mediabox.width) == width
    assert place in text_of(pdf)
