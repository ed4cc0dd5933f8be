"""Invoices that can be paid: what a customer reads, scans and gets by email, and what stops an invoice."""

from __future__ import annotations

from datetime import date
from email import message_from_bytes, policy
from io import BytesIO
from itertools import combinations
from pathlib import Path

import facturx
import pypdfium2
import pytest
from lxml import etree
from msgspec import structs
from pydantic import ValidationError
from pypdf import PdfReader
from stdnum import iban, iso11649
from stdnum.ch import esr

from cli.local.ports import free_port
from garant.choices import LANGUAGES, Language
from garant.client.billing.customers import Customer, check_vat_number
from garant.client.support.profile import Brand
from garant.errors import InvalidRequest
from garant.money import Amount, format_amount
from services.billing.app import issue_and_update_gauges
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.limits import CreditLimits
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, read_seller
from services.billing.invoices import emails
from services.billing.invoices.credit_notes import issue_credit_notes, list_credit_notes
from services.billing.invoices.documents.document import InvoiceDocument, sample_invoice
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.emails import cancel_emails, send_next
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.invoices.store import Invoice, list_invoices, read_document, read_invoice
from services.billing.invoices.undelivered import list_undelivered
from services.billing.tables import BRANDS
from services.support.notifications import api as support_api
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from shared.user_input.yaml_text import ConfigurationInvalid
from shared.web.peer_client import PeerAway, PeerClient
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.logos import BRAND
from tests.services.billing.kit.basics import CREDIT, DEFAULT_RULES, RULES, Billing, credit, month_closed
from tests.services.billing.kit.invoice_documents import (
    CUSTOMER,
    put,
    scan_qr_code,
    text_of,
)
from tests.services.billing.kit.invoice_kinds import SELLER, write_long_names
from tests.services.status.kit.basics import rows
from tests.services.support.kit.basics import TOKEN, api_client, serve_api, support_database


@pytest.fixture
def seller_file(tmp_path: Path) -> Path:
    path = tmp_path / "seller.yaml"
    path.write_text(SELLER)
    return path


@pytest.fixture
def rules(seller_file: Path) -> InvoicingRules:
    return structs.replace(RULES, seller_file=seller_file)


def document_of(billing: Billing, invoice: Invoice) -> InvoiceDocument:
    return billing.read(read_document, invoice.number)


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_qr_code_on_the_pdf_follows_the_rules_of_six(seller_file: Path, language: Language) -> None:
    document = sample_invoice(read_seller(seller_file), language, "CHF", date(2026, 12, 23))
    lines, width = scan_qr_code(render_pdf(document))
    assert width == pytest.approx(46, abs=0.7)
    assert len("\n".join(lines)) <= 997
    assert lines[:4] == ["SPC", "0200", "1", "CH4431999123000889012"]
    assert lines[4:11] == ["S", "Beispiel Software AG", "Bahnhofstrasse", "12", "8001", "Zürich", "CH"]
    assert lines[11:18] == [""] * 7, "the ultimate creditor must be left out"
    assert lines[18:20] == [format_amount(document.total), "CHF"]
    assert lines[20:27] == ["S", "Muster & Söhne AG", "Rue de l'Exemple", "12a", "1204", "Genève", "CH"]
    assert lines[27] == "QRR"
    assert esr.is_valid(lines[28])
    assert len(lines[28]) == 27
    assert lines[29:31] == ["", "EPD"]
    assert lines[31] == "//S1/10/2026-000001/11/261223/30/107787577/32/8.1/40/0:30"


def test_long_names_do_not_run_into_each_other(seller_file: Path) -> None:
    (page,) = pypdfium2.PdfDocument(render_pdf(write_long_names(read_seller(seller_file))))
    texts = page.get_textpage()
    boxes = [texts.get_rect(number) for number in range(texts.count_rects())]

    def is_over(one: tuple[float, ...], other: tuple[float, ...]) -> bool:
        width = min(one[2], other[2]) - max(one[0], other[0])
        return width > 1 and min(one[3], other[3]) - max(one[1], other[1]) > 3  # points

    assert [
        texts.get_text_bounded(*one) for one, other in combinations(boxes, 2) if is_over(one, other)
    ] == []


def test_an_ordinary_iban_has_a_creditor_reference(seller_file: Path) -> None:
    document = sample_invoice(read_seller(seller_file), "de", "EUR", date(2026, 12, 23))
    lines, _ = scan_qr_code(render_pdf(document))
    assert iban.is_valid(lines[3])
    assert (lines[19], lines[27]) == ("EUR", "SCOR")
    assert iso11649.is_valid(lines[28])


