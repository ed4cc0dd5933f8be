"""Today and a customer's page, beside the baseline and beside a tenth of the customers.

It also runs in the baseline, so it imports only what that has.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any

from fastapi.testclient import TestClient
from sqlalchemy import Engine
from structlog.testing import capture_logs

from bench.baseline import NO_BASELINE
from bench.figures_services import Services
from bench.row import Row
from services.billing.credits.ledger import book_credit
from services.billing.invoices.issue import issue_through
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import record_event
from services.billing.tables import BILLING_DATABASE
from services.status.runtime.short_collections import short_collections
from services.support.api import build_api as build_support
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE
from shared.calendar import local_date
from shared.database import open_engine
from shared.events import SubscriptionChanged, SubscriptionStarted
from shared.events.codec import encode
from shared.runtime import logs
from shared.time import MINUTE, SECOND
from tests.billing.helper import credit
from tests.commands.helper import TOKEN, serve_api
from tests.console import console
from tests.databases import SetClock

VISITOR = 5
"""The number of the customer whose pages are asked for: one with monthly invoices and credits."""
_OUTAGE_MINUTES = 200
_DOWN_ONE_IN = 10
_ROUNDS = 15
_CHANGES_EACH = 3
_FASTER, _SLOWER_MOST, _FASTER_AFTER_CHANGE = 3, 2, 10

Times = dict[str, dict[str, float]]
"""Median processor time (ms): by page `at_rest` and in an `outage`, and Today's by kind of change."""


def measure_databases(billing_url: str, support_url: str, now: int) -> Times:
    """Starts the services on filled databases, and times the pages."""
    logs.configure(level=40)
    with ExitStack() as stack:
        home, clock = Path(stack.enter_context(TemporaryDirectory(prefix="garant-bench-"))), SetClock()
        clock.now = now
        stack.enter_context(short_collections())
        billing, support = (
            open_engine(billing_url, BILLING_DATABASE),
            open_engine(support_url, SUPPORT_DATABASE),
        )
        stack.callback(billing.dispose)
        stack.callback(support.dispose)
        serve_support(stack, support, clock)
        services = Services(stack, home, clock, billing)
        services.budgets.update(clock())
        staff = console.new_console(home, clock)  # type: ignore[no-untyped-call]
        times = {"at_rest": time_pages(services, staff), "changed": time_changes(services, staff, billing, 1)}
        begin_outage(services)
        services.budgets.update(clock())
        return times | {"outage": time_pages(services, staff)}


def serve_support(stack: ExitStack, engine: Engine, clock: SetClock) -> None:
    settings = SupportSettings(portal_url="http://127.0.0.1")
    stack.enter_context(serve_api(build_support(engine, settings, TOKEN, clock, list, list), "support"))


def begin_outage(services: Services) -> None:
    services.go_down(services.targets[VISITOR::_DOWN_ONE_IN] or services.targets, _OUTAGE_MINUTES)


def time_pages(services: Services, staff: TestClient) -> dict[str, float]:
    console.sign_in(staff)
    pages = {"Today": "/today", "A customer's page": f"/customers/{services.started[VISITOR].account}"}
    return {name: median(time_page(staff, path, services.clock, _ROUNDS)) for name, path in pages.items()}


def time_changes(services: Services, staff: TestClient, billing: Engine, turn: int) -> dict[str, float]:
    """Each `turn` on the same database, 0 or 1, changes other subscriptions."""
    clock, settings = services.clock, BillingSettings()
    today = local_date(clock(), settings.zone)

    def move(one: SubscriptionStarted) -> None:
        change = SubscriptionChanged(one.account, one.subscription, today, targets=(services.targets[1],))
        record_event(billing, change, clock)

    def book(one: SubscriptionStarted) -> None:
        booked = credit("12.50", account=one.account, subscription=one.subscription, period=f"{today:%Y-%m}")
        book_credit(billing, booked, encode(booked), "sla.credits/0/0/0", clock, settings.limits)

    def issue(one: SubscriptionStarted) -> None:
        through = today + timedelta(days=31)
        assert issue_through(billing, through, settings.rules, clock, one.subscription.__eq__)

    changes: dict[str, Callable[[SubscriptionStarted], None]] = {
        "a subscription gets another target": move,
        "a credit is booked": book,
        "an invoice is issued": issue,
    }
    monthly = [one for one in services.started[VISITOR + 1 :] if one.term == "month"][turn::2]
    times: dict[str, list[float]] = {name: [] for name in changes}
    for subscription in monthly[:_CHANGES_EACH]:
        for name, change in changes.items():
            change(subscription)
            clock.now += MINUTE  # the baseline uses its overview again for 30 seconds
            times[name] += time_page(staff, "/today", clock, 1)
    return {name: median(each) for name, each in times.items()}


def time_page(browser: TestClient, path: str, clock: SetClock, rounds: int) -> list[float]:
    """For each of some requests, the processor time (ms) of all threads that answer."""
    times = []
    for _ in range(rounds):
        clock.now += SECOND  # the status service keeps its list of targets for so long
        with capture_logs() as logged:
            begun = time.process_time()
            response = browser.get(path)
            times.append(round(1_000 * (time.process_time() - begun), 1))
        assert response.status_code == 200, f"{path}: {response.text}"
        assert not [one for one in logged if one["event"] == "console.part_missing"], logged
    return times


def compare(line: dict[str, Any]) -> list[Row]:
    """The rows for a line that has the `Times` of this code, of the baseline, and with fewer customers."""
    new, old, fewer = line["times"], line["baseline"], line["with_fewer"]

    def beside_baseline(what: str, key: str, name: str, goal: int | None) -> Row:
        what, wanted, ms = f"{what}, beside the baseline", f">= {goal}x" if goal else "", new[key][name]
        if old is None:
            return Row(what, wanted, NO_BASELINE, None)
        ratio = old[key][name] / ms
        reached = f"{ratio:.1f}x as fast: {ms:.0f} ms and {old[key][name]:.0f} ms"
        return Row(what, wanted, reached, ratio >= goal if goal else None)

    found = []
    for page, ms in new["at_rest"].items():
        what, ratio = f"{page} with a server each", ms / fewer["at_rest"][page]
        found += [
            beside_baseline(what, "at_rest", page, _FASTER),
            beside_baseline(f"{what} during the outage", "outage", page, None),
            Row(
                f"{what}, beside {line['fewer']:,} customers",
                f"<= {_SLOWER_MOST}x",
                f"{ratio:.1f}x as long: {ms:.0f} ms and {fewer['at_rest'][page]:.0f} ms",
                ratio <= _SLOWER_MOST,
            ),
        ]
    return found + [
        beside_baseline(f"Today's first request after {change}", "changed", change, _FASTER_AFTER_CHANGE)
        for change in new["changed"]
    ]
