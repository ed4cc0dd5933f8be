"""A statement has the status service's figures and the ledger's credits, or says why it cannot."""

import json
import re

import pypdfium2
import pytest
from msgspec import structs

from garant.choices import LANGUAGES
from garant.client.support.profile import Brand
from garant.money import parse_amount
from services.billing.invoices.documents.document import is_customer_number
from services.billing.invoices.documents.printable import _characters
from services.billing.invoices.documents.typesetting import typeset
from services.billing.statements import pdf
from services.billing.statements.sources import Sources
from services.billing.statements.statement import Statement
from services.billing.statements.wording import statement_locale
from services.billing.tables import BRANDS
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import garant, refusal, run, serve_api
from tests.services.audit.kit.signed_files import check, evidence
from tests.services.billing.kit.basics import DEFAULT_RULES, credit
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.services.billing.kit.invoice_documents import put, text_of
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.seller import client
from tests.services.billing.kit.seller_abroad import BARE
from tests.services.billing.kit.statement_services import closed_port
from tests.services.billing.kit.statements import NOVEMBER, OUTAGE, STATEMENTS, close_november, read, services
from tests.services.sla.kit.story import changed, corrected, instant, lasting
from tests.services.sla.kit.support_story import answered, logged, opened
from tests.services.support.kit.basics import add_customers, open_ticket

__all__ = ["services"]


def test_it_has_uptime_outages_responses_work_and_credits(services, billing, tmp_path):
    add_customers(services.support, billing.clock)
    ticket = open_ticket(services.support_http, subject="#Login *fails* 服务器 Привет")
    assert services.support_http.post(f"/tickets/{ticket}/notes", json={"text": "SECRET"}).is_success
    services.story.record(
        opened("2026-11-02 10:00", ticket=ticket),
        answered("2026-11-02 10:20", ticket),
        logged(35, "2026-11-02 12:00", ticket=ticket),
        corrected("2026-11-20 12:00", "2026-11-20 13:00", "up", at="2026-11-01 00:00"),
    )
    close_november(services, OUTAGE)
    put(billing, language="de", name="Αθήνα 上海", postal_code="", town="")
    (tmp_path / "seller.yaml").write_text(SELLER)
    http = services.client(structs.replace(DEFAULT_RULES, seller_file=tmp_path / "seller.yaml"))

    text = read(http)

    for part in (
        "Beispiel Software AG",
        "Αθήνα ShangHai",
        "Statement for November 2026",
        "99.444% 99.5% 4 h Missed",
        "CHF 3.29 To be deducted from your next invoice",
        "20 Nov 2026, 08:00 Corrected 20 Nov 2026, 12:00 app 4 h 4 h",
        "Changed afterwards",
        "Downtime 4 h instead of 5 h.",
        "First responses on time: 1 of 1.",
        f"2 Nov 2026 {ticket} #Login *fails* □□□ Привет 35",
        "Used in the subscription year: 35 min of 1 h. Remaining: 25 min.",
        "□ stands for",
    ):
        assert part in text
    for private in "SECRET", "staff-7", "checked by hand":
        assert private not in text + http.get(NOVEMBER).text
    assert "Monatsbericht November 2026" in read(http, language=None)
    assert "Provisional statement for December 2026" in read(http, f"{STATEMENTS}/2026-12")


def test_a_month_that_was_only_imported_says_so_and_lists_no_corrected_times(services):
    services.pass_time("2026-12-01 07:00")
    whole = corrected("2026-11-01 00:00", "2026-12-01 00:00", "up")
    services.story.record(structs.replace(whole, imported=True))
    services.catch_up()
    text = read(services.http)
    assert "calculated at a later date, with records from our previous monitoring" in text
    assert "Our corrections" not in text


def test_a_credit_is_not_promised_for_the_next_invoice_of_a_subscription_that_ends(services):
    close_november(services, OUTAGE)
    statement = Statement(**services.http.get(NOVEMBER).json(), ending={"S-1"})
    assert "Approved, not yet deducted or paid out" in text_of(pdf.render_statement(statement, "en"))


def test_response_times_are_left_out_where_none_are_promised(services):
    close_november(services)
    assert "No tickets were received" in read(services.http)
    figures = services.http.get(NOVEMBER).json()
    figures["subscriptions"][0]["promises_support"] = False
    assert "Response times" not in text_of(pdf.render_statement(Statement(**figures), "en"))


