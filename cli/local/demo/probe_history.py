"""The probe results of the demonstration's history: 90 days of four servers, and their outages."""

from __future__ import annotations

import random
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import timedelta

from msgspec import Struct

from cli.local.ports import HOST
from garant.events import Check, CheckOutcome, Event, ProbeResults, TargetConfigured, TargetDeclared
from garant.terms import BUILT_IN, BUILT_IN_UPTIME
from garant.time import DAY, HOUR, MINUTE, Instant
from shared.calendar import add_months, day_start, local_date, month_of, next_month
from shared.clock import Clock, wall_clock
from shared.terms.rules import allowed_downtime

HISTORY_DAYS = 90
LOCATIONS = ("zurich", "geneva", "lugano")
_RTT_US = {"zurich": 2_100, "geneva": 5_400, "lugano": 7_800}
_NEAR_MISS_LEAVES_MS = 13 * MINUTE
_LONE_FAILURES = 0.002
"""The probability that a made-up probe fails by chance at one location. The other two locations outvote
it."""


class Server(Struct, frozen=True):
    """A made-up server of the demo. `page_group` is its group on the status page, or None if not shown."""

    target: str
    name: str
    page_group: str | None = None


class Outage(Struct, frozen=True):
    """A made-up outage, in which the target refuses connections from `starts_at` to `ends_at` (ms)."""

    starts_at: int
    ends_at: int


class NearMiss(Struct, frozen=True):
    """An outage this month that uses up most of the error budget. The probes saw only `probed`, and a manual
    correction moves its start back to `starts_at` (ms)."""

    target: str
    probed: Outage
    starts_at: int


SERVERS = (
    Server("cloud-zurich", "Cloud Zürich", "demo"),
    Server("cloud-geneva", "Cloud Genève", "demo"),
    Server("walser-dispo", "Spedition Walser, Disposition"),
    Server("alpine-cloud", "Alpine Analytics, dedicated cloud"),
)


def plan_outages(now_ms: int) -> dict[str, Outage]:
    """Returns the demo's two outages by target. Both are in past months: one makes its month miss the
    promised uptime, and the other lasts longer than a day."""
    month = month_of(local_date(now_ms, BUILT_IN.zone))

    def start(months_ago: int, day: int, hour: int) -> int:
        date = add_months(month, -months_ago) + timedelta(days=day - 1)
        return day_start(date, BUILT_IN.zone) + hour * HOUR

    short, long = start(2, 12, 9), start(1, 17, 6)
    return {
        "cloud-geneva": Outage(short, short + 5 * HOUR),
        "walser-dispo": Outage(long, long + 31 * HOUR),
    }


def plan_near_miss(now_ms: int) -> NearMiss | None:
    """Returns an outage that happened yesterday and nearly uses up this month's error budget. Returns None on
    the first of a month. Today cannot be used: under the demo's terms, an outage today earns a credit."""
    today, zone = local_date(now_ms, BUILT_IN.zone), BUILT_IN.zone
    if today.day == 1:
        return None
    month_ms = day_start(next_month(month_of(today)), zone) - day_start(month_of(today), zone)
    allowed_ms = int(allowed_downtime(month_ms, BUILT_IN_UPTIME.target_percent))
    ends_at = day_start(today, zone) - 8 * HOUR
    down_ms = (allowed_ms - _NEAR_MISS_LEAVES_MS) // MINUTE * MINUTE
    return NearMiss("cloud-zurich", Outage(ends_at - 3 * HOUR, ends_at), ends_at - down_ms)


def configure_servers(port: int) -> list[TargetConfigured]:
    """Returns events that configure the demo's servers as targets. All point to `port` on this machine."""
    return [
        TargetConfigured(
            target=server.target,
            name=server.name,
            host=HOST,
            interval_s=MINUTE // 1_000,
            checks=_checks(port),
            locations=LOCATIONS,
            confirm_down=2,
            confirm_up=2,
            author="olga",
            page_group=server.page_group,
        )
        for server in SERVERS
    ]


def make_results(
    now_ms: int, port: int, outages: Mapping[str, Outage], clock: Clock = wall_clock
) -> Iterator[Event]:
    """Yields the probe events of the demo's history. The current hour has a probe every minute. The last day
    and the time around each outage have one every hour. All other days have just one, because every service
    must process each result."""
    chance, hour = random.Random(HISTORY_DAYS), now_ms // HOUR * HOUR
    hourly = [*outages.values(), Outage(hour, hour)]
    slot, declared = hour - HISTORY_DAYS * DAY, 0
    while slot <= clock():
        is_near = any(one.starts_at - DAY - HOUR < slot < one.ends_at + 2 * HOUR for one in hourly)
        interval = MINUTE if slot >= hour else HOUR if is_near else DAY
        if interval != declared:
            yield from _declare(port, declared := interval, slot)
        yield from _probe(Instant(slot), port, outages, chance)
        slot += interval


def make_current_results(now_ms: int, port: int, targets: Collection[str]) -> Iterator[ProbeResults]:
    """Yields probe results for the current minute that report the `targets` as up."""
    for location in LOCATIONS:
        results = [one for name in targets for one in _outcomes(name, location, port, None, random.Random())]
        yield ProbeResults(location, Instant(now_ms // MINUTE * MINUTE), tuple(results))


def _checks(port: int) -> tuple[Check, ...]:
    return Check(f"tcp:{port}", True), Check(f"http:{port}/", True)


def _declare(port: int, interval_ms: int, at: int) -> Iterator[TargetDeclared]:
    for server in SERVERS:
        interval_s = interval_ms // 1_000
        yield TargetDeclared(
            server.target, server.name, interval_s, _checks(port), LOCATIONS, 2, 2, Instant(at)
        )


def _probe(
    slot: Instant, port: int, outages: Mapping[str, Outage], chance: random.Random
) -> Iterator[ProbeResults]:
    down = [name for name, outage in outages.items() if outage.starts_at <= slot < outage.ends_at]
    for location in LOCATIONS:
        results: list[CheckOutcome] = []
        for server in SERVERS:
            error = "refused" if server.target in down else None
            if chance.random() < _LONE_FAILURES:
                error = "timeout"
            results += _outcomes(server.target, location, port, error, chance)
        yield ProbeResults(location, slot, tuple(results))


def _outcomes(
    target: str, location: str, port: int, error: str | None, chance: random.Random
) -> Sequence[CheckOutcome]:
    if error is not None:
        return [CheckOutcome(target, one.check, "down", None, error) for one in _checks(port)]
    rtt_us = _RTT_US[location] * chance.lognormvariate(0, 0.15)
    return [
        CheckOutcome(target, one.check, "up", round(rtt_us * factor), None)
        for one, factor in zip(_checks(port), (1, 4.5), strict=True)
    ]
