"""What support knows beside its tickets: emails of ours that did not arrive, all that came in, and quotas."""

from __future__ import annotations

from pathlib import Path

from msgspec.structs import replace
from playwright.sync_api import Browser, expect
from sqlalchemy import update

from garant.client import SUPPORT
from garant.terms import BUILT_IN
from services.support.api import build_api
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.without_support import mark_without_support
from shared.database import write_transaction
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.stored_terms import store_terms
from tests.services.console.kit.running import StartConsole, find_accessibility_problems, signed_in
from tests.services.support.kit.basics import FRIDAY, add_customers, add_quota, store_email, support_database
from tests.services.support.kit.outgoing_emails import queue, read_states


def test_staff_hear_of_emails_that_did_not_arrive_and_find_every_email_that_came_in(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    with support_database("sqlite", tmp_path) as engine:
        for number in range(51):
            store_email(engine, subject=f"Number {number}")
        add_customers(engine, SetClock(FRIDAY))
        add_quota(engine, "S-1", 46, 60, warned=75)
        holiday = store_email(engine, subject="On holiday", state="automatic", automatic="auto-reply")
        with write_transaction(engine) as connection:
            for name in ("one", "two"):
                queue(connection, SetClock(FRIDAY)(), name, account="A-1")
            queue(connection, SetClock(FRIDAY)(), "to a subscriber")
            refused = {"state": "refused", "reason": "550 5.1.1 no such user"}
            connection.execute(update(outgoing_emails).values(**refused))
        api = build_api(engine, SupportSettings(), TOKEN, SetClock(FRIDAY), list, list)
        tokens = {"GARANT_BILLING_TOKEN": TOKEN, "GARANT_STATUS_TOKEN": TOKEN}  # neither of them runs
        with serve_api(api, "support"), signed_in(browser, start_console(**tokens)) as page:
            failed = page.get_by_role("link", name="Email to anna@demo.example wasn’t delivered")
            expect(failed).to_have_count(2)
            failed.first.click()
            expect(page.get_by_text("550 5.1.1 no such user")).to_be_visible()
            assert find_accessibility_problems(page) == []
            page.get_by_role("button", name="Resend").click()
            expect(failed).to_have_count(1)
            failed.click()
            page.get_by_role("button", name="Dismiss").click()
            expect(page.get_by_text("Delivery failure dismissed.")).to_be_visible()
            expect(failed).to_have_count(0)
            assert sorted(read_states(engine).values()) == ["cancelled", "refused", "waiting"]

            page.goto("/tickets/quarantine")
            page.keyboard.press("e")
            page.get_by_role("link", name="Older").click()
            expect(page.get_by_role("link", name="Number 1", exact=True)).to_be_visible()
            page.get_by_label("Status").select_option("Automatic reply")
            assert find_accessibility_problems(page) == []
            page.get_by_role("link", name="On holiday").click()
            page.wait_for_url(f"**/tickets/quarantine/{holiday}")
            page.get_by_label("Customer").fill("A-1")
            page.get_by_role("button", name="Create ticket").click()
            expect(page.get_by_text("Email accepted.")).to_be_visible()
            SUPPORT.post("/tickets/T-000001/work", {"minutes": 65})
            page.goto("/tickets/quarantine/1")  # from somebody who is no customer
            page.get_by_role("button", name="Create ticket").click()
            expect(page.get_by_text("Email accepted.")).to_be_visible()
            assert SUPPORT.get("/tickets/T-000002")["account"] == "unknown"
            SUPPORT.post("/tickets", {"account": "unknown", "severity": "serious"})
            page.goto("/tickets/T-000002")
            page.get_by_text("More actions").click()
            expect(page.get_by_role("button", name="Withdraw").first).to_be_visible()
            expect(page.get_by_role("button", name="Merge with another ticket")).to_have_count(0)

            page.goto("/customers")
            page.keyboard.press("u")
            expect(page.get_by_text("46 min of 1 h")).to_be_visible()
            expect(page.get_by_role("listitem").filter(has_text="On holiday")).to_contain_text("1 h 05 min")
            assert find_accessibility_problems(page) == []


def test_a_ticket_whose_terms_promise_nothing_shows_neither_deadline_nor_quota(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    clock, settings = SetClock(FRIDAY), SupportSettings()
    with support_database("sqlite", tmp_path) as engine:
        add_customers(engine, clock)
        add_quota(engine, "S-1", 0, 0)
        store_terms(engine, replace(BUILT_IN, support=None, quota=None))
        api = build_api(engine, settings, TOKEN, clock, list, list)
        tokens = {"GARANT_BILLING_TOKEN": TOKEN, "GARANT_STATUS_TOKEN": TOKEN}  # neither of them runs
        with serve_api(api, "support"), signed_in(browser, start_console(**tokens)) as page:
            opened = SUPPORT.post("/tickets", {"account": "A-1", "severity": "down", "subject": "No sound"})
            mark_without_support(engine, settings, opened["ticket"], clock)
            page.goto("/tickets")
            expect(page.get_by_text("no deadline")).to_be_visible()
            page.get_by_role("link", name="No sound").click()
            expect(page.get_by_role("button", name="Log time")).to_be_visible()
            expect(page.get_by_text("no deadline")).to_be_visible()
            expect(page.get_by_role("progressbar")).to_have_count(0)
            expect(page.get_by_text("support hours")).to_have_count(0)
