"""Measures uptime by requests: if 10 % of an interval's requests failed, 10 % of the interval is downtime.

This downtime becomes a FAILING span at the start of the interval, and the rest of the interval is up. If the
interval is split, each piece begins with its own FAILING span. Other code treats a FAILING span like any
downtime, except that it is never part of an outage.

When several targets of a subscription fail at once, their FAILING spans start at the same instant. The
subscription's downtime is therefore that of the worst target, not the sum.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from datetime import date
from fractions import Fraction
from itertools import pairwise
from operator import attrgetter

from msgspec.structs import replace

from garant.events import RequestsCounted
from garant.money import round_half_up
from services.sla.projections.measures.maintenance import ExcludedSpans
from services.sla.projections.measures.spans import by_date, join_equal
from services.sla.projections.measures.timeline import NEVER, Count, Timeline, TimelineSpan, TimelineState
from shared import calendar
from shared.terms.versions import TermsVersion

_starts_at, _ends_at = attrgetter("starts_at"), attrgetter("ends_at")


def check_count(event: RequestsCounted) -> str | None:
    if event.until < event.since:
        return "a count of requests cannot end before it starts"
    return (
        f"{event.failed} of {event.total} requests cannot have failed" if event.failed > event.total else None
    )


def add_count(timeline: Timeline, event: RequestsCounted) -> int:
    """Stores a request count in the timeline, replacing earlier counts for the same time.

    Returns the start of the counted interval (ms), or NEVER if the interval is empty.
    """
    start, end = int(event.since), int(event.until)
    if start == end:
        return NEVER
    _replace(
        timeline.counts,
        start,
        end,
        [Count(start, end, event.total, event.failed, end - start)] if event.total else [],
    )
    return start


def _overlapping(counts: list[Count], start: int, end: int) -> slice:
    return slice(bisect_right(counts, start, key=_ends_at), bisect_left(counts, end, key=_starts_at))


def _replace(counts: list[Count], start: int, end: int, new: list[Count]) -> None:
    where = _overlapping(counts, start, end)
    before = [replace(one, ends_at=start) for one in counts[where] if one.starts_at < start]
    after = [replace(one, starts_at=end) for one in counts[where] if one.ends_at > end]
    counts[where] = [*before, *new, *after]


def counts_between(
    timeline: Timeline, start: int, end: int, zone: str, terms_of: Callable[[date], TermsVersion]
) -> list[Count]:
    """Returns the request counts that determine the uptime in [start, end), split at local midnight.

    A count is used only in months whose terms measure requests. An operator's correction overrides a count
    for the same time, but imported history does not.
    """
    counts = [
        replace(one, starts_at=since, ends_at=until)
        for one in timeline.counts[_overlapping(timeline.counts, start, end)]
        for day, since, until in by_date(max(one.starts_at, start), min(one.ends_at, end), zone)
        if (uptime := terms_of(calendar.month_of(day)).terms.uptime) and uptime.measure == "requests"
    ]
    for correction in timeline.corrections[bisect_right(timeline.corrections, start, key=_ends_at) :]:
        if not correction.imported:
            _replace(counts, correction.starts_at, correction.ends_at, [])
    return counts


def apply_counts(
    states: list[list[TimelineSpan]], counts: list[list[Count]], excluded: list[ExcludedSpans]
) -> list[list[TimelineSpan]]:
    """Replaces the probes' results with the request counts, wherever requests were counted. `states`,
    `counts` and the result have one list for each target.

    A counted interval is split wherever the state, count or excluded time of any target changes. Each piece
    becomes a FAILING span for the share of failed requests, followed by an UP span.
    """
    edges = {edge for spans in excluded for span in spans for edge in span}
    for spans, own in zip(states, counts, strict=True):
        edges.update(edge for one in own for edge in (one.starts_at, one.ends_at))
        edges.update(edge for span in spans for edge in span[:2] if not own[_overlapping(own, edge, edge)])
    pieces = list(pairwise(sorted(edges)))
    return [
        join_equal(span for piece in pieces for span in _measure(spans, own, *piece))
        for spans, own in zip(states, counts, strict=True)
    ]


def _measure(spans: list[TimelineSpan], counts: list[Count], start: int, end: int) -> list[TimelineSpan]:
    if not (found := counts[_overlapping(counts, start, end)]):
        return [(start, end, spans[bisect_right(spans, (start, NEVER + 1)) - 1][2])]
    until = start + round_half_up(Fraction((end - start) * found[0].failed, found[0].total))
    return [(start, until, TimelineState.FAILING), (until, end, TimelineState.UP)]
