"""How long the pages with customers' figures take: `python -m bench.figures [CUSTOMERS]`.

The console, the portal, support and the services of `figures_services.py` all answer in this process, so its
processor time is that of a whole page.
"""

from __future__ import annotations

import asyncio
import secrets
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any
from unittest.mock import patch

from fastapi.testclient import TestClient
from sqlalchemy import Engine
from structlog.testing import capture_logs

from bench import tickets
from bench.figures_services import Services, fill_billing, give_each_a_server
from bench.row import Row
from services.status.runtime.short_collections import short_collections
from services.support.api import build_api as build_support
from services.support.settings import SupportSettings
from shared.calendar import add_months, local_date, month_of
from shared.clock import wall_clock
from shared.runtime import logs
from shared.time import SECOND
from tests.billing.helper import billing_database
from tests.commands.helper import TOKEN, serve_api
from tests.console import console, portal
from tests.databases import SetClock
from tests.support.helper import support_database

PART = "figures"
_ROUNDS = 5
_GOAL_MS = 100
_OUTAGE_MINUTES = 200
_DOWN_ONE_IN = 10
_VISITOR = 5
"""The number of the customer whose pages are asked for: one with monthly invoices and credits."""


def measure(customers: int = 10_000) -> list[dict[str, Any]]:
    """A line for all customers on one server, and one for a server each."""
    logs.configure(level=40)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="garant-bench-")))
        environment = {"GARANT_HOME": str(folder), "GARANT_PORTAL_TOKEN": secrets.token_urlsafe(32)}
        stack.enter_context(patch.dict("os.environ", environment))
        stack.enter_context(short_collections())
        support, clock = stack.enter_context(support_database("sqlite", folder)), SetClock()
        clock.now = wall_clock()
        settings = SupportSettings(portal_url="http://127.0.0.1")
        stack.enter_context(serve_api(build_support(support, settings, TOKEN, clock, list, list), "support"))
        billing = stack.enter_context(billing_database("sqlite", folder))
        lines: list[dict[str, Any]] = []
        fill_billing(billing, folder, customers)
        for servers in ("one server", "a server each"):
            if lines:
                give_each_a_server(billing)
            with ExitStack() as running:
                (home := folder / servers).mkdir()
                services = Services(running, home, clock, billing)
                if not lines:
                    tickets.fill(support, customers, clock(), [one.account for one in services.started])
                found = _measure_services(services, home, support)
                lines.append({"part": PART, "customers": customers, "servers": servers, **found})
        return lines


def _measure_services(services: Services, home: Path, support: Engine) -> dict[str, Any]:
    clock, visitor = services.clock, services.started[_VISITOR]
    staff, customer = console.new_console(home, clock), portal.new_portal(clock=clock)  # type: ignore[no-untyped-call]
    console.sign_in(staff)
    portal.sign_in(customer, support, f"anna@{visitor.account.lower()}.example")  # type: ignore[no-untyped-call]
    month = month_of(local_date(clock(), "UTC"))
    earlier, last = (f"{add_months(month, -back):%Y-%m}" for back in (8, 2))
    pages = {
        "Today": (staff, "/today"),
        "Error budgets": (staff, "/budgets"),
        "budgets of a cause": (staff, f"/budgets?cause={visitor.targets[0]}"),
        "unused budgets": (staff, "/budgets?cause="),
        "a customer": (staff, f"/customers/{visitor.account}"),
        "a target": (staff, f"/targets/{visitor.targets[0]}"),
        "Reports": (staff, "/reports"),
        "Reports, another period": (staff, f"/reports?from={earlier}&to={last}"),
        "Reports, a later page": (staff, f"/reports?offset={len(services.started) // 2}"),
        "Reports, a search": (staff, "/reports?q=K000"),
        "Reports, one customer": (staff, f"/reports?account={visitor.account}"),
        "portal, overview": (customer, "/"),
        "portal, a closed month": (customer, f"/months/{last}"),
        **{
            f"portal, {one}": (customer, f"/{one}")
            for one in ("tickets", "invoices", "statements", "credits")
        },
    }

    def update_budgets() -> Awaitable[None]:
        return asyncio.to_thread(services.budgets.update, clock())

    services.alerts.start()
    work = {
        "report": _time_work(lambda: asyncio.to_thread(services.report.refresh, clock(), 3_600)),
        "budgets": _time_work(update_budgets),
        "no alert": _time_work(services.alerts.dispatch),
    }
    at_rest = {name: median(_time_page(*page, clock)) for name, page in pages.items()}
    begun = time.process_time()
    assert staff.get("/reports/csv?by=customer").text.count("\n") > 0.9 * len(services.started)
    csv_s = round(time.process_time() - begun, 1)
    services.go_down(services.targets[_VISITOR::_DOWN_ONE_IN] or services.targets, _OUTAGE_MINUTES)
    work["outage"], work["alerts"] = _time_work(update_budgets), _time_work(services.alerts.dispatch)
    clock.now += 10 * SECOND
    work["outage goes on"] = _time_work(update_budgets)
    work["alerted already"] = _time_work(services.alerts.dispatch)
    console.sign_in(staff)  # hours have passed
    in_outage = {name: _time_page(*page, clock) for name, page in pages.items()}
    return {
        "at_rest_ms": at_rest,
        "in_outage_ms": {name: median(times) for name, times in in_outage.items()},
        "first_ms": {name: times[0] for name, times in in_outage.items()},
        "csv_s": csv_s,
        "work_ms": work,
    }