def test_customers_read_what_each_credit_is_for(billing: Billing, rules: InvoicingRules) -> None:
    """In their own language, with local dates, VAT and a total that is rounded to 5 rappen."""
    put(billing, language="de", reference="PO-4711")
    billing.start(price="12000.00")
    outage = credit("65.75", cause="outage", period="2025-11-09T23:00:00.000Z")
    calculation = {"rule": "started-day", "down_ms": 30 * 3_600_000, "days": [{}, {}]}
    billing.book(structs.replace(outage, calculation=calculation))
    billing.book(credit("5.00"), CreditLimits(Amount(0), None, RULES.zone))
    first, *_ = billing.issue("2025-01-01", rules)
    text = text_of(render_pdf(document_of(billing, first)))
    for expected in (
        "Rechnung 2026-000001",
        "Ihre Referenz PO-4711",
        "1. Januar 2025 – 31. Dezember 2025",
        "Gutschrift: Ausfall vom 10. November 2025 30 h: 2 Tagespreise",
        "MWST 8.1 % auf 11’934.25",
        "Zu bezahlen CHF 12’900.90",
        "Zahlbar bis 14. Februar 2026",
        "Eine Gutschrift von CHF 5.00 wird noch geprüft",
    ):
        assert expected in text
    assert format_amount(first.total) == "12900.90"
    assert first.due_on == date(2026, 2, 14)
    assert first.total == sum(line.amount for line in first.lines) + sum(one.vat for one in first.vat)


def test_programs_read_the_same_invoice_inside_the_pdf(seller_file: Path) -> None:
    document = sample_invoice(read_seller(seller_file), "fr", "CHF", date(2026, 12, 23))
    pdf = render_pdf(document)
    name, xml = facturx.get_xml_from_pdf(pdf, check_xsd=True)
    tree = etree.fromstring(xml)

    def amounts(tag: str) -> list[str]:
        return [element.text or "" for element in tree.iter("{*}" + tag)]

    assert name == "factur-x.xml"
    assert b"<pdfaid:part>3</pdfaid:part>" in xmp_metadata(pdf)
    assert amounts("DuePayableAmount") == [format_amount(document.total)] == ["1210.70"]
    assert amounts("BasisAmount") == amounts("TaxBasisTotalAmount") == ["1120.00"]
    assert sum(int(one.replace(".", "")) for one in amounts("LineTotalAmount")[:-1]) == document.net


def xmp_metadata(pdf: bytes) -> bytes:
    """The XMP metadata of a PDF."""
    metadata = PdfReader(BytesIO(pdf)).root_object["/Metadata"]
    return bytes(metadata.get_data())  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    ("country", "vat_number", "currency", "total"),
    [
        ("CH", "CHE-107.787.577", "CHF", "1297.20"),
        ("CH", "CHE-107.787.577", "EUR", "1297.22"),
        ("FR", "CHE-107.787.577", "CHF", "1200.00"),
        ("CH", "", "CHF", "1200.00"),
    ],
    ids=["taxed", "only francs are rounded to 5 rappen", "abroad", "not registered"],
)
def test_customer_seller_and_currency_decide_about_vat_and_rounding(
    billing: Billing,
    rules: InvoicingRules,
    seller_file: Path,
    country: str,
    vat_number: str,
    currency: str,
    total: str,
) -> None:
    seller_file.write_text(SELLER.replace("CHE-107.787.577 MWST", f'"{vat_number}"'))
    put(billing, country=country)
    billing.start(price="1200.02", currency=currency)
    invoice, *_ = billing.issue("2025-01-01", rules)
    assert format_amount(invoice.total) == total


def test_a_missing_address_stops_only_its_own_invoice(billing: Billing, rules: InvoicingRules) -> None:
    billing.start("S-1", account="A-1")
    billing.start("S-2", account="A-2")
    billing.start("S-3", account="A-2", currency="USD")
    put(billing, "A-2")
    assert [one.subscription for one in billing.issue("2025-01-01", rules)] == ["S-2"]
    pending = billing.read(list_pending_invoices, rules, billing.clock())
    blocked = {one.subscription.id: one.blocked_by for one in pending if one.blocked_by}
    assert "garant customer put A-1" in (blocked["S-1"] or "")
    assert blocked["S-3"].startswith(f"{rules.seller_file}: accounts: there is no IBAN for USD")
    put(billing, "A-1")
    assert [one.subscription for one in billing.issue("2025-01-01", rules)] == ["S-1"]


