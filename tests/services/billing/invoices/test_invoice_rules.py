"""The rules of the tax administration and of SIX for what an invoice says, and issued invoices that stay."""

from __future__ import annotations

import json
from datetime import date

import pytest
from msgspec import structs
from stdnum.ch import esr

from garant.client.billing.customers import Customer
from garant.time import parse_instant
from services.billing.customers.seller.store import store_seller
from services.billing.invoices.documents.document import (
    address_of,
    cancel_invoice,
    decode_document,
    encode_document,
    sample_invoice,
)
from services.billing.invoices.documents.pdf import render_factur_x, render_pdf
from services.billing.invoices.documents.qr_bill import make_reference, qr_code_text
from services.billing.invoices.schedule import list_pending_invoices
from shared.database import write_transaction
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.invoice_documents import put, text_of
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.seller import DAY, QR_IBAN, client, seller


def test_an_english_invoice_says_mwst_and_one_that_was_issued_stays_as_it_was():
    new = sample_invoice(seller(), "en", "CHF", DAY)
    assert "CHE-107.787.577 MWST" in text_of(render_pdf(decode_document(encode_document(new))))
    stored = json.loads(encode_document(new))
    del stored["version"]
    issued = decode_document(json.dumps(stored))
    assert "CHE-107.787.577 VAT" in text_of(render_pdf(issued))
    assert "CHE-107.787.577 MWST" in text_of(render_pdf(cancel_invoice(issued, "2026-000002", DAY)))


def test_a_seller_in_liechtenstein_has_a_number_of_five_digits():
    for typed in ("54321", "54 321", "MWST-Nr. 54321", "LI54321"):
        assert seller(country="LI", vat_number=typed).vat_number == "LI54321"
    assert seller(country="LI").vat_number == "CHE-107.787.577"
    document = sample_invoice(seller(country="LI", vat_number="54321"), "de", "CHF", DAY)
    assert " 54321 MWST" in text_of(render_pdf(document))
    assert b'schemeID="VA">LI54321<' in render_factur_x(document)


@pytest.mark.parametrize("currency", ["EUR", "USD"])
def test_a_qr_iban_is_not_stored_for_another_currency_than_chf(billing, currency):
    body = seller(accounts={"CHF": QR_IBAN, currency: QR_IBAN}).model_dump(mode="json")
    (mistake,) = client(billing).put("/seller", json=body).json()["detail"]
    assert mistake["loc"][-1] == currency
    assert "a QR-IBAN is for CHF only" in mistake["msg"]


def test_a_qr_iban_that_is_there_for_eur_serves_while_banks_accept_it(billing, tmp_path):
    file = tmp_path / "seller.yaml"
    file.write_text(SELLER.replace("CH93 0076 2011 6238 5295 7", QR_IBAN))
    rules = structs.replace(RULES, seller_file=file)
    put(billing)
    billing.start(currency="EUR", starts_on="2026-11-01")
    billing.clock.now = parse_instant("2026-12-01T12:00:00.000Z")
    assert len(billing.issue("2026-12-31", rules)) == 1
    billing.clock.now = parse_instant("2027-11-02T12:00:00.000Z")
    assert billing.issue("2027-12-31", rules) == []
    (pending,) = billing.read(list_pending_invoices, rules, billing.clock())
    assert "accounts.EUR: a QR-IBAN is for CHF only" in pending.blocked_by
    file.write_text(SELLER)
    assert len(billing.issue("2027-12-31", rules)) == 1


def test_an_invoice_waits_for_a_country_that_banks_know(billing, tmp_path):
    (tmp_path / "seller.yaml").write_text(SELLER)
    rules = structs.replace(RULES, seller_file=tmp_path / "seller.yaml")
    put(billing, country="SW")
    billing.start()
    assert billing.issue("2025-01-01", rules) == []
    (pending,) = billing.read(list_pending_invoices, rules, billing.clock())
    assert "A-1: SW is no country's code" in pending.blocked_by
    put(billing, country="CH")
    assert len(billing.issue("2025-01-01", rules)) == 1


@pytest.mark.parametrize(("typed", "iso"), [("UK", "GB"), ("EL", "GR")])
def test_the_eus_codes_for_countries_keep_no_invoice_waiting(billing, tmp_path, typed, iso):
    (tmp_path / "seller.yaml").write_text(SELLER)
    put(billing, country=typed)
    billing.start()
    assert len(billing.issue("2025-01-01", structs.replace(RULES, seller_file=tmp_path / "seller.yaml"))) == 1
    assert address_of(Customer(name="A", postal_code="1", town="B", country=typed)).country == iso


def test_a_stored_qr_iban_for_eur_keeps_nobody_from_changing_the_rest(billing):
    with write_transaction(billing.engine) as connection:
        store_seller(connection, seller(accounts={"EUR": QR_IBAN}), billing.clock)
    body = seller(accounts={"EUR": QR_IBAN}, phone="044 000 00 00").model_dump(mode="json")
    assert client(billing).put("/seller", json=body).status_code == 200
    billing.clock.now = parse_instant("2027-11-02T12:00:00.000Z")
    assert client(billing).put("/seller", json=body).status_code == 422


def test_the_last_such_invoice_is_due_in_october_2027():
    both = seller(accounts={"EUR": QR_IBAN, "USD": QR_IBAN})
    both.check_account("EUR", date(2027, 10, 1))
    for currency, day in (("EUR", date(2027, 10, 2)), ("USD", DAY)):
        with pytest.raises(ValueError, match="ordinary IBAN"):
            both.check_account(currency, day)


def test_a_qr_reference_has_27_digits_with_the_longest_prefixes():
    reference = make_reference(QR_IBAN, "123456782026-000042", "999999999999")
    assert reference[:-1] == "999999999999" + "5678" + "2026000042"
    assert esr.is_valid(reference)


@pytest.mark.parametrize(
    ("typed", "country", "bare"),
    [
        ("CH-8001", "CH", "8001"),
        ("D-10115", "DE", "10115"),
        ("FL 9490", "LI", "9490"),
        ("LV-1050", "LV", "LV-1050"),
        ("E1 6AN", "GB", "E1 6AN"),
    ],
)
def test_a_postal_code_has_no_country_before_it(typed, country, bare):
    assert address_of(Customer(name="A", postal_code=typed, town="B", country=country)).postal_code == bare


def test_an_amount_too_large_for_a_qr_bill_is_paid_by_transfer():
    document = sample_invoice(seller(), "en", "CHF", DAY)
    assert "Payment part" in text_of(render_pdf(structs.replace(document, total=999_999_999_99)))
    text = text_of(render_pdf(structs.replace(document, total=1_000_000_000_00)))
    assert "Payment part" not in text
    assert "Please pay to CH44 3199" in text


def test_a_qr_code_without_billing_information_ends_with_its_trailer():
    address = address_of(seller())
    assert qr_code_text(QR_IBAN, address, address, 100, "CHF", "1" * 27, "").endswith("\nEPD")