def test_a_statement_alone_exposes_a_journal_that_was_rebuilt_without_its_outage(services, tmp_path):
    close_november(services, OUTAGE)
    kept, entries = services.http.get(f"{NOVEMBER}/pdf").content, services.story.entries
    assert "garant evidence" not in text_of(kept)
    assert check(tmp_path, evidence(entries), kept)[0] == 0
    status, text = check(tmp_path, evidence([one for one in entries if b"2026-11-20" not in one]), kept)
    assert status == 1
    assert "Missing: outage of S-1 on Fri 20 Nov 2026 08:00:00 CET (5 h down)." in text


def test_it_waits_until_the_ledger_has_the_totals_of_its_signed_list(services):
    close_november(services, OUTAGE)
    services.story.record(changed("2026-11-01", price="600.00"))
    services.catch_up(billing=False)
    assert "do not agree on credit S-1/uptime/2026-11" in services.http.get(NOVEMBER).text
    services.catch_up()
    assert "CHF 1.64" in read(services.http)


def test_what_became_of_each_credit_adds_up_and_nothing_held_is_promised(services, billing):
    close_november(services)
    billing.book(credit("10.00", period="2026-11"))
    (invoice,) = billing.issue("2026-11-01")
    billing.book(credit("-4.00", total="6.00", revision=2, period="2026-11"))
    outage = {"cause": "outage", "period": "2026-11-05T08:00:00.000Z"}
    billing.book(credit("12000.00", **outage))
    billing.book(credit("7.00", period="2026-Q4", claim={"until": "2027-01-30"}))
    billing.book(credit("8.00", period="2026-09", claim={"until": "2026-10-30"}))

    november, december = (services.http.get(f"{STATEMENTS}/2026-{n}").json()["credits"] for n in (11, 12))

    assert {
        one["period"]: [(part["outcome"], part["amount"]) for part in one["parts"]] for one in november
    } == {
        "2026-11": [("deducted", "10.00"), ("to-take-back", "-4.00")],
        outage["period"]: [("under-review", "12000.00")],
        "2026-Q4": [("claimable", "7.00")],
    }
    assert [one["is_of_month"] for one in december] == [True, False, False, False]
    for one in december:
        assert sum(parse_amount(part["amount"]) for part in one["parts"]) == parse_amount(one["total"])
    text = read(services.http, f"{STATEMENTS}/2026-12")
    assert f"Deducted on invoice or credit note {invoice.number}: CHF 10.00. Deducted in excess" in text
    assert "to be offset against later credits: CHF 4.00 Originally CHF 10.00" in text
    assert "CHF 12,000.00 not yet approved Under review" in text
    assert "To be claimed by 30 January 2027" in text
    assert "Not claimed; the last day was 30 October 2026" in text


@pytest.mark.slow
@pytest.mark.parametrize(("behind", "named"), [("status", "The status service"), ("billing", "Billing")])
def test_there_is_none_while_one_service_is_behind_the_other(services, behind, named):
    close_november(services, OUTAGE)
    services.story.record(corrected("2026-11-25 00:00", "2026-11-26 00:00", "down"))
    services.catch_up(**{behind: False})

    answer = services.http.get(f"{NOVEMBER}/pdf")

    assert answer.status_code == 503
    assert answer.json()["detail"].startswith(f"{named} does not have the latest about S-1")
    services.catch_up()
    assert "revised after the month was closed" in read(services.http)


def test_it_needs_status_and_says_when_it_goes_without_support(services):
    services.story.record(opened("2026-11-02 10:00"))
    close_november(services)
    with closed_port() as nowhere:
        away = PeerClient(nowhere, lambda: "any", "GARANT_BILLING_SUPPORT")
        answer = services.client(sources=Sources(nowhere, lambda: "any", away)).get(NOVEMBER)
        services.sources.support = away
        assert "subjects of tickets were not available" in read(services.http)
    assert answer.status_code == 503
    assert "GARANT_BILLING_STATUS_URL" in answer.text


def test_a_long_table_says_how_many_rows_it_leaves_out(services, monkeypatch):
    monkeypatch.setattr(pdf, "MOST_ROWS", 22)
    close_november(services, *(lasting(instant(f"2026-11-{day:02} 08:00"), 600_000) for day in range(1, 31)))

    text = read(services.http)

    assert "rows in its middle are left out (10)" in text
    assert "1 Nov 2026, 08:10" in text
    assert "30 Nov 2026, 08:10" in text


