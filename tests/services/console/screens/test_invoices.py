"""The invoices screen where another system issues the invoices, and after a restore."""

from __future__ import annotations

import re
from pathlib import Path

from msgspec import structs
from playwright.sync_api import Browser, expect
from pydantic import SecretStr
from sqlalchemy import insert

from garant.time import HOUR
from services.billing.api import build_api
from services.billing.tables import invoice_starts
from services.billing.transfers.connectors.webhook.connector import WebhookConnector, WebhookSettings
from services.billing.transfers.schedule import ASKED_FOR
from services.billing.transfers.store import list_transfers
from shared.database import write_transaction
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing, billing_database, credit, raise_and_cancel
from tests.services.billing.kit.connectors import SECRET, transfer
from tests.services.console.kit.running import StartConsole, find_accessibility_problems
from tests.services.console.kit.some_services import open_page, others_away
from tests.services.sla.kit.story import close_month, granted, lasting, november


def test_credits_that_the_other_system_does_not_have_are_listed_with_the_reason(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    rules = structs.replace(RULES, credits_only=True)
    with billing_database("sqlite", tmp_path) as engine, others_away() as others:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        billing.start()
        days = [{"date": "2025-11-01", "price": "1200.00", "term_days": 365}]
        calculation = {"rule": "started-day", "down_ms": 14_400_000, "days": days, "exact": "240/73"}
        billing.book(structs.replace(credit("3.29"), calculation=calculation))
        away = WebhookConnector(WebhookSettings(url="http://127.0.0.1:9", secret=SecretStr(SECRET)))
        transfer(billing, away)
        with serve_api(build_api(engine, rules, TOKEN, billing.clock, list, list), "billing"):
            page = open_page(browser, start_console(**others), "/invoices/next")
            expect(page.get_by_text("the webhook does not answer")).to_be_visible()
            expect(page.get_by_text("CHF 3.29")).to_be_visible()
            assert find_accessibility_problems(page) == []
            page.goto("/today")
            page.get_by_role("link", name="Credit of CHF 3.29 needs attention").click()
            expect(page.get_by_text("the webhook does not answer")).to_be_visible()
            expect(page.get_by_text("Will be deducted from the next invoice")).to_have_count(0)
            assert find_accessibility_problems(page) == []
            page.get_by_role("button", name="Check again").click()
            expect(page.get_by_text("Checking again")).to_be_visible()
            assert billing.read(list_transfers, 0, 1)[0].next_attempt_at == ASKED_FOR
            page.close()


def test_a_restored_subscription_says_why_it_gets_no_invoice(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        billing.start()
        with write_transaction(engine) as connection:
            unknown = {"subscription": "S-1", "invoice_from": None, "set_at": billing.clock()}
            connection.execute(insert(invoice_starts).values(**unknown))
        with serve_api(build_api(engine, RULES, TOKEN, billing.clock, list, list), "billing"):
            page = open_page(browser, start_console(), "/invoices/next/S-1")
            expect(page.get_by_text("garant subscription invoice-from S-1")).to_be_visible()
            expect(page.get_by_text("no billing address")).to_have_count(0)
            page.close()


def test_the_pages_say_until_when_a_quiet_period_lasts(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    with billing_database("sqlite", tmp_path) as engine, others_away() as others:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        billing.start(starts_on="2026-01-01")
        billing.add_addresses()
        billing.book(*granted(close_month(november(lasting("2026-11-10 10:00", 5 * HOUR)))))
        rules = structs.replace(RULES, quiet_minutes=15)
        with serve_api(build_api(engine, rules, TOKEN, billing.clock, list, list), "billing"):
            page = open_page(browser, start_console(**others), "/invoices/next")
            expect(page.locator("#draft-S-1")).to_contain_text(re.compile("Waiting until .*13:15"))
            page.goto("/invoices/next/S-1")
            expect(page.get_by_text(re.compile("the invoice waits until .*13:15"))).to_be_visible()
            page.goto("/credits/S-1/uptime/2026-11")
            expect(page.get_by_text(re.compile("automatically before .*13:15"))).to_be_visible()
            page.close()


def test_a_final_invoice_is_issued_voided_and_waived(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    with billing_database("sqlite", tmp_path) as engine, others_away() as others:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        raise_and_cancel(billing)
        billing.book(credit("33.27"))
        with serve_api(build_api(engine, RULES, TOKEN, billing.clock, list, list), "billing"):
            page = open_page(browser, start_console(**others), "/invoices/next")
            expect(page.locator("#draft-S-1")).to_contain_text("Final invoice")
            page.goto("/today")
            page.get_by_role("link", name="Final invoice of CHF 318.51 can still be waived").click()
            expect(page.get_by_text("on or after 22 January 2026")).to_be_visible()
            assert find_accessibility_problems(page) == []
            billing.issue_final()
            page.get_by_label("Reason").fill("too late")
            page.get_by_role("button", name="Waive CHF 351.78").click()
            expect(page.get_by_text("void that first")).to_be_visible()
            billing.void("2026-000002")
            page.goto("/invoices/next/S-1")
            page.get_by_role("button", name="Issue now").click()
            page.wait_for_url("**/invoices/2026-000004*")
            page.locator("#void summary").click()
            page.get_by_label("Reason").fill("the customer objects")
            page.get_by_label("Issue a replacement now").uncheck()
            page.get_by_role("button", name="Void invoice").click()
            expect(page.get_by_text("price increase is unbilled again")).to_be_visible()
            page.get_by_role("link", name="Next invoice for").click()
            expect(page.get_by_role("heading", level=1)).not_to_contain_text("S-1")
            expect(page.get_by_text("It was voided, so")).to_be_visible()
            page.get_by_label("Reason").fill("<b>goodwill</b>")
            page.get_by_role("button", name="Waive CHF 351.78").click()
            expect(page.get_by_text("No upcoming invoice")).to_be_visible()
            expect(page.get_by_text("waived by Bruno")).to_contain_text("<b>goodwill</b>")
            page.close()
