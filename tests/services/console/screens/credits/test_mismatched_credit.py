"""Staff learn of another producer's price, and repeat the right one, in a real browser."""

from datetime import date

from playwright.sync_api import expect

from garant.events import SubscriptionChanged
from garant.events.codec import encode
from garant.money import Amount
from services.billing.subscriptions.store import read_events, read_subscription
from shared.kafka.blocking_reader import Record
from tests.services.billing.kit.basics import credit
from tests.services.billing.kit.findings import compare
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import open_page, others_away
from tests.services.portal.kit.portal_services import portal_services


def test_staff_see_both_prices_and_repeat_the_right_one(browser, start_console, tmp_path, monkeypatch):
    with portal_services(tmp_path) as services, others_away() as away:
        monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", away["GARANT_SLA_URL"].removeprefix("http://"))
        billing, day = services.billing, date(2026, 12, 1)
        own = billing.read(read_events, "S-1")
        events = [*own, SubscriptionChanged("A-1", "S-1", day, price=Amount(21_000_00))]
        origins = [*({"origin": f"billing.outbox/0/{n}/0"} for n in range(len(own))), {}]
        records = [Record(0, n, n, None, encode(one), origins[n]) for n, one in enumerate(events)]
        compare(billing, records)
        billing.book(credit("700.00", period="2026-12", rule="none", fee="21000", exact="700"))
        page = open_page(browser, start_console(**away), "/today")
        expect(page.get_by_text("price is 21000.00 in the SLA service")).to_be_visible()
        page.goto("/credits/S-1/uptime/2026-12")
        expect(page.get_by_text("the price of S-1 is CHF 21,000.00 for credits, but CHF")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_role("link", name="Save the right price").click()
        page.get_by_label("Price").wait_for()
        page.get_by_label("Price").press("Enter")
        page.wait_for_url("**/customers/A-1")
        right = billing.read(read_subscription, "S-1").price_on(day)
        assert billing.read(read_events, "S-1") == [*own, SubscriptionChanged("A-1", "S-1", day, price=right)]
        repeated = encode(billing.read(read_events, "S-1")[-1])
        compare(billing, [*records, Record(0, 99, 99, None, repeated, {"origin": "billing.outbox/0/99/0"})])
        page.goto("/credits/S-1/uptime/2026-12")
        expect(page.get_by_text("The values for credits and in billing agree now")).to_be_visible()
        page.close()
