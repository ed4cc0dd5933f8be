"""An invoice whose email bounced, on the invoices screen and at the command line."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

from playwright.sync_api import expect

from services.billing.api import build_api
from services.support.api import build_api as support_api
from services.support.mail.sending.smtp_client import Accepted
from services.support.settings import SupportSettings
from tests.cli.kit.commands import TOKEN, garant, garant_json, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.invoice_documents import put
from tests.services.billing.kit.invoice_emails import NUMBER, posting
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import open_page


def test_a_bounced_invoice_is_marked_and_sent_again(browser, start_console, tmp_path, tmp_path_factory):
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        with posting(billing, tmp_path_factory.mktemp("support")) as post, ThreadPoolExecutor() as thread:
            thread.submit(asyncio.run, post.bounce()).result()  # the browser has this thread's event loop
        with serve_api(build_api(engine, post.rules, TOKEN, billing.clock, list, list), "billing"):
            page = open_page(browser, start_console(), f"/invoices/{NUMBER}")
            expect(page.get_by_text("Failed (bounced)")).to_be_visible()
            page.goto("/invoices")
            expect(page.get_by_role("listitem").get_by_text("Not delivered")).to_be_visible()
            assert "bounced" in garant("invoice list")
            assert [one["number"] for one in garant_json("invoice undelivered")] == [NUMBER]
            page.get_by_role("link", name="Not delivered").click()
            expect(page.get_by_role("button", name="Resend")).to_be_visible()
            assert find_accessibility_problems(page) == []
            put(billing)
            page.get_by_role("button", name="Resend").click()
            expect(page.get_by_text("A-1 has no email address")).to_be_visible()
            put(billing, email="billing@muster.example")
            page.get_by_role("button", name="Resend").click()
            expect(page.get_by_text(f"{NUMBER} will be sent to billing@muster.example.")).to_be_visible()
            expect(page.get_by_text("No delivery failures")).to_be_visible()
            assert garant("invoice resend", NUMBER) == f"{NUMBER} will be sent to billing@muster.example\n"
            page.close()


def test_an_invoice_leads_to_the_last_email_with_it(browser, start_console, tmp_path, tmp_path_factory):
    with billing_database("sqlite", tmp_path) as engine, ThreadPoolExecutor() as thread:
        billing = Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))
        with (
            posting(billing, tmp_path_factory.mktemp("support")) as post,
            serve_api(build_api(engine, post.rules, TOKEN, billing.clock, list, list), "billing"),
            serve_api(
                support_api(post.support, SupportSettings(), TOKEN, billing.clock, list, list), "support"
            ),
        ):
            thread.submit(asyncio.run, post.bounce()).result()
            put(billing, email="billing@muster.example")
            garant("invoice resend", NUMBER)
            thread.submit(asyncio.run, post.exchange()).result()
            page = open_page(browser, start_console(), f"/invoices/{NUMBER}")
            delivery = page.locator("dt:text-is('Email') + dd")
            expect(delivery).to_have_text("Waiting")
            assert "email: waiting" in garant("invoice show", NUMBER)
            post.relay(Accepted("queued"))
            thread.submit(asyncio.run, post.exchange()).result()
            assert "email: sent at 2026-01-18T12:00" in garant("invoice show", NUMBER)
            page.reload()
            delivery.get_by_role("link", name="Sent").click()
            expect(page.get_by_role("link", name=f"{NUMBER}.pdf")).to_be_visible()
            expect(delivery).to_contain_text("Sent")
            expect(page.get_by_text("billing@muster.example")).to_be_visible()
            page.close()
