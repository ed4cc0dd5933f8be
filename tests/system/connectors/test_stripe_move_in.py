"""From an empty installation to a credit on Stripe's next invoice, without typing a customer."""

import os
import re
import signal
import time
from datetime import UTC, datetime, timedelta
from fractions import Fraction
from pathlib import Path

import pytest
from playwright.sync_api import expect

from cli.local.run_state import read_run
from garant.client import BILLING, SUPPORT
from garant.money import round_half_up
from shared.calendar import local_date, term_of
from tests.cli.kit.vendors import vendors_server
from tests.kit.broker import new_prefix
from tests.kit.garant_up import STAFF, empty_environment, running
from tests.kit.waiting import eventually
from tests.services.console.kit.running import console_address, find_accessibility_problems, signed_in
from tests.system.connectors.stripe_account import StripeAccount

CUSTOMERS = 200


def fill_account(stripe):
    """Subscriptions that began ten days ago. Those of sub_0 and sub_1 run on a server of their own."""
    stripe.now = lambda: int(time.time()) - 10 * 86_400
    hosting = stripe.add_product("Hosting <Pro>")
    prices = [stripe.add_price(hosting, months * 100_00, "month", months) for months in (1, 3, 6, 12)]
    for number in range(CUSTOMERS):
        customer = stripe.add_customer(f"Firm {number}", f"cus_{number}", email=f"ap@firm{number}.example")
        metadata = {"garant_targets": "own"} if number < 2 else {}
        stripe.subscribe(customer, prices[number % 4], id=f"sub_{number}", metadata=metadata)
    stripe.subscribe(customer, stripe.add_price(hosting, 25_00, "week", 2), id="sub_fortnightly")
    stripe.now = lambda: int(time.time())


@pytest.mark.slow
@pytest.mark.deadline(400)
def test_a_vendor_at_stripe_moves_in_and_a_credit_follows_a_changed_price(
    stripe_url, kafka, browser, tmp_path, clean_environment
):
    now, stripe = datetime.now(UTC), StripeAccount(stripe_url)
    zone = f"Etc/GMT{now.hour - 12:+}"  # where it is noon, so that the change and the outage share a date
    today = local_date(int(now.timestamp()) * 1000, zone)
    fill_account(stripe)
    clean_environment.chdir(tmp_path)
    with stripe.serving() as url, vendors_server() as server:
        environment = empty_environment(tmp_path / "home") | {
            "GARANT_KAFKA_BOOTSTRAP": kafka,
            "GARANT_KAFKA_PREFIX": new_prefix(),
            "GARANT_BILLING_ISSUE_EVERY_S": "1",
            "GARANT_BILLING_INVOICED_BY": "stripe",
            "GARANT_BILLING_STRIPE_KEY": "rk_live_123",
            "GARANT_BILLING_STRIPE_URL": url,
            "GARANT_BILLING_STRIPE_READ_EVERY_S": "1",
        }
        for name, value in environment.items():
            clean_environment.setenv(name, value)
        with running(environment, check_pages=True) as garant:
            garant("settings", "set", "--country", "CH", "--currency", "CHF", "--zone", zone)
            terms = garant("terms", "template", "--yaml", "--effective-on", "2026-01-01")
            Path("terms.yaml").write_text(re.sub(r"(longer_than_hours:) \d+", r"\1 1", terms))
            garant("terms", "publish", "terms.yaml", "--built-in-applied", "no")
            for name in ("App", "Own"):
                garant("target", "add", name, f"{server}/health")
            with signed_in(browser, console_address(environment), STAFF) as page:
                follow_in_the_console(page, stripe)

            stripe.update("sub_0", quantity=3)
            pid = next(one.pid for one in read_run(tmp_path / "home").components if one.name == "billing")
            stripe.at_read(2, lambda: os.kill(pid, signal.SIGKILL))
            eventually(lambda: is_restarted(tmp_path / "home", pid))
            eventually(lambda: BILLING.get("/subscriptions/sub_0")["price"] == "300.00")
            start, end = (f"{now - timedelta(hours=hours):%FT%TZ}" for hours in (3, 1))
            garant("target", "correct", "own", "down", "--from", start, "--until", end, "--reason", "Outage")
            eventually(lambda: len(stripe.stored["invoiceitems"]) == 2)
            assert f"{CUSTOMERS} subscriptions with Stripe" in garant("verify")
            eventually(lambda: SUPPORT.get("/contacts?account=cus_0"))

    for id, months in (("sub_0", 1), ("sub_1", 3)):  # three seats a month, and one seat a quarter
        first, last = term_of(today, today - timedelta(10), months)
        a_days_price = round_half_up(Fraction(300_00, (last - first).days))
        assert [one["amount"] for one in stripe.next_invoice(id)["lines"]["data"]] == [-a_days_price, 300_00]


def is_restarted(home, pid):
    return all(one.pid != pid and one.state == "ready" for one in read_run(home).components)


def follow_in_the_console(page, stripe):
    page.get_by_role("link", name="Take your customers from Stripe").click()
    page.get_by_role("button", name="Read from Stripe").click()
    page.get_by_role("link", name="Hosting <Pro>").click()
    page.get_by_role("combobox", name="Target").fill("App")
    assert find_accessibility_problems(page) == []
    page.get_by_role("button", name="Save").click()
    page.get_by_role("link", name="Preview").click()
    expect(page.locator("#count-started")).to_have_text(str(CUSTOMERS))
    assert find_accessibility_problems(page) == []

    stripe.update("cus_7", name="Renamed AG")
    eventually(lambda: any(one["name"] == "Renamed AG" for one in BILLING.get_all("/stripe/pending")))
    page.get_by_role("button", name="Import and follow Stripe").click()
    expect(page.get_by_text("Something has changed since the preview")).to_be_visible()
    assert BILLING.get("/subscriptions") == []
    page.get_by_role("button", name="Import and follow Stripe").click()
    expect(page.locator("#unmapped")).to_contain_text("not billed every 1, 3, 6 or 12 months")
    assert find_accessibility_problems(page) == []
    assert len(BILLING.get_all("/subscriptions")) == CUSTOMERS

    page.get_by_role("link", name="Hosting <Pro>").click()
    page.get_by_label("SLA", exact=True).select_option("no")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("alert")).to_contain_text("end today")
    assert BILLING.get("/stripe/products")[0]["sla"]["has_sla"]

    page.goto("/today")
    expect(page.get_by_role("link", name="Subscriptions at Stripe that can’t be mapped: 1")).to_be_visible()
    page.goto("/customers/subscriptions/sub_7/change")
    expect(page.locator("main")).to_contain_text(re.compile("Renamed AG.*This comes from Stripe", re.S))
