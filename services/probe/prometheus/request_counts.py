"""Reads from a Prometheus how many requests each target had in each interval, and how many of them failed."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping

from msgspec import Struct

from garant.events import RequestsCounted
from garant.time import Instant
from services.probe.configuration.prometheus import RequestQueries
from services.probe.prometheus.client import PrometheusServer, run_query

_MAX_COUNT = 2**53
_MAX_EXTRAPOLATION = 2
"""The factor by which `failed` may exceed `total` before the queries count as wrong. A small excess is
normal, because `increase` estimates each series separately."""

Sums = Mapping[str, Mapping[int, float]]
"""A query's values by target, and by the end of their interval (ms)."""


class Counts(Struct):
    """Request counts read from Prometheus. `events` are the intervals with failures. `read_until` has the end
    of each target's last usable interval (ms). `problems` maps each message about omitted or adjusted data to
    the start of the first interval affected."""

    events: list[RequestsCounted] = []
    read_until: dict[str, int] = {}
    problems: dict[str, int] = {}


async def fetch_sums(
    server: PrometheusServer, queries: RequestQueries, ends: range, timeout_s: float
) -> tuple[Sums, Sums]:
    """Returns the total and the failed requests of the intervals with these `ends`. Raises QueryFailed."""

    async def fetch(query: str) -> Sums:
        sums = defaultdict[str, dict[int, float]](dict)
        for series in await run_query(server, query, ends, timeout_s):
            own = sums[series.labels.get(queries.label, "")]
            own.update({end: own.get(end, 0) + value for end, value in series.points.items()})
        return sums

    return await fetch(queries.total), await fetch(queries.failed)


def read_counts(
    totals: Sums, failures: Sums, ends: range, targets: Container[str], expected: Iterable[str] = ()
) -> Counts:
    """Turns the sums of `targets` into counts. A target without any series is a problem only if it is
    `expected`, since not every target serves requests."""
    counts, start = Counts(), ends[0] - ends.step
    if not totals:
        counts.problems["`total` has no series; check the query and the scrapes"] = start
    elif not failures:
        counts.problems["`failed` has no series; check the query, and start its counters at 0"] = start
    for target in sorted({*totals, *failures, *(one for one in expected if one in targets)}):
        if target not in targets:
            what = f"there is no target {target[:100]!r}" if target else "a series lacks the label"
            counts.problems[f"{what}, so it is left out; check `label` and the queries"] = start
            continue
        for end in ends:
            total, failed = totals.get(target, {}).get(end), failures.get(target, {}).get(end, 0)
            if problem := _add_interval(counts, target, end - ends.step, end, total, failed):
                counts.problems.setdefault(f"{target}: {problem}", end - ends.step)
    return counts


def _add_interval(
    counts: Counts, target: str, start: int, end: int, total: float | None, failed: float
) -> str | None:
    """Adds the interval to `counts` if it is usable. Returns a description of its problem, or None."""
    if total is None:
        return "`total` has no value, so the probes decide; check the scrapes"
    if not (0 <= total < _MAX_COUNT and 0 <= failed < _MAX_COUNT):
        return "a value is NaN, negative or too large, so the probes decide; check the queries"
    if failed > total * _MAX_EXTRAPOLATION:
        return "`failed` is far above `total`, so the probes decide; check the queries"
    counts.read_until[target] = end
    total, failed = int(total + 0.5), int(failed + 0.5)
    if failed:
        counts.events.append(
            RequestsCounted(target, Instant(start), Instant(end), max(total, failed), failed)
        )
    return "`failed` is above `total`, so all requests count as failed" if failed > total else None
