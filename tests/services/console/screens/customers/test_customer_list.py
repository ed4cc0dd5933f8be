"""The list of customers: what a row says, how rows are sorted, and the page with its three services."""

import random
import re
from datetime import date
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from fastapi import FastAPI, Response
from playwright.sync_api import expect

from garant.client import BILLING, STATUS, SUPPORT
from garant.client.billing.subscriptions import LIST_SUMMARIES
from garant.client.status.budgets import LIST_UPTIMES
from services.billing.api import build_api as build_billing
from services.billing.subscriptions.store import record_event
from services.console.lookups.customers import Customers
from services.console.screens.customers import customer_list
from services.support.api import build_api as build_support
from services.support.settings import SupportSettings
from shared.figures import customer_rows
from shared.figures.customer_rows import build_rows, sort_accounts
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import KINDS, SetClock
from tests.services.audit.kit.budgets import ServedBudgets, tight_november
from tests.services.billing.kit.basics import RULES, billing_database, started
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.support.kit.basics import FRIDAY, add_customers, add_subscription, support_database

PAST, TODAY, LATER = date(2026, 1, 1), date(2026, 11, 20), date(2027, 1, 1)


def sold(price, term="month", **changed):
    usual = {"account": "a", "currency": "CHF", "plan": None, "starts_on": PAST, "ends_on": None}
    return SimpleNamespace(price=price, term=term, **usual | changed)


def uptime(percent, account="a", is_below=False):
    return SimpleNamespace(accounts=[account], uptime_percent=percent, is_below=is_below, is_missed=False)


def row_of(*subscriptions, uptimes=()):
    return build_rows({"a": "A"}, subscriptions, uptimes, TODAY)[0]


def test_prices_are_added_across_billing_periods_but_not_across_currencies():
    row = row_of(sold("10"), sold("100", "quarter", plan="gold"), sold("60", "half-year", currency="EUR"))
    assert row.plans == ["", "gold"]
    assert [(one.currency, one.price, one.term, one.monthly) for one in row.prices] == [
        ("CHF", "130.00", "quarter", "43.33"),
        ("EUR", "60.00", "half-year", "10.00"),
    ]


def test_running_subscriptions_count_or_else_the_next_to_start():
    ended, running, coming = sold("1", ends_on=TODAY), sold("2", ends_on=LATER), sold("4", starts_on=LATER)
    never = sold("8", starts_on=LATER, ends_on=LATER)
    rows = row_of(ended, running, coming), row_of(ended, coming, never), row_of(ended, never)
    assert [([one.price for one in row.prices], row.starts_on, row.ended_on) for row in rows] == [
        (["2.00"], None, None),
        (["4.00"], LATER, None),
        ([], None, TODAY),
    ]


def test_the_lowest_uptime_is_shown_unless_another_breaks_its_promise():
    kept, broken = [uptime("99.000"), uptime("100.000")], uptime("99.800", is_below=True)
    assert (row_of(uptimes=kept).uptime, row_of(uptimes=[broken, *kept]).uptime) == (kept[0], broken)


@pytest.mark.parametrize(
    ("column", "orders"),
    [("name", "dbca acbd"), ("plan", "bcad cabd"), ("price", "abcd bacd"), ("uptime", "cadb acdb")],
)
def test_rows_sort_both_ways_with_empty_ones_last(column, orders):
    subscriptions = [
        sold("1200", "year", plan="gold"),
        sold("101", account="b"),
        sold("1", account="c", currency="EUR", plan="gold"),
    ]
    names = {"a": "Zeta", "b": "beta", "c": "Gamma", "d": "Älpli"}
    rows = build_rows(names, subscriptions, [uptime("100.000"), uptime("99.000", "c")], TODAY)
    by_account = {row.account: row for row in rows}
    assert ["".join(sort_accounts(names, by_account, column, way)) for way in (False, True)] == orders.split()


@pytest.fixture
def customers(tmp_path, request):
    """A-1 to A-52, which pay 300 times their number a quarter, and B-1, which billing does not know."""
    clock, kind = SetClock(FRIDAY), getattr(request, "param", "sqlite")
    with support_database(kind, tmp_path) as support, billing_database(kind, tmp_path) as billing:
        add_customers(support, clock)
        for n in range(1, 53):
            add_subscription(support, f"Q-{n}", f"A-{n}")
            record_event(
                billing, started(f"Q-{n}", account=f"A-{n}", price=f"{300 * n}", term="quarter"), clock
            )
        with (
            serve_api(build_support(support, SupportSettings(), TOKEN, clock, list, list), "support"),
            serve_api(build_billing(billing, RULES, TOKEN, clock, list, list), "billing"),
        ):
            BILLING.put("/customers/A-2", {"name": "Zürcher <b>Bäckerei</b>"})
            yield billing


