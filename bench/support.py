"""Measures the SLA projection with 100,000 open tickets: how many events it applies in a second.

There is no broker: the projection gets journal entries as bytes and returns emitted events as bytes, with
digests, as in the service.
"""

from __future__ import annotations

import gc
import random
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from datetime import date
from multiprocessing import get_context
from typing import Any

from bench.row import Row
from garant import events
from garant.events import Severity
from garant.events.codec import encode, encode_entry
from garant.money import Amount
from garant.time import Instant, parse_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection

_MONDAY = parse_instant("2026-11-23T07:00:00.000Z")
_ACCOUNTS = 1_000
_SEVERITIES: tuple[Severity, ...] = ("serious", "moderate", "limited")


def measure(tickets: int, event_count: int) -> dict[str, Any]:
    """Opens so many `tickets`, then applies `event_count` events about them."""
    many, opening = _apply_events(tickets, event_count)
    with ProcessPoolExecutor(2, mp_context=get_context("spawn")) as pool:
        both = [one for one, _ in pool.map(_apply_events, [tickets] * 2, [event_count] * 2)]
    return {
        "part": "support",
        "open_tickets": tickets,
        "opened_per_second": opening,
        "events_per_second": many["per_second"],
        "two_processes_per_second": sum(one["per_second"] for one in both),
        "emitted_per_event": many["emitted_per_event"],
    }


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "support":
        return []
    one, two = line["events_per_second"], line["two_processes_per_second"]
    what = f"Ticket events applied with {line['open_tickets']:,} open tickets"
    return [Row(what, f"{one:,} a second in one process, {two:,} in two")]


def _apply_events(tickets: int, event_count: int) -> tuple[dict[str, Any], int]:
    projection, offset = SlaProjection(History()), 0
    for number in range(_ACCOUNTS):
        projection.apply(offset, _entry(_started(number), _MONDAY))
        offset += 1
    opened = [_entry(_opened(number), _MONDAY + number) for number in range(tickets)]
    began = time.perf_counter()
    for data in opened:
        projection.apply(offset, data)
        offset += 1
    opening = round(tickets / (time.perf_counter() - began))
    lines, emitted = list(_ticket_events(tickets, event_count)), 0
    gc.collect()
    began = time.perf_counter()
    for data in lines:
        emitted += len(projection.apply(offset, data))
        offset += 1
    took = time.perf_counter() - began
    return {
        "per_second": round(event_count / took),
        "emitted_per_event": round(emitted / event_count, 2),
    }, opening


def _ticket_events(tickets: int, event_count: int) -> Iterator[bytes]:
    """Yields responses, classifications, work and closings of tickets, in random order."""
    rng = random.Random(1)
    for number in range(event_count):
        which, at = rng.randrange(tickets), Instant(_MONDAY + tickets + number)
        account, ticket = f"A-{which % _ACCOUNTS}", f"T-{which}"
        match number % 5:
            case 0:
                event: events.Event = events.FirstResponseSent(account, ticket, at)
            case 1:
                event = events.TicketClassified(account, ticket, rng.choice(("account", "bug")), at)
            case 2:
                event = events.TicketClosed(account, ticket, at)
            case _:
                event = events.WorkLogged(account, ticket, f"E-{number}", rng.randrange(1, 60), at)
        yield _entry(event, at + 250)


def _started(number: int) -> events.SubscriptionStarted:
    first = date(2026, 11, 1)
    return events.SubscriptionStarted(
        f"A-{number}", f"S-{number}", "cloud", (), Amount(500_000), "CHF", "year", first, "fr"
    )


def _opened(number: int) -> events.TicketOpened:
    which, at = number % _ACCOUNTS, Instant(_MONDAY + number)
    severity = _SEVERITIES[number % 3]
    return events.TicketOpened(f"A-{which}", f"S-{which}", f"T-{number}", severity, "account", at)


def _entry(event: events.Event, at: int) -> bytes:
    return encode_entry(at, encode(event))


if __name__ == "__main__":
    print(measure(100_000, 100_000))
