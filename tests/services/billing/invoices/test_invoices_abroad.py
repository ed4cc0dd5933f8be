"""Invoices in currencies without a minor unit, with foreign VAT numbers, and under reverse charge."""

from __future__ import annotations

import json
import re

import pytest
from click.testing import CliRunner
from msgspec import structs
from sqlalchemy import delete
from sqlalchemy.exc import DBAPIError

from cli.commands.invoice import preview_invoice
from services.billing.customers.store import find_parties
from services.billing.invoices.credit_notes import preview_credit_note
from services.billing.invoices.documents.document import (
    cancel_invoice,
    decode_document,
    encode_document,
    invoice_locale,
    take_off_refund,
)
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.draft import round_payable
from services.billing.invoices.emails import write_email
from services.billing.invoices.store import read_document
from services.billing.subscriptions.store import read_subscription
from services.billing.tables import invoice_lines
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit, lines
from tests.services.billing.kit.invoice_documents import FRENCH, in_xml, invoice_to, text_of
from tests.services.billing.kit.invoice_kinds import SELLER, write_every_kind
from tests.services.billing.kit.released_database import upgraded_billing
from tests.services.billing.kit.seller import DAY, issue_credit_note, move_to, rules_with_seller, seller

RATES = [{"since": "2014-01-01", "percent": "20"}]


def as_version_2(document):
    stored = json.loads(encode_document(document)) | {"version": 2}
    del stored["has_minor_unit"], stored["is_reverse_charge"]
    return decode_document(json.dumps(stored))


@pytest.mark.parametrize(
    ("currency", "exact", "payable"),
    [("JPY", 7_49, 7_00), ("KRW", 7_50, 8_00), ("ISK", 19, 0), ("EUR", 7_49, 7_49), ("KWD", 7_49, 7_49)],
)
def test_a_total_is_rounded_to_what_its_currency_can_pay(currency, exact, payable):
    assert round_payable(exact, currency) == payable


def test_pages_write_whole_yen_without_decimals_and_hide_no_fraction():
    amounts = ("700.00", "JPY"), ("700.10", "JPY"), ("700.00", "EUR")
    assert [invoice_locale("en").money(*one)[4:] for one in amounts] == ["700", "700.10", "700.00"]


def test_an_invoice_and_a_credit_note_are_in_whole_yen_and_the_ledger_stays_exact(billing, tmp_path):
    rules = rules_with_seller(tmp_path, SELLER.replace("EUR", "JPY"))
    move_to(billing, "JP", language="en")
    billing.start(price="1000", currency="JPY")
    billing.book(credit("32.81", currency="JPY"))
    (invoice,) = billing.issue("2025-01-01", rules)
    assert lines(invoice) == [("fee", "1000.00"), (CREDIT, "-32.81"), ("rounding", "-0.19")]
    document = billing.read(read_document, invoice.number)
    assert write_email(document, "a@example.com").total == "JPY\u00a0967"
    assert re.search(r"Rounding\s−0.19\sAmount due\sJPY\s967\s", text_of(render_pdf(document)))
    assert in_xml(document, "DuePayableAmount") == ["967.00"]
    voided = cancel_invoice(document, "2026-000002", DAY)
    assert (voided.total, take_off_refund(voided, DAY, 100_40).total) == (967_00, 867_00)

    billing.book(credit("10.60", currency="JPY", period="2025-12"))
    billing.cancel("2026-01-01")
    (parties,) = billing.read(find_parties, rules, [("A-1", "JPY")]).values()
    assert billing.read(preview_credit_note, billing.read(read_subscription, "S-1"), parties, "UTC") == 11_00
    note = issue_credit_note(billing, rules, "2025-12")
    assert (note.net, note.rounding, note.total) == (10_60, 40, 11_00)
    assert set(billing.open_amounts().values()) == {"0.00"}


def test_the_sample_invoice_of_a_seller_without_francs_is_in_its_currency(tmp_path):
    rules = rules_with_seller(tmp_path, re.sub("  CHF:.*", "", SELLER))
    CliRunner().invoke(preview_invoice, [str(tmp_path / "a.pdf"), "--seller", str(rules.seller_file)])
    assert "EUR" in text_of((tmp_path / "a.pdf").read_bytes())