def test_all_customers_are_sorted_searched_and_paged_on_a_phone(browser, start_console, customers):
    status = ServedBudgets(tight_november()).api
    status.get("/{other:path}")(lambda: Response(status_code=503))
    with (
        serve_api(status, "status"),
        signed_in(browser, start_console(), "Bruno", viewport={"width": 360, "height": 740}) as page,
    ):
        page.goto("/customers?sort=nonsense")
        names, price = page.locator("tbody th a"), page.get_by_role("columnheader", name="Price")
        for order in "ascending", "descending":
            price.get_by_role("link").click()
            expect(price).to_have_attribute("aria-sort", order)
        expect(page.locator("tbody tr").first).to_contain_text("600.00 per quarter")
        page.locator(".pages a").click()
        expect(names).to_have_text(["Zürcher <b>Bäckerei</b>", "A-1", "B-1"])
        expect(page.locator("#account-A-1")).to_contain_text("Below 99.5")
        assert find_accessibility_problems(page) == []
        assert page.locator(".scroll").evaluate("one => one.scrollWidth <= one.clientWidth")
        page.locator("main [name=q]").fill("A-5")
        expect(names).to_have_text(["A-52", "A-51", "A-50", "A-5"])
        page.locator("#sort-name").click()
        expect(names).to_have_text(["A-5", "A-50", "A-51", "A-52"])
        page.goto("/customers?sort=-uptime")
        expect(names.first).to_have_text("A-4")


@pytest.mark.slow
@pytest.mark.parametrize("service", ["status", "billing"])
def test_the_list_shows_while_a_service_is_down(tmp_path, customers, service):
    visitor, failing = new_console(tmp_path, SetClock(FRIDAY)), FastAPI()
    failing.get("/{path:path}")(lambda: Response(status_code=503))
    with serve_api(ServedBudgets(tight_november()).api, "status"), serve_api(failing, service):
        sign_in(visitor)
        page, by_price = (visitor.get(f"/customers?sort={one}").text for one in ("uptime", "price"))
    assert ("sorted by name" in by_price) == (service == "billing")
    assert "Anna Rossi" in page
    assert '<p class="note' in page
    assert ("sorted by name" in page, "sort=name&amp;after=" in page) == (service == "status",) * 2
    assert ("per quarter" in page, "99.277" in page) == (service == "status", service == "billing")


@pytest.mark.slow
def test_a_page_builds_only_its_own_rows_and_shows_a_new_subscription_at_once(tmp_path, customers):
    visitor = new_console(tmp_path, SetClock(FRIDAY))
    with serve_api(ServedBudgets(tight_november()).api, "status"):
        sign_in(visitor)
        assert 'id="account-A-1"' not in visitor.get("/customers?sort=-price").text
        for sort in "name", "plan", "price", "uptime":
            with patch.object(customer_rows, "CustomerRow", wraps=customer_rows.CustomerRow) as built:
                visitor.get(f"/customers?sort={sort}")
            assert built.call_count == 50
        record_event(customers, started("Q-53", account="A-1", price="99000"), SetClock(FRIDAY))
        assert 'id="account-A-1"' in visitor.get("/customers?sort=-price").text


def read_pages(visitor, query):
    """The accounts on all pages of a list, and those that are told apart by their ids."""
    accounts, namesakes = [], []
    while True:
        page = visitor.get("/customers", params=query | {"after": "".join(accounts[-1:])}).text
        accounts += re.findall('<tr id="account-(.+?)"', page)
        namesakes += re.findall('<span class="id">(.+?)<', page)
        if "after=" not in page.partition('id="results"')[2]:
            return accounts, namesakes


@pytest.mark.slow
@pytest.mark.parametrize("customers", KINDS, indirect=True)
def test_the_pages_together_have_the_order_of_all_rows(tmp_path, customers, monkeypatch):
    chance, clock = random.Random(1), SetClock(FRIDAY)
    monkeypatch.setattr(customer_list, "_SHOWN_MOST", 20)
    for n, account in enumerate(["B-1", "unknown-to-support", *chance.sample(range(1, 53), 20)]):
        account = account if n < 2 else f"A-{account}"
        name = chance.choice(["Älpli", "alpli", "A-3", "Müller 1", "Mueller", "Zeta"])
        BILLING.put(f"/customers/{account}", {"name": name})
        if n % 2:
            currency, price = chance.choice(["CHF", "EUR"]), chance.choice(["1200", "2400"])
            record_event(customers, started(f"R-{n}", account=account, price=price, currency=currency), clock)
    visitor = new_console(tmp_path, clock)
    with serve_api(ServedBudgets(tight_november()).api, "status"):
        sign_in(visitor)
        figures = BILLING.call(LIST_SUMMARIES), STATUS.call(LIST_UPTIMES)
        for search, column in ("", "name"), ("", "plan"), ("", "price"), ("", "uptime"), ("Müller", "price"):
            names = Customers(BILLING, SUPPORT).find_all(search)
            for sign in "", "-":
                built = {row.account: row for row in build_rows(names, *figures, TODAY)}
                rows = [built[one] for one in sort_accounts(names, built, column, bool(sign))]
                twins = [one for one in rows if [*names.values()].count(one.name) > 1]
                assert read_pages(visitor, {"q": search, "sort": sign + column}) == (
                    [one.account for one in rows],
                    [one.account for one in twins if one.name != one.account],
                ), (search, sign + column)


@pytest.mark.slow
@pytest.mark.parametrize("customers", KINDS, indirect=True)
def test_the_answers_about_all_customers_agree_with_those_about_some(customers):
    accounts = [one["account"] for one in SUPPORT.get_all("/accounts")]
    assert SUPPORT.get("/account-ids") == accounts
    assert BILLING.get("/subscription-summaries") == BILLING.get("/subscription-summaries", account=accounts)
    assert BILLING.get("/customer-names", search="zuercher") == {"A-2": "Zürcher <b>Bäckerei</b>"}
    assert (SUPPORT.get("/account-ids", search="?"), BILLING.get("/customer-names", search="?")) == ([], {})
