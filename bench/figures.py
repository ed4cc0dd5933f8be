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

from sqlalchemy import Engine, select

from bench import tickets
from bench.baseline import call_in_baseline
from bench.billing_history import ORIGINALS, copy_originals
from bench.figures_pages import (
    VISITOR,
    begin_outage,
    compare,
    measure_databases,
    serve_support,
    time_changes,
    time_page,
    time_pages,
)
from bench.figures_services import Services, fill_billing, give_each_a_server
from bench.row import Row
from garant.time import SECOND
from services.billing.tables import subscriptions
from services.status.runtime.short_collections import short_collections
from shared.calendar import add_months, local_date, month_of
from shared.clock import wall_clock
from shared.database import read_transaction
from shared.runtime import logs
from tests.billing.helper import billing_database
from tests.console import console, portal
from tests.databases import SetClock
from tests.support.helper import support_database

PART = "figures"
_ROUNDS = 5
_GOAL_MS = 100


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
        serve_support(stack, support, clock)
        billing = stack.enter_context(billing_database("sqlite", folder))
        lines: list[dict[str, Any]] = []
        fill_billing(billing, folder, customers)
        for servers in ("one server", "a server each"):
            line: dict[str, Any] = {"part": PART, "customers": customers, "servers": servers}
            if lines:
                give_each_a_server(billing)
                line |= _measure_others(folder, customers, billing, support, clock())
            with ExitStack() as running:
                (home := folder / servers).mkdir()
                services = Services(running, home, clock, billing)
                if not lines:
                    tickets.fill(support, customers, clock(), [one.account for one in services.started])
                lines.append(line | _measure_services(services, home, support, billing if lines else None))
        return lines


def _measure_others(
    folder: Path, customers: int, billing: Engine, support: Engine, now: int
) -> dict[str, Any]:
    """What the pages are compared with: the baseline on the same databases, and a tenth of the customers."""
    baseline = call_in_baseline(measure_databases, str(billing.url), str(support.url), int(now))
    fewer, home = max(customers // 10, ORIGINALS), folder / "fewer"
    home.mkdir()
    with billing_database("sqlite", home) as billing, support_database("sqlite", home) as support:
        copy_originals(folder / "originals.db", billing, fewer // ORIGINALS)
        give_each_a_server(billing)
        with read_transaction(billing) as connection:
            accounts = sorted(connection.scalars(select(subscriptions.c.account)))
        tickets.fill(support, fewer, now, accounts)
        with_fewer = measure_databases(str(billing.url), str(support.url), now)
    return {"baseline": baseline, "fewer": fewer, "with_fewer": with_fewer}


def _measure_services(
    services: Services, home: Path, support: Engine, billing: Engine | None
) -> dict[str, Any]:
    """With `billing` it also measures what `figures_pages.py` compares."""
    clock, visitor = services.clock, services.started[VISITOR]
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
    at_rest = {name: median(time_page(*page, clock, _ROUNDS)) for name, page in pages.items()}
    times = {}
    if billing:
        times = {"at_rest": time_pages(services, staff), "changed": time_changes(services, staff, billing, 0)}
    begun = time.process_time()
    assert staff.get("/reports/csv?by=customer").text.count("\n") > 0.9 * len(services.started)
    csv_s = round(time.process_time() - begun, 1)
    begin_outage(services)
    work["outage"], work["alerts"] = _time_work(update_budgets), _time_work(services.alerts.dispatch)
    clock.now += 10 * SECOND
    work["outage goes on"] = _time_work(update_budgets)
    work["alerted already"] = _time_work(services.alerts.dispatch)
    console.sign_in(staff)  # hours have passed
    in_outage = {name: time_page(*page, clock, _ROUNDS) for name, page in pages.items()}
    if billing:
        times["outage"] = time_pages(services, staff)
    return {
        "times": times,
        "at_rest_ms": at_rest,
        "in_outage_ms": {name: median(each) for name, each in in_outage.items()},
        "first_ms": {name: each[0] for name, each in in_outage.items()},
        "csv_s": csv_s,
        "work_ms": work,
    }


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
        ("first_ms", "The slowest first request with {servers} in the outage"),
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
        *(compare(line) if line.get("times") else ()),
    ]


if __name__ == "__main__":
    print(*measure(*map(int, sys.argv[1:])), sep="\n")