def test_a_mistake_in_the_sellers_file_is_named_with_its_line(
    billing: Billing, rules: InvoicingRules, seller_file: Path
) -> None:
    """Invoices wait until it is corrected; nothing has to be started again."""
    put(billing)
    billing.start()
    seller_file.write_text(SELLER.replace("107.787.577", "107.787.578"))
    with pytest.raises(ConfigurationInvalid, match=r"seller.yaml:6: vat_number: .* is not a VAT number"):
        read_seller(seller_file)
    assert billing.issue("2025-01-01", rules) == []
    seller_file.write_text(SELLER.replace("3199 9123", "3199 9124"))
    assert billing.issue("2025-01-01", rules) == []
    (pending,) = billing.read(list_pending_invoices, rules, billing.clock())
    assert "accounts.CHF: 'CH44 3199 9124 0008 8901 2' is not an IBAN" in (pending.blocked_by or "")
    seller_file.write_text(SELLER)
    assert len(billing.issue("2025-01-01", rules)) == 1


@pytest.mark.parametrize(("number", "country"), [("CHE-116.281.711", "CH"), ("FR00303265045", "FR")])
def test_vat_numbers_with_wrong_check_digits_are_refused(number: str, country: str) -> None:
    with pytest.raises(ValueError, match="is not a VAT number"):
        check_vat_number(number, country)


@pytest.mark.parametrize(
    ("number", "country", "printed"),
    [
        ("101134702", "RS", "RS101134702"),
        ("CL 12531909-2", "CL", "CL125319092"),
        ("995 525 828 MVA", "NO", "NO995525828MVA"),
        ("GR 094259216", "GR", "EL094259216"),
        ("53 0000 04605", "MC", "FR53000004605"),
    ],
)
def test_a_vat_number_has_its_prefix_and_can_be_read_back(number: str, country: str, printed: str) -> None:
    assert check_vat_number(number, country) == printed
    assert check_vat_number(printed, country) == printed


def test_a_vat_number_that_cannot_be_printed_is_refused() -> None:
    """Also where nobody knows how numbers of its country are made."""
    with pytest.raises(ValidationError, match="control character"):
        Customer(**CUSTOMER, country="HK", vat_number="1234\x005678")


def test_a_voided_invoice_gets_a_credit_note_unless_another_one_replaces_it(
    billing: Billing, rules: InvoicingRules
) -> None:
    put(billing, language="en")
    billing.start()
    (first,) = billing.issue("2025-01-01", rules)
    second = billing.void(first.number, replace=True, rules=rules)
    assert second is not None
    assert f"This invoice replaces {first.number}." in document_of(billing, second).notes
    assert billing.read(list_credit_notes) == []
    billing.void(second.number, rules=rules)
    (note,) = billing.read(list_credit_notes)
    assert (note.number, note.invoice, note.total) == ("2026-000003", second.number, second.total)
    assert f"For invoice {second.number}" in text_of(render_pdf(billing.read(read_document, note.number)))
    voided = billing.read(read_invoice, second.number)
    assert (voided.credit_note, voided.email_problem) == (note.number, "no-address")


def test_an_invoice_names_the_product_and_no_id_that_repeats_a_name(
    billing: Billing, rules: InvoicingRules
) -> None:
    put(billing, "barton", name="Barton Dental", language="en")
    BRANDS.save(billing.engine, Brand(product="Longhorn 上海"))
    billing.start("barton", account="barton")
    billing.start("second", account="barton")

    first, second = (document_of(billing, one) for one in billing.issue("2025-01-01", rules))

    text = text_of(render_pdf(first))
    assert "Software subscription Longhorn ShangHai" in text
    assert "barton" not in text
    assert second.lines[0].detail.endswith(" · second")
    assert "Customer number barton" in text_of(render_pdf(structs.replace(first, version=3)))


def test_an_invoice_keeps_the_logo_that_it_was_issued_with(billing: Billing, rules: InvoicingRules) -> None:
    put(billing)
    billing.start()
    (plain,) = billing.issue("2025-01-01", rules)
    BRANDS.save(billing.engine, BRAND)
    billing.void(plain.number, rules=rules)
    BRANDS.save(billing.engine, Brand(colour="#000080"))
    note = billing.read(read_document, "2026-000002")
    assert (document_of(billing, plain).brand, note.brand) == (Brand(), BRAND)
    assert b"/Subtype/Image" in render_pdf(note)


