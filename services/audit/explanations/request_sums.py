"""Sums each target's total and failed requests, to explain an uptime that is based on request counts."""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction

from garant.client.status.explanations import RequestSum
from services.sla.projections.measures.availability import SubscriptionView, target_periods
from services.sla.projections.measures.failed_requests import counts_between
from services.sla.projections.measures.timeline import Count


def sum_requests(view: SubscriptionView, start: int, end: int) -> Iterator[RequestSum]:
    """Yields the totals of each target whose request counts determined uptime within [start, end) (ms)."""
    by_target: dict[str, list[tuple[int, Count]]] = {}
    for since, until, targets in target_periods(view, start, end):
        for target in targets:
            for one in counts_between(view.timeline(target), since, until, view.zone, view.terms_of):
                by_target.setdefault(target, []).append((one.ends_at - one.starts_at, one))
    for target, parts in by_target.items():
        yield RequestSum(
            target,
            sum(ms for ms, _ in parts),
            round(sum(Fraction(one.total * ms, one.whole_ms or ms) for ms, one in parts)),
            round(sum(Fraction(one.failed * ms, one.whole_ms or ms) for ms, one in parts)),
            sum(round(Fraction(one.failed * ms, one.total)) for ms, one in parts),
        )