@ON_BOTH
def test_a_released_database_takes_a_final_invoice_in_whole_yen_and_stays_append_only(kind, tmp_path):
    with upgraded_billing(kind, tmp_path) as billing:
        billing.start("S-yen", currency="JPY")
        billing.issue("2025-01-01")
        billing.change_price("2025-06-01", "1800.00", "S-yen")
        billing.cancel("2026-01-01", "S-yen")
        assert lines(billing.issue_final("S-yen")) == [("price-settlement", "351.78"), ("rounding", "0.22")]
        with pytest.raises(DBAPIError, match="append-only"), billing.engine.begin() as connection:
            connection.execute(delete(invoice_lines))


def test_documents_of_an_earlier_release_stay_as_they_were_issued():
    yen = as_version_2(write_every_kind(seller())["yen"])
    assert "774.00" in text_of(render_pdf(yen))
    unrounded = structs.replace(yen, rounding=0, total=96_774_19)
    assert cancel_invoice(unrounded, "2026-000002", DAY).total == 96_774_19
    assert in_xml(as_version_2(invoice_to("US", "12-3456789")), 'ID schemeID="VA"')[1] == "12-3456789"
    assert in_xml(as_version_2(invoice_to("FR", FRENCH)), "CategoryCode") == ["G", "G"]


@pytest.mark.parametrize(
    ("country", "typed", "identifier"),
    [
        ("US", "12-3456789", "US12-3456789"),
        ("ZA", "za4123456789", "ZA4123456789"),
        ("UK", "980780684", "GB980780684"),
        ("EL", "094259216", "EL094259216"),
        ("MC", "53000004605", "FR53000004605"),
        ("US", FRENCH, FRENCH),
        ("US", "CHE-116.281.710", "CHE-116.281.710"),
    ],
)
def test_both_vat_numbers_have_a_country_prefix_in_the_xml(country, typed, identifier):
    document = invoice_to(country, typed, by=seller(country=country, vat_number=typed, vat_rates=RATES))
    assert in_xml(document, 'ID schemeID="VA"') == [identifier] * 2


@pytest.mark.parametrize(
    ("language", "words"),
    [
        ("en", "Reverse charge"),
        ("de", "Steuerschuldnerschaft des Leistungsempfängers"),
        ("fr", "Autoliquidation"),
        ("it", "Inversione contabile"),
    ],
)
def test_a_business_in_the_eu_reads_reverse_charge_on_invoice_and_credit_note(language, words):
    invoice = invoice_to("FR", FRENCH, language)
    for document in (invoice, cancel_invoice(invoice, "2026-000002", DAY)):
        assert document.notes[-1].startswith(words)
        assert in_xml(document, "CategoryCode") == ["AE", "AE"]
        assert in_xml(document, "ExemptionReasonCode") == ["VATEX-EU-AE"]


@pytest.mark.parametrize(
    ("country", "vat_number", "by", "has_words", "category"),
    [
        ("FR", "", {}, False, "G"),
        ("GB", "GB980780684", {}, False, "G"),
        ("CH", "CHE-116.281.710", {}, False, "S"),
        ("FR", FRENCH, {"country": "FR", "vat_number": FRENCH, "vat_rates": RATES}, False, "S"),
        ("FR", FRENCH, {"vat_number": ""}, True, "O"),
        ("EL", "EL094259216", {}, True, "AE"),
    ],
)
def test_reverse_charge_is_for_businesses_in_another_eu_country(country, vat_number, by, has_words, category):
    document = invoice_to(country, vat_number, by=seller(**by))
    assert ("Reverse charge" in " ".join(document.notes)) == has_words
    assert set(in_xml(document, "CategoryCode")) == {category}


def test_lines_with_swiss_vat_are_not_under_reverse_charge():
    document = write_every_kind(seller())["moved-abroad"]
    assert document.notes[-1].endswith("on the untaxed lines.")
    assert in_xml(document, "CategoryCode")[:2] == ["AE", "S"]