def test_credit_left_at_the_end_is_given_back_with_its_vat(billing: Billing, rules: InvoicingRules) -> None:
    """Once, and not before the last month is closed: it may have credits of its own."""
    put(billing)
    billing.start(term="month", price="100.00", starts_on="2025-11-01")
    billing.issue("2025-11-01", rules)
    billing.cancel("2025-12-01")
    billing.book(credit("33.27"))
    assert issue_credit_notes(billing.engine, rules, billing.clock) == []
    store_closed_months(billing.engine, [month_closed("2025-11")], "sla.credits/0", -1)
    (number,) = issue_credit_notes(billing.engine, rules, billing.clock)
    assert issue_credit_notes(billing.engine, rules, billing.clock) == []
    (note,) = billing.read(list_credit_notes)
    assert (note.number, format_amount(note.total)) == (number, "35.96")  # with 8.1 % of 33.27
    assert billing.unsettled() == []


def test_the_liveness_check_sees_progress_with_each_document(billing: Billing, rules: InvoicingRules) -> None:
    """On the first day of a year there may be thousands."""
    put(billing)
    for subscription in ("S-1", "S-2"):
        billing.start(subscription, starts_on="2026-01-01")
        ended = f"{subscription}-old"
        billing.start(ended, starts_on="2024-12-01", term="month")
        billing.issue("2024-12-01", rules)
        billing.cancel("2025-01-01", ended)
        billing.book(credit("33.27", subscription=ended))
        store_closed_months(billing.engine, [month_closed("2024-12", ended)], "sla.credits/0", -1)
    issued = list[int]()

    def beat() -> None:
        issued.append(len(billing.read(list_invoices)) + len(billing.read(list_credit_notes)) - 2)

    assert len(issue_and_update_gauges(billing.engine, rules, billing.clock, beat=beat)) == 4
    assert issued == [0, 1, 2, 3]


def test_a_price_reduction_is_given_back_once_where_its_invoice_is_voided_later(
    billing: Billing, rules: InvoicingRules
) -> None:
    put(billing, language="en")
    billing.start()
    billing.book(credit("33.27"))
    (invoice,) = billing.issue("2025-01-01", rules)
    billing.change_price("2025-07-01", "600.00")
    billing.cancel("2026-01-01")
    store_closed_months(billing.engine, [month_closed("2025-12")], "sla.credits/0", -1)
    assert len(issue_credit_notes(billing.engine, rules, billing.clock)) == 1
    billing.void(invoice.number, rules=rules)
    refund, voided = billing.read(list_credit_notes)
    assert [format_amount(one.total) for one in (refund, voided)] == ["326.97", "970.23"]
    assert refund.total + voided.total == 129_720, "the year's price, and the credit that is open again"
    assert "Price reduction previously credited" in text_of(
        render_pdf(billing.read(read_document, voided.number))
    )
    assert issue_credit_notes(billing.engine, rules, billing.clock) == []
    assert billing.unsettled() == []