def test_it_names_a_seller_without_a_bank_account_or_else_the_company(services, billing):
    close_november(services)
    BRANDS.save(billing.engine, Brand(company="Havel GmbH"))
    http = services.client(DEFAULT_RULES)
    assert read(http).startswith("Havel GmbH")
    client(billing).put("/seller", json=BARE)
    assert read(http).startswith("Spree Ufer 1 · 10115 Berlin Customer")


def test_every_character_that_is_kept_can_be_printed():
    text = pdf._printable(" ".join(sorted(_characters())))
    page = {"title": "", "language": "en", "page_of": "", "notice": "", "seller": None}
    page |= {"customer": [], "facts": [], "sections": [], "notes": [text]}
    assert "Ж" in text_of(typeset("statement.typ", {"page": json.dumps(page)}))


def test_every_language_has_every_text():
    assert len({frozenset(statement_locale(one).translations) for one in LANGUAGES}) == 1


def test_the_command_writes_the_last_closed_month(services, tmp_path, monkeypatch, clean_environment):
    monkeypatch.chdir(tmp_path)
    services.catch_up()
    with serve_api(services.http.app, "billing"):
        assert "--month 2026-11 gives a provisional" in run("statement A-1").output
        close_november(services)
        assert garant("statement", "A-1").strip() == "written: statement-A-1-2026-11.pdf"
        assert json.loads(garant("statement", "A-1", "--month", "2026-12", "--json"))["provisional"]
        assert "the first is of 2026-11" in refusal("statement A-1 --month 2026-10")
        assert "has no subscription" in refusal("statement B-1")
    assert "Relevé mensuel" in text_of((tmp_path / "statement-A-1-2026-11.pdf").read_bytes())


TEXAS = {"country": "US", "postal_code": "78701", "town": "Austin", "state": "TX", "vat_number": ""}
GERMAN = BARE | {"vat_number": "DE136695976"}


@pytest.mark.parametrize(
    ("country", "seller", "invoiced_here", "paper_mm", "tax"),
    [
        ("US", None, True, 216, None),
        ("", BARE | TEXAS, True, 216, None),
        ("US", GERMAN, False, 216, None),
        ("US", GERMAN, True, 210, "VAT"),
        ("DE", BARE | {"vat_number": ""}, True, 210, None),
        ("DE", None, False, 210, "VAT"),
        ("AU", None, True, 210, "GST"),
        ("", None, True, 210, "VAT"),
    ],
)
def test_paper_and_tax_follow_the_country(services, billing, country, seller, invoiced_here, paper_mm, tax):
    close_november(services, OUTAGE)
    BRANDS.save(billing.engine, Brand(country=country))
    put(billing, **TEXAS)
    if seller:
        assert client(billing).put("/seller", json=seller).is_success
    http = services.client(structs.replace(DEFAULT_RULES, credits_only=not invoiced_here))

    document = http.get(f"{NOVEMBER}/pdf", params={"language": "en"}).content

    text = text_of(document)
    assert round(pypdfium2.PdfDocument(document)[0].get_width() / 72 * 25.4) == paper_mm
    assert re.findall(r"Amounts exclude (\w+)", text) == ([tax] if tax else [])
    assert "Austin, TX 78701" in text
    assert ("United States" in text) == (paper_mm == 210)


@pytest.mark.parametrize(
    ("account", "name", "is_printed"),
    [
        ("K-1042", "Barton", True),
        ("barton", "Barton", False),
        ("studio-54", "Studio 54", False),
        ("mueller-soehne-gmbh", "Müller & Söhne GmbH", False),
        ("omalley-llc", "O'Malley L.L.C.", False),
        ("DEB-NORD", "Barton", True),
        ("x", "", True),
    ],
)
def test_an_id_that_only_repeats_the_name_is_no_customer_number(account, name, is_printed):
    assert is_customer_number(account, name) == is_printed


def test_goodwill_has_its_reasons_and_leaves_the_evidence_valid(services, billing, tmp_path):
    id = give_goodwill(billing, "#Sorry *really*")
    close_november(services)
    kept = services.http.get(f"{NOVEMBER}/pdf", params={"language": "en"}).content
    assert all(words in text_of(kept) for words in ("Goodwill credit", "#Sorry *really*"))
    assert "staff-7" not in services.http.get(NOVEMBER).text
    assert check(tmp_path, evidence(services.story.entries), kept)[0] == 0
    take_goodwill_back(billing, id)
    text = read(services.http)
    assert "Taken back: Wrong" in text
    assert "recalculation" not in text
