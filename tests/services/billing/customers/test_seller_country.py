"""A seller who charges no tax and has no IBAN, and what German law wants on an invoice."""

from __future__ import annotations

import re
from datetime import date
from email import message_from_bytes, policy

import pytest
from msgspec import structs
from sqlalchemy import select

from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from services.billing.customers.parties import InvoiceBlocked, check_taxable
from services.billing.invoices.documents.document import cancel_invoice, encode_document
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.emails import write_email
from services.billing.invoices.store import read_document
from services.console.invoicing_words import word_blocked
from services.console.rendering import read_locale
from services.support.notifications.invoice_emails import queue_invoice_email
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.database import wall_clock, write_transaction
from tests.cli.kit.commands import garant, serve_api
from tests.services.billing.kit.basics import DEFAULT_RULES, credit
from tests.services.billing.kit.invoice_documents import FRENCH, in_xml, invoice_to, text_of
from tests.services.billing.kit.invoice_kinds import SMALL_BUSINESS, TEXAN, write_every_kind
from tests.services.billing.kit.seller import DAY, blocked, client, issue_credit_note, move_to, seller
from tests.services.billing.kit.seller_abroad import BERLIN
from tests.services.support.kit.basics import support_database

BY_TAX_NUMBER = BERLIN | {"vat_number": "", "tax_number": "37/123/45678"}
SMALL = BY_TAX_NUMBER | {"charges_no_tax": True, "no_tax_reason": SMALL_BUSINESS}


@pytest.mark.parametrize(("country", "number"), [("US", ""), ("FR", ""), ("FR", FRENCH)])
def test_a_seller_without_tax_or_iban_invoices_everybody(billing, country, number):
    billing.start(currency="USD")
    move_to(billing, country, vat_number=number, language="en")
    with serve_api(client(billing).app, "billing"):
        address = "--name Longhorn --town Austin --state TX --postal-code 78701 --country US"
        garant(f"seller set {address} --no-tax --payment-instructions", "ACH 111000025\n\n Or by check")
    (invoice,) = billing.issue("2025-01-01", DEFAULT_RULES)
    document = billing.read(read_document, invoice.number)
    text, note = text_of(render_pdf(document)), cancel_invoice(document, "2026-000002", DAY)
    assert "Austin, TX 78701" in text
    assert "How to pay: ACH 111000025 Or by check" in text
    assert not re.search("(?i)VAT|reverse|IBAN|pay to", text + text_of(render_pdf(note)))
    assert (invoice.total, set(in_xml(document, "CategoryCode"))) == (1200_00, {"O"})
    instructions = write_email(document, "a@example.com").payment_instructions
    assert instructions == in_xml(document, "Description")[-1] == "ACH 111000025\nOr by check"
    assert "ACH" not in encode_document(note)


def test_an_american_invoice_has_american_dates_unless_it_was_issued_before():
    document = write_every_kind(seller())["texas"]
    email = write_email(document, "a@example.com")
    assert (email.due_on.split(), email.total[0]) == (["December", "31,", "2026"], "$")
    assert "Amount due USD" in text_of(render_pdf(write_every_kind(seller())["texas-abroad"]))
    assert "Date December 1, 2026" in text_of(render_pdf(document))
    assert "Date 1 December 2026" in text_of(render_pdf(structs.replace(document, version=3)))


def test_a_total_is_written_like_other_amounts_unless_it_was_issued_before():
    document = write_every_kind(seller())["texas"]
    assert "Amount due $96.71" in text_of(render_pdf(document))
    assert "Amount due USD 96.71" in text_of(render_pdf(structs.replace(document, version=3)))


def test_the_email_says_how_to_pay(tmp_path):
    email = write_email(write_every_kind(seller())["texas"], "a@example.com")
    with support_database("sqlite", tmp_path) as engine, write_transaction(engine) as connection:
        queue_invoice_email(connection, SupportSettings(), email, wall_clock)
        sent = message_from_bytes(connection.scalar(select(outgoing_emails.c.data)), policy=policy.default)
    text = " ".join(sent.get_body(("plain",)).get_content().split())
    assert "How to pay: ACH: routing 111000025, account 123456789 https://pay.longhorn.example/i" in text


def test_new_fields_are_absent_while_they_are_unset():
    written = seller().model_dump_json() + encode_document(invoice_to("CH", ""))
    assert not re.search("no_tax|tax_number|instructions|state", written)


