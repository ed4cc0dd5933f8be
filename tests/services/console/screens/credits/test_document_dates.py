"""Staff record the date of another system's invoice, in the console and by command. Today is 15 January
2026."""

import re
from contextlib import contextmanager
from datetime import UTC, date, datetime
from types import SimpleNamespace

import pytest
from fastapi import FastAPI, Response
from msgspec import structs
from playwright.sync_api import expect

from cli.audit.billing_record import describe_record
from garant.client import BILLING
from garant.client.billing.credits import GET_CREDIT
from services.billing.api import build_api
from services.billing.credits.ledger import read_entries
from tests.cli.kit.commands import TOKEN, garant, refusal, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, RULES, Billing, billing_database, credit
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import others_away


@pytest.fixture
def connector():
    return None


@pytest.fixture
def billing(tmp_path, clean_environment, connector):
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        billing.start()
        billing.book(credit("20.00", rule="none"))
        rules = structs.replace(RULES, credits_only=True)
        with serve_api(build_api(engine, rules, TOKEN, billing.clock, list, list, connector), "billing"):
            yield billing


def booked(billing):
    return [(one.amount, one.document_date) for one in billing.read(read_entries, "S-1") if one.document]


@contextmanager
def open_credit(browser, start_console, monkeypatch, locale):
    """Yields the credit's page, as somebody with the billing role sees it."""
    support = FastAPI()  # while support names no features, the console assumes that Garant invoices
    support.add_api_route("/features", lambda: ["uptime"])
    support.add_api_route("/{other:path}", lambda: Response(status_code=503))
    with others_away() as away, serve_api(support, "support"):
        del away["GARANT_SUPPORT_URL"]
        monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", away["GARANT_SLA_URL"].removeprefix("http://"))
        with browser.new_page(base_url=start_console(**away), locale=locale) as page:
            page.goto(f"/sign-in?after=/credits/{CREDIT}")
            page.get_by_role("button", name="Bruno").click()
            yield page


def test_the_console_checks_the_date_in_french_and_fills_in_none(
    billing, browser, start_console, monkeypatch
):
    with open_credit(browser, start_console, monkeypatch, "fr-CH") as page:

        def record(**fields):
            for name, value in fields.items():
                page.locator(f"#field-{name}").fill(value)
            page.locator("#settle button").click()

        error = page.locator("#field-document_date-error")
        page.locator("#settle summary").click()
        record(amount="15", document_date="2025-12-03", reference="Virement")
        expect(error).to_contain_text("Indiquez aussi le numéro de la facture")
        for mistyped in (f"{datetime.now(UTC).year + 2}-12-03", "2025-01-03"):
            with page.expect_response(lambda response: response.request.method == "POST"):
                record(document="F-7", document_date=mistyped, reference="")
            expect(error).to_contain_text("elle doit se situer entre le 1")
        assert find_accessibility_problems(page) == []
        record(document_date="2025-12-03")
        expect(page.locator(".history")).to_contain_text("F-7 · en date du 3")
        record(document="F-8")
        expect(page.locator(".history")).to_contain_text("F-8")
        page.locator("#document-date summary").click()
        page.locator("#field-right_date").fill("2025-12-31")
        assert find_accessibility_problems(page) == []
        page.locator("#document-date button").click()
        expect(page.locator(".history li").last).to_contain_text(re.compile("corrigée.*F-8.*31", re.S))
    assert booked(billing) == [(-15_00, date(2025, 12, 3)), (-5_00, None), (0, date(2025, 12, 31))]


@pytest.mark.parametrize("connector", [SimpleNamespace(name="webhook")], ids=["webhook"])
def test_the_console_records_a_credit_note_although_a_connector_is_set(
    billing, browser, start_console, monkeypatch
):
    with open_credit(browser, start_console, monkeypatch, "en-GB") as page:
        page.locator("#settle summary", has_text="Settle manually").click()
        page.get_by_label("Document number").fill("CN-7")
        page.locator("#settle button").click()
        expect(page.locator(".history")).to_contain_text("CN-7")
    assert booked(billing) == [(-20_00, None)]


def test_a_command_books_a_date_and_corrects_it(billing):
    settle = f"credit settle {CREDIT} --document F-7"
    assert "document" not in garant("credit ledger S-1")
    assert "before the credit arose" in refusal(f"{settle} 20 --key A --document-date 3.1.2025")
    garant(f"{settle} 20 --key A --document-date 3.12.2025")
    garant(f"{settle} 0 --key B --document-date 2025-12-31")
    garant(f"{settle} --key C -- -20")
    wrong, right = date(2025, 12, 3), date(2025, 12, 31)
    assert booked(billing) == [(-20_00, wrong), (0, right), (20_00, None)]
    assert "2025-12-31" in garant("credit ledger S-1")
    explained = list(describe_record(BILLING.call(GET_CREDIT, CREDIT)))
    assert [line.partition(" (")[0] for line in explained[-3:-1]] == [
        "The date of F-7 is 2025-12-31",
        "CHF 20.00 was reversed on F-7",
    ]
