"""The timeline and the page that says why there is no credit. tests/services/audit has what they say."""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from html import unescape

import pytest
from fastapi import APIRouter
from msgspec.structs import replace
from playwright.sync_api import expect

from cli.local.find_broker import find_kafka
from garant.choices import LANGUAGES
from garant.events import DowntimeExcluded, TargetStateChanged
from garant.time import DAY, HOUR, Instant, format_instant
from services.audit.events.api import event_routes
from services.audit.verdicts.api import verdict_routes
from services.console.screens import timeline
from shared.calendar import local_date
from shared.clock import fixed_clock, wall_clock
from shared.kafka.publish import publish_events
from tests.cli.kit.commands import garant
from tests.kit.databases import SetClock
from tests.kit.waiting import eventually
from tests.services.audit.kit.replicas import replica_of
from tests.services.audit.kit.verdicts import TWO_HOURS, dispute
from tests.services.console.kit.console import new_console, own_kafka, sign_in
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.sla.kit.story import corrected
from tests.services.status.kit.served_routes import serve_status

ZONE = "Europe/Zurich"
TARGET = "--target why-app --allow-unknown-targets"


def publish_as_monitor(*events):
    with ThreadPoolExecutor() as thread:  # the browser's event loop runs in this one
        thread.submit(asyncio.run, publish_events(find_kafka(), events, "/acme/monitor")).result()


def test_support_settles_a_dispute_from_the_customers_page(browser, address):
    start, end = (Instant(wall_clock() - DAY + hours * HOUR) for hours in (0, 2))
    first_day = str(local_date(start - DAY, ZONE))
    garant(f"subscription start S-why --account why --price 0 --starts-on {first_day} {TARGET}")
    states = [
        TargetStateChanged("why-app", at, state, at, ()) for at, state in ((start, "down"), (end, "up"))
    ]
    publish_as_monitor(*states)
    eventually(lambda: garant("events --account why --type state --json").count("/acme/monitor") == 2)
    before = wall_clock() + 1_000
    eventually(lambda: wall_clock() > before + 1_000)
    exclusion = DowntimeExcluded("X-why", "why-app", start, end, "Your <b>firewall</b>", "olga", end)
    publish_as_monitor(exclusion)
    garant(f"ticket open --account why --severity down --ticket T-why --received-at {format_instant(start)}")
    eventually(lambda: all(one in garant("events --account why") for one in ("firewall", "T-why")))

    with signed_in(browser, address, viewport={"width": 360, "height": 740}) as page:
        page.goto("/customers/why")
        page.locator(".journal summary", has_text="Downtime excluded").click()
        expect(page.locator(".journal details[open] pre")).to_contain_text('"producer": "/acme/monitor"')
        assert find_accessibility_problems(page) == []
        page.get_by_role("link", name="Credit or not, and why").click()
        expect(page.locator("main")).to_contain_text("excluded by staff. (Your <b>firewall</b> · Olga)")
        expect(page.locator("main")).to_contain_text("Ticket T-why, severity")
        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 360

        page.goto(f"/customers/why/why?as_of={format_instant(before)}")
        expect(page.locator("#summary")).to_contain_text("Later events are left out.")
        expect(page.locator("main")).not_to_contain_text("firewall")
        page.locator(".head").get_by_role("link", name="Timeline").click()
        page.get_by_label("Events").select_option("uptime")
        page.get_by_role("button", name="Show").click()
        page.wait_for_url("**type=uptime*")
        expect(page.locator(".journal > li")).to_have_count(3)
        assert page.evaluate("document.documentElement.scrollWidth") <= 360


@pytest.fixture
def read(tmp_path):
    """Reads a page of a console whose status service has the dispute, and a correction of its outage."""
    story = dispute()
    story.at("2026-12-10 09:00").record(replace(corrected(*TWO_HOURS, "up"), reason="<script>"))
    replica, targets = replica_of(story), APIRouter()
    targets.get("/targets")(lambda: [])
    with serve_status(
        targets, event_routes(replica), verdict_routes(replica, own_kafka(), fixed_clock(story.now))
    ):
        console = new_console(tmp_path, SetClock(format_instant(story.now)))
        sign_in(console, "aude")

        def read(path, language="en", status=200):
            response = console.get(path, headers={"Accept-Language": language})
            assert (response.status_code, "<script>" in response.text) == (status, False)
            return " ".join(unescape(response.text).split())

        yield read


def test_the_timeline_pages_backwards_and_takes_one_subject(read, monkeypatch):
    monkeypatch.setattr(timeline, "_PAGE", 2)
    first = read("/timeline?ticket=T-1")
    second = read(re.search(r'href="(/timeline\?[^"]*after=[^"]*)"', first)[1])
    assert [re.findall(r'id="event-([^"]*)"', one) for one in (first, second)] == [
        ["0-6-0", "0-6"],
        ["0-5-2", "0-5-1"],
    ]
    assert "Corrected to “up”" in read("/timeline?target=app&from=2026-11-10&to=2026-11-10")
    assert "no such customer, target or ticket" in read("/timeline?ticket=T-9")
    assert "No events found" in read("/timeline?ticket=T-1&type=credits")
    assert "Choose only one" in read("/timeline?ticket=T-1&target=app", status=422)


def test_a_month_and_a_ticket_are_explained_in_each_language(read):
    assert all("100.000" in read("/customers/A-1/why?month=2026-11", one) for one in LANGUAGES)
    assert "removed by a correction. (<script>" in read("/customers/A-1/why?month=2026-11")
    assert "pay none for late responses" in read("/customers/A-1/why?ticket=T-1")
    assert "nothing on this customer" in read("/customers/A-9/why")
    assert "Enter a time that has passed." in read("/customers/A-1/why?as_of=2030-01-01T00:00", status=422)