@pytest.mark.parametrize(
    ("details", "total", "category"), [(BY_TAX_NUMBER, 119_00, "S"), (SMALL, 100_00, "E")]
)
def test_a_german_seller_may_have_only_a_steuernummer(details, total, category):
    document = invoice_to("DE", "", "de", Seller(**details))
    text = text_of(render_pdf(document))
    assert (document.total, set(in_xml(document, "CategoryCode"))) == (total, {category})
    assert in_xml(document, 'ID schemeID="FC"') == ["37/123/45678"]
    assert "Steuernummer 37/123/45678" in text
    assert (
        (SMALL_BUSINESS in text)
        == (SMALL_BUSINESS in in_xml(document, "ExemptionReason"))
        == (details is SMALL)
    )


def test_a_small_business_names_reverse_charge_to_a_business_in_another_member_state():
    document = write_every_kind(seller())["berlin-small-business-abroad"]
    text = text_of(render_pdf(document))
    assert set(in_xml(document, "CategoryCode")) == {"AE"}
    assert ("reverse charge" in text.lower(), SMALL_BUSINESS in text) == (True, False)
    with pytest.raises(InvoiceBlocked, match="reverse charge needs the seller's VAT number"):
        check_taxable(Seller(**SMALL), Customer(name="A", town="Paris", country="FR", vat_number=FRENCH))


@pytest.mark.parametrize(
    ("details", "street", "reason", "words"),
    [
        (BERLIN, "", "no-address", "The billing address needs a street"),
        (BERLIN | {"street": ""}, "Weg 2", "seller", "Your own address needs a street"),
        (BERLIN | {"accounts": {}}, "Weg 2", "no-iban", "Customers need payment instructions"),
        (BERLIN | {"vat_number": ""}, "Weg 2", "seller", "Your VAT number is missing"),
        (BY_TAX_NUMBER | {"vat_rates": []}, "Weg 2", "seller", "Your VAT rate is missing"),
        (SMALL | {"no_tax_reason": ""}, "Weg 2", "seller", "Your invoices must say why"),
        (SMALL | {"tax_number": ""}, "Weg 2", "seller", "Your VAT number is missing"),
        (TEXAN | {"charges_no_tax": False}, "", "seller", "Garant can’t calculate sales tax"),
    ],
)
def test_an_invoice_waits_and_the_console_has_words_for_why(billing, details, street, reason, words):
    billing.start(starts_on="2026-01-01", currency="EUR")
    move_to(billing, details["country"], street=street)
    http = client(billing)
    http.put("/seller", json=details)
    assert billing.issue("2026-01-01", DEFAULT_RULES) == []
    assert blocked(http) == [(reason, 1, "A-1")]
    code = http.get("/overview").json()["blocked"][0]["code"]
    assert word_blocked(read_locale("en", "today"), "any message", code).startswith(words)
    assert http.get("/drafts").json()[0]["blocked_code"] == code
    preview = http.post("/seller/preview", json=details).json()
    assert preview.get("problem_code") == (None if reason == "no-address" else code)


def test_reverse_charge_without_the_sellers_vat_number_is_the_sellers_to_mend(billing):
    billing.start(starts_on="2026-01-01", currency="EUR")
    move_to(billing, "FR", street="Rue 2", vat_number=FRENCH)
    http = client(billing)
    http.put("/seller", json=SMALL)
    assert billing.issue("2026-01-01", DEFAULT_RULES) == []
    assert blocked(http) == [("seller", 1, "A-1")]


def test_a_final_invoice_and_its_credit_note_have_a_period_of_supply():
    final = write_every_kind(seller())["berlin-final"]
    for document in (final, cancel_invoice(final, "2026-000008", DAY)):
        assert in_xml(document, 'StartDateTime><udt:DateTimeString format="102"') == ["20260101"]
        assert "Leistungszeitraum: 1. Januar 2026 – 31. Dezember 2026" in text_of(render_pdf(document))


def test_the_credit_note_at_the_end_is_for_the_days_of_its_credits(billing):
    billing.start(currency="EUR")
    move_to(billing, "DE", street="Weg 2")
    client(billing).put("/seller", json=BERLIN)
    billing.issue("2025-01-01", DEFAULT_RULES)
    billing.book(credit("10.00", currency="EUR", period="2025-11"))
    billing.cancel("2026-01-01")
    note = issue_credit_note(billing, DEFAULT_RULES, "2025-12")
    assert (note.first_day, note.last_day) == (date(2025, 11, 1), date(2025, 11, 30))