async def test_support_emails_each_invoice_once(
    billing: Billing, rules: InvoicingRules, tmp_path_factory: pytest.TempPathFactory
) -> None:
    support_folder = tmp_path_factory.mktemp("support")
    put(billing, email="billing@muster.example", language="fr")
    billing.start()
    billing.issue("2025-01-01", rules)
    away = PeerClient(f"http://127.0.0.1:{free_port()}", lambda: TOKEN, "GARANT_BILLING_SUPPORT")
    with pytest.raises(PeerAway, match="GARANT_BILLING_SUPPORT_URL"):
        await send_next(billing.engine, away)
    with (
        support_database("sqlite", support_folder) as support,
        serve_api(support, billing.clock) as url,
    ):
        client = PeerClient(url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")
        assert await send_next(billing.engine, client)
        assert not await send_next(billing.engine, client)
        (email,) = rows(support, outgoing_emails)
        with api_client(url) as http:
            assert http.delete("/accounts/A-1/invoice-emails").json()["emails"] == 1
        (erased,) = rows(support, outgoing_emails)
    assert (erased.state, erased.recipient, erased.data) == ("cancelled", None, None)
    assert (email.id, email.recipient) == ("invoice/2026-000001", "billing@muster.example")
    message = message_from_bytes(email.data, policy=policy.default)
    assert message["Subject"] == "Facture 2026-000001 : CHF 1’297.20"
    (attachment,) = message.iter_attachments()  # type: ignore[attr-defined]
    assert attachment.get_filename() == "2026-000001.pdf"
    assert scan_qr_code(attachment.get_content())[0][18] == "1297.20"


async def test_an_invoice_that_cannot_be_printed_holds_up_no_other_email(
    billing: Billing, rules: InvoicingRules
) -> None:
    """Another system may have published a subscription under any id."""
    put(billing, email="billing@muster.example")
    for subscription in ("契約-1", "S-1"):
        billing.start(subscription)
        billing.issue("2025-01-01", rules)
    away = PeerClient(f"http://127.0.0.1:{free_port()}", lambda: TOKEN, "GARANT_BILLING_SUPPORT")
    with pytest.raises(PeerAway):
        await send_next(billing.engine, away)
    invoices = billing.read(list_invoices)
    assert [one.email_problem for one in invoices] == ["no-pdf", None]
    with pytest.raises(InvalidRequest, match="2026-000001 cannot be a PDF"):
        render_pdf(document_of(billing, invoices[0]))


async def test_a_customer_who_is_forgotten_while_the_email_is_written_does_not_get_it(
    billing: Billing, rules: InvoicingRules, tmp_path_factory: pytest.TempPathFactory
) -> None:
    put(billing, email="billing@muster.example")
    billing.start()
    billing.issue("2025-01-01", rules)

    def token_once_forgotten() -> str:
        with write_transaction(billing.engine) as connection:
            cancel_emails(connection, "A-1")
        return TOKEN

    with (
        support_database("sqlite", tmp_path_factory.mktemp("support")) as support,
        serve_api(support, billing.clock) as url,
    ):
        client = PeerClient(url, token_once_forgotten, "GARANT_BILLING_SUPPORT")
        assert await send_next(billing.engine, client)
        away = PeerClient(f"http://127.0.0.1:{free_port()}", lambda: TOKEN, "GARANT_BILLING_SUPPORT")
        with pytest.raises(PeerAway):  # it is erased there as soon as support answers again
            await send_next(billing.engine, away)
        assert await send_next(billing.engine, client)
        assert not await send_next(billing.engine, client)
        (email,) = rows(support, outgoing_emails)
    assert (email.state, email.recipient, email.data) == ("cancelled", None, None)
    invoice = billing.read(read_invoice, "2026-000001")
    assert (invoice.email_problem, invoice.emailed_at) == ("forgotten", None)


def test_an_earlier_releases_invoice_without_a_seller_opens_and_can_be_voided_and_replaced(
    billing: Billing, rules: InvoicingRules
) -> None:
    billing.start(price="1200.01")
    billing.book(credit("30.00"))
    first, invoice = billing.issue_without_seller("2026-01-01")
    assert (invoice.total, invoice.vat, invoice.due_on, invoice.has_pdf) == (1_200_01, (), None, False)
    with pytest.raises(LookupError, match="without seller details"):
        document_of(billing, invoice)
    with pytest.raises(InvoiceBlocked, match="no seller yet"):
        billing.void(first.number, replace=True, rules=DEFAULT_RULES)
    assert billing.open_amounts() == {CREDIT: "0.00"}  # the invoice is still valid
    billing.void(first.number, rules=DEFAULT_RULES)
    assert billing.open_amounts() == {CREDIT: "30.00"}
    replacement = billing.void(first.number, replace=True, rules=rules)
    assert (replacement.has_pdf, billing.open_amounts()) == (True, {CREDIT: "0.00"})


async def test_an_email_that_fails_unexpectedly_is_listed_or_retried_and_holds_up_no_other(
    billing: Billing,
    rules: InvoicingRules,
    tmp_path_factory: pytest.TempPathFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    put(billing, email="billing@muster.example")
    for subscription in ("S-1", "S-2", "S-3"):
        billing.start(subscription)
        billing.issue("2025-01-01", rules)
    break_for(monkeypatch, emails, "render_pdf", "2026-000001", KeyError())
    break_for(monkeypatch, support_api, "queue_invoice_email", "2026-000002")
    with (
        support_database("sqlite", tmp_path_factory.mktemp("support")) as support,
        serve_api(support, billing.clock) as url,
    ):
        for numbers in (["3"], ["2", "3"]):
            while await send_next(billing.engine, PeerClient(url, lambda: TOKEN, "")):
                pass
            assert sorted(row.id[-1] for row in rows(support, outgoing_emails)) == numbers
            monkeypatch.undo()
            retry_set_aside()
    assert [row.number for row in billing.read(list_undelivered)] == ["2026-000001"]
