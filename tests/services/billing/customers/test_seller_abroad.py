"""A seller outside Switzerland, and the choice of who issues the invoices."""

from __future__ import annotations

import pytest
from msgspec import structs

from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from services.billing.customers.parties import InvoiceBlocked, check_taxable
from services.billing.invoices.documents.document import cancel_invoice
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import read_document
from tests.cli.kit.commands import garant, refusal, run, serve_api
from tests.services.billing.kit.basics import CREDIT, DEFAULT_RULES, ON_BOTH, RULES, credit
from tests.services.billing.kit.invoice_documents import FRENCH, in_xml, invoice_to, text_of
from tests.services.billing.kit.seller import DAY, IBAN, blocked, client, issue, move_to, taxed
from tests.services.billing.kit.seller_abroad import BARE, BERLIN, GERMAN_IBAN


@pytest.mark.parametrize(
    ("country", "number", "total", "category", "words"),
    [
        ("DE", "", 119_00, "S", "USt. 19"),
        ("FR", FRENCH, 100_00, "AE", "Steuerschuldnerschaft"),
        ("CH", "CHE-116.281.710", 100_00, "O", "nicht steuerbar"),
    ],
)
def test_invoices_and_credit_notes_have_the_sellers_vat(country, number, total, category, words):
    invoice = invoice_to(country, number, "de", Seller(**BERLIN, legal_notice="HRB 4711"))
    for document in (invoice, cancel_invoice(invoice, "2026-000002", DAY)):
        text = text_of(render_pdf(document))
        assert (document.total, set(in_xml(document, "CategoryCode"))) == (total, {category})
        assert all(one in text for one in (words, number, "DE136695976", "HRB 4711"))
        assert not any(one in text for one in ("MWST", "Zahlteil"))
        assert (GERMAN_IBAN in text) == (document is invoice)


@pytest.mark.parametrize(
    ("seller", "country", "number", "reason"),
    [
        (BERLIN, "FR", "", "consumers abroad"),
        (BARE, "DE", "", "no VAT rate"),
        (BERLIN | {"vat_rates": [{"since": "2021-01-01", "percent": "0.0"}]}, "DE", "", "rate of 0"),
        (BERLIN | {"vat_number": ""}, "DE", "", "no VAT number"),
        (BARE | {"vat_number": ""}, "FR", FRENCH, "reverse charge"),
        (BARE | {"country": "US", "vat_number": ""}, "US", "", "sales tax"),
    ],
)
def test_what_would_be_taxed_wrongly_is_blocked(seller, country, number, reason):
    with pytest.raises(InvoiceBlocked, match=reason):
        check_taxable(Seller(**seller), Customer(name="A", country=country, vat_number=number))


def test_invoices_wait_for_an_account_and_rates_and_are_not_rounded(billing):
    billing.start(starts_on="2026-01-01", price="365.00")
    move_to(billing, "DE", street="Weg 2")
    http = client(billing)
    http.put("/seller", json=BARE)
    assert blocked(http) == [("no-iban", 1, "A-1")]
    with serve_api(http.app, "billing"):
        assert "no VAT rate" in run("seller set --iban", f"CHF={GERMAN_IBAN}").output
        assert issue(billing) == []
        garant("seller set --vat-rate 19 --vat-rate 2026-12-31=20,0")
        assert "a date of its own" in run("seller set --vat-rate 21").output
    (invoice,) = billing.issue("2026-01-01", DEFAULT_RULES)
    assert (taxed(invoice), invoice.total) == ([("364.00", "19"), ("1.00", "20")], 434_36)


def test_a_seller_abroad_who_has_invoiced_with_swiss_vat_keeps_it_until_it_has_rates(billing, monkeypatch):
    billing.start()
    move_to(billing, "CH", street="Weg 2", vat_number="CHE-116.281.710")
    http, accounts = client(billing), {"accounts": {"CHF": IBAN}}
    http.put("/seller", json=BARE | accounts)
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(Seller, "has_swiss_vat", True)
        billing.issue("2025-01-01", DEFAULT_RULES)
    assert http.put("/seller", json=http.get("/seller").json()["seller"]).json()["keeps_swiss_vat"]
    assert taxed(billing.issue("2026-01-01", DEFAULT_RULES)[0]) == [("1200.00", "8.1")]
    http.put("/seller", json=BERLIN | accounts)
    assert not billing.read(read_document, billing.issue("2027-01-01", DEFAULT_RULES)[0].number).has_swiss_vat


@ON_BOTH
def test_a_switch_deducts_no_credit_and_invoices_no_period_twice(billing):
    billing.start()
    billing.book(credit("10.00"))
    with serve_api(client(billing, RULES).app, "billing"):
        assert "Another system" in garant("seller issuer other")
        assert billing.issue("2026-01-01") == []  # by an instance that has not noticed yet
        assert CREDIT in refusal("seller issuer garant")
        fixed = client(billing, structs.replace(DEFAULT_RULES, is_issuer_fixed=True))
        assert fixed.get("/seller").json()["invoiced_here"]
        assert fixed.put("/seller/issuer", json={"invoiced_here": False}).status_code == 409
        settle_credit(billing.engine, "S-1", CREDIT, 10_00, "by-hand", "INV-1", billing.clock)
        garant("seller issuer garant")
    assert [(one.term_start.year, one.total) for one in billing.issue("2027-01-01")] == [(2027, 1200_00)]