def _time_page(browser: TestClient, path: str, clock: SetClock) -> list[float]:
    """For each of some requests, the processor time (ms) of all threads that answer."""
    times = []
    for _ in range(_ROUNDS):
        clock.now += SECOND  # the status service keeps its list of targets for so long
        with capture_logs() as logged:
            begun = time.process_time()
            response = browser.get(path)
            times.append(round(1_000 * (time.process_time() - begun), 1))
        assert response.status_code == 200, f"{path}: {response.text}"
        assert not [one for one in logged if one["event"] == "console.part_missing"], logged
    return times


def _time_work(work: Callable[[], Awaitable[None]]) -> dict[str, int]:
    """The processor time (ms) of some work in the background, and the most of it that passed between two
    turns of the event loop."""

    async def watch() -> dict[str, int]:
        begun = last = time.process_time()
        running, held = asyncio.ensure_future(work()), 0.0
        while not running.done():
            await asyncio.wait({running}, timeout=0.005)
            held, last = max(held, time.process_time() - last), time.process_time()
        running.result()
        return {"all": round(1_000 * (last - begun)), "held": round(1_000 * held)}

    return asyncio.run(watch())


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of this module."""
    if line["part"] != PART:
        return []
    found, work = [], line["work_ms"]
    for key, what in (
        ("at_rest_ms", "The slowest page with {customers:,} customers and {servers}, median"),
        ("in_outage_ms", "The slowest page with {servers} during an outage, median"),
        ("first_ms", "The slowest first request with {servers}, before billing has cached anything"),
    ):
        ms, page = max((ms, page) for page, ms in line[key].items())
        found.append(Row(what.format(**line), f"< {_GOAL_MS} ms", f"{ms} ms ({page})", ms < _GOAL_MS))
    portal_ms = max(ms for page, ms in line["in_outage_ms"].items() if page.startswith("portal"))
    held = max(one["held"] for one in work.values())
    prepared = f"{work['report']['all'] / 1_000:.1f} s and {work['budgets']['all'] / 1_000:.1f} s"
    outage = f"{work['outage goes on']['all']} ms and {work['alerts']['all']} ms"
    return [
        *found,
        Row(
            "The portal's slowest page during the outage, median",
            f"< {_GOAL_MS} ms",
            f"{portal_ms} ms",
            portal_ms < _GOAL_MS,
        ),
        Row("The report's CSV with a row for each customer", "", f"{line['csv_s']} s", None),
        Row("Preparing the report and the budgets after a start", "", prepared, None),
        Row("Renewing the budgets in the outage, and queueing its alerts", "", outage, None),
        Row("The longest that any of this work holds up the page writer", "", f"{held} ms", None),
    ]


if __name__ == "__main__":
    print(*measure(*map(int, sys.argv[1:])), sep="\n")
