"""How long the pages with customers' figures take: `python -m bench.figures [CUSTOMERS]`.

The history is the year of `shared_server.py`, with three tickets of each customer. The status service's
routes and the console answer in this process; billing is away, so customers have no names.
"""

from __future__ import annotations

import sys
import tempfile
import time
from collections.abc import Iterator
from heapq import merge
from operator import itemgetter
from pathlib import Path
from statistics import median
from typing import Any

from fastapi.testclient import TestClient

from bench.row import Row
from bench.shared_server import history
from services.sla.figures.replica import JournalReplica
from services.sla.figures.report_store import ReportStore
from services.status.figures.report_api import report_routes
from shared import events, logs
from shared.codec import encode, encode_entry
from shared.time import DAY, HOUR, MINUTE, Instant, format_instant, parse_instant
from tests.console.console import new_console, sign_in
from tests.databases import SetClock
from tests.status.served_routes import serve_status

_FIRST_TICKET = parse_instant("2026-02-01T00:00:00.000Z")
_TICKETS_EACH = 3
_SEVERITIES: tuple[events.Severity, ...] = ("down", "serious", "moderate", "limited")
_ROUNDS = 21
_GOAL_MS = 100


def fill_replica(replica: JournalReplica, customers: int) -> SetClock:
    """Applies the year, whose accounts are a0, a1 and so on. Returns a clock at its end."""
    for offset, (at, event) in enumerate(merge(history(customers), _tickets(customers), key=itemgetter(0))):
        replica.apply(0, offset, encode_entry(at, encode(event), None))
    replica.problem = None
    return SetClock(format_instant(at))


def _tickets(customers: int) -> Iterator[tuple[int, events.Event]]:
    count = _TICKETS_EACH * customers
    for number in range(count):
        at, whose = _FIRST_TICKET + 330 * DAY * number // count, number % customers
        account, ticket, severity = f"a{whose}", f"t{number}", _SEVERITIES[number % 7 % 4]
        waited = 30 * HOUR if number % 11 == 0 else 10 * MINUTE
        yield at, events.TicketOpened(account, f"s{whose}", ticket, severity, "account", Instant(at - waited))
        yield at, events.FirstResponseSent(account, ticket, Instant(at))
        yield at, events.WorkLogged(account, ticket, "1", 15 + number % 60, Instant(at))


def time_page(browser: TestClient, path: str) -> float:
    """The median processor time (ms) of all threads that answer."""
    times = []
    for _ in range(_ROUNDS):
        begun = time.process_time()
        response = browser.get(path)
        times.append(1_000 * (time.process_time() - begun))
        assert response.status_code == 200, response.text
    return round(median(times), 1)


def measure_report(customers: int = 10_000) -> dict[str, Any]:
    logs.configure(level=40)
    replica = JournalReplica()
    store = ReportStore(replica)
    clock = fill_replica(replica, customers)
    begun = time.process_time()
    store.refresh(clock(), 3_600)
    prepare_s = time.process_time() - begun
    pages = {
        "twelve months": "/reports",
        "another period": "/reports?from=2026-03&to=2026-08",
        "a later page": f"/reports?offset={customers // 2}",
        "a search": "/reports?q=a1",
        "one customer": "/reports?account=a1",
    }
    with (
        tempfile.TemporaryDirectory(prefix="garant-bench-") as folder,
        serve_status(report_routes(store, clock)),
    ):
        browser = new_console(Path(folder), clock)
        sign_in(browser)
        times = {name: time_page(browser, path) for name, path in pages.items()}
        begun = time.process_time()
        assert browser.get("/reports/csv?by=customer").text.count("\n") == customers + 1
        csv_s = time.process_time() - begun
    seconds = {"prepare_s": round(prepare_s, 1), "csv_s": round(csv_s, 1)}
    return {"part": "report", "customers": customers, "ms": times, **seconds}


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of this module."""
    if line["part"] != "report":
        return []
    ms, slowest = max((ms, page) for page, ms in line["ms"].items())
    what = f"The slowest page of Reports with {line['customers']:,} customers and a year of history, median"
    return [
        Row(what, f"< {_GOAL_MS} ms", f"{ms} ms ({slowest})", ms < _GOAL_MS),
        Row("Its CSV with a row for each customer", "", f"{line['csv_s']} s", None),
        Row(
            "Preparing it in the background, after a start or a month's close",
            "",
            f"{line['prepare_s']} s",
            None,
        ),
    ]


if __name__ == "__main__":
    print(measure_report(*map(int, sys.argv[1:])))
