"""How long the pages with customers' figures take: `python -m bench.figures [CUSTOMERS]`.

The console, the portal, support and the services of `figures_services.py` all answer in this process, so its
processor time is that of a whole page.
"""

from __future__ import annotations

import secrets
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any
from unittest.mock import patch

from fastapi.testclient import TestClient
from sqlalchemy import Engine
from structlog.testing import capture_logs

from bench import tickets
from bench.billing_history import ORIGINALS
from bench.figures_services import Services, fill_billing, give_each_a_server
from bench.row import Row
from garant.time import SECOND
from services.status.runtime.short_collections import short_collections
from services.support.api import build_api as build_support
from services.support.settings import SupportSettings
from shared.calendar import add_months, local_date, month_of
from shared.clock import wall_clock
from shared.runtime import logs
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import billing_database
from tests.services.console.kit import console
from tests.services.portal.kit import portal
from tests.services.support.kit.basics import support_database

PART = "figures"
_ROUNDS = 5
_VISITOR = 5
"""The number of the customer whose pages are requested: one with monthly invoices and credits."""
_OUTAGE_MINUTES, _DOWN_ONE_IN = 200, 10


def measure(customers: int = 10_000) -> list[dict[str, Any]]:
    """Returns a line for customers who share one target, and a line for customers with a target each. Each
    also has the list's figures for a tenth of the customers."""
    tenths = _measure_vendor(max(customers // 10, ORIGINALS), only="Customers")
    return [line | {"tenth": tenth} for line, tenth in zip(_measure_vendor(customers), tenths, strict=True)]


def _measure_vendor(customers: int, only: str = "") -> list[dict[str, Any]]:
    """Measures the pages whose names begin with `only`."""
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
        for servers in ("one shared target", "a target each"):
            line: dict[str, Any] = {"part": PART, "customers": customers, "servers": servers}
            if lines:
                give_each_a_server(billing)
            with ExitStack() as running:
                (home := folder / servers).mkdir()
                services = Services(running, home, clock, billing)
                if not lines:
                    tickets.fill(support, customers, clock(), [one.account for one in services.started])
                lines.append(line | _measure_services(services, home, support, only))
        return lines


def _measure_services(services: Services, home: Path, support: Engine, only: str) -> dict[str, Any]:
    clock, visitor = services.clock, services.started[_VISITOR]
    staff, customer = console.new_console(home, clock), portal.new_portal(clock=clock)  # type: ignore[no-untyped-call]
    console.sign_in(staff)
    portal.sign_in(customer, support, f"anna@{visitor.account.lower()}.example")  # type: ignore[no-untyped-call]
    month = month_of(local_date(clock(), "UTC"))
    earlier, last = (f"{add_months(month, -back):%Y-%m}" for back in (8, 2))
    middle = services.started[len(services.started) // 2 + _VISITOR].account
    lists = {
        **{f"by {one}": f"sort={one}" for one in ("name", "plan", "price", "uptime")},
        **{f"by -{one}, later": f"sort=-{one}&after={middle}" for one in ("name", "plan", "price", "uptime")},
        "a search for accounts": "q=K000",
        "a search that finds nothing": "q=Zürcher",
        "a search that finds all, by uptime": "q=muster&sort=uptime",
    }
    pages = {
        "Today": (staff, "/today"),
        "Error budgets": (staff, "/budgets"),
        "budgets of a cause": (staff, f"/budgets?cause={visitor.targets[0]}"),
        "unused budgets": (staff, "/budgets?cause="),
        **{f"Customers, {name}": (staff, f"/customers?{query}") for name, query in lists.items()},
        "a customer": (staff, f"/customers/{visitor.account}"),
        "a customer's timeline": (staff, f"/timeline?customer={visitor.account}"),
        "a customer's month": (staff, f"/customers/{visitor.account}/why?month={last}"),
        "a new subscription": (staff, "/customers/subscriptions/new"),
        "a subscription's change": (staff, f"/customers/subscriptions/{visitor.subscription}/change"),
        "next invoices": (staff, "/invoices/next"),
        "Credits": (staff, "/credits"),
        "Targets": (staff, "/targets"),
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
    pages = {name: page for name, page in pages.items() if name.startswith(only)}

    services.report.refresh(clock(), 3_600)
    services.budgets.update(clock())
    at_rest = {name: _time_page(*page, clock) for name, page in pages.items()}
    begun = time.process_time()
    assert staff.get("/reports/csv?by=customer").text.count("\n") > 0.9 * len(services.started)
    csv_s = round(time.process_time() - begun, 1)
    services.go_down(services.targets[_VISITOR::_DOWN_ONE_IN] or services.targets, _OUTAGE_MINUTES)
    services.budgets.update(clock())
    console.sign_in(staff)  # hours have passed
    in_outage = {name: _time_page(*page, clock) for name, page in pages.items()}
    return {"at_rest_ms": at_rest, "in_outage_ms": in_outage, "csv_s": csv_s}


def _time_page(browser: TestClient, path: str, clock: SetClock) -> int:
    """Returns the median processor time (ms) that all threads together need to answer a request."""
    times = []
    for _ in range(_ROUNDS):
        clock.now += SECOND  # the status service keeps its list of targets for so long
        with capture_logs() as logged:
            begun = time.process_time()
            response = browser.get(path)
            times.append(time.process_time() - begun)
        assert response.status_code == 200, f"{path}: {response.text}"
        assert not [one for one in logged if one["event"] == "console.part_missing"], logged
    return round(1_000 * median(times))


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != PART:
        return []
    worst, tenth = _find_worst(line), _find_worst(line["tenth"])
    growth = max(worst[page] / ms for page, ms in tenth.items())
    portal_ms = max(ms for page, ms in worst.items() if page.startswith("portal"))
    list_ms = max(ms for page, ms in worst.items() if page.startswith("Customers"))
    other_ms = max(ms for page, ms in worst.items() if not page.startswith(("portal", "Customers")))
    measured = (
        f"the list of customers takes up to {list_ms} ms (at most {growth:.1f} times as long as with "
        f"{line['tenth']['customers']:,} customers), the console's other pages up to {other_ms} ms, "
        f"the portal's pages up to {portal_ms} ms, and the report as CSV {line['csv_s']} s"
    )
    return [Row(f"{line['customers']:,} customers with {line['servers']}", measured)]


def _find_worst(line: dict[str, Any]) -> dict[str, int]:
    """Returns each page's time (ms) at rest or in the outage, whichever is longer."""
    return {page: max(ms, line["in_outage_ms"][page]) for page, ms in line["at_rest_ms"].items()}


if __name__ == "__main__":
    print(*measure(*map(int, sys.argv[1:])), sep="\n")
