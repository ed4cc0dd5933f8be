"""Maintenance that does not count as downtime, where the terms exclude it and it was announced in time,
up to their limit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from datetime import date, timedelta

from garant.terms import Maintenance
from garant.time import HOUR
from services.sla.projections.measures.sorted_dict import items_since
from services.sla.projections.measures.spans import by_date, by_month, merge_overlaps
from services.sla.projections.measures.timeline import Timeline, maintenance_ends
from shared import calendar
from shared.terms.rules import excludes_maintenance
from shared.terms.versions import TermsVersion

ExcludedSpans = list[tuple[int, int]]

_NOT_EXCLUDED = Maintenance(excluded=False, notice_hours=0)


def announced_time(timeline: Timeline, start: int, end: int) -> ExcludedSpans:
    """Returns all that any terms could exclude of a target's time within [start, end) (ms)."""
    announced = items_since(timeline.maintenance, start, maintenance_ends)
    spans = ((max(each.starts_at, start), min(each.ends_at, end)) for _, each in announced)
    return merge_overlaps(span for span in spans if span[0] < span[1])


def excluded_time(
    timeline: Timeline, start: int, end: int, zone: str, terms_of: Callable[[date], TermsVersion]
) -> ExcludedSpans:
    """Returns the excluded maintenance of a target within [start, end) (ms): ascending, without overlaps.

    `terms_of(month)` are the terms that apply to a calendar month: whether they exclude maintenance, and how
    long before its start it had to be announced.
    """
    excluded: ExcludedSpans = []
    for _, maintenance in items_since(timeline.maintenance, start, maintenance_ends):
        begins, ends = maintenance.starts_at, maintenance.ends_at
        if maintenance.cancelled_at is not None:
            ends = min(ends, maintenance.cancelled_at)
        begins, ends = max(begins, start), min(ends, end)
        notice_ms = maintenance.starts_at - maintenance.announced_at
        for month, since, until in by_month(begins, ends, zone):
            rule = maintenance_rule(terms_of(month))
            if excludes_maintenance(rule, notice_ms):
                excluded.append((since, until))
    return merge_overlaps(excluded)


def maintenance_rule(version: TermsVersion) -> Maintenance:
    """What the terms say of maintenance. Without a promise of uptime, they exclude none."""
    uptime = version.terms.uptime
    return _NOT_EXCLUDED if uptime is None else uptime.maintenance


class MaintenanceBudget:
    """How much downtime of one subscription was excluded in each calendar week, month, quarter and year."""

    def __init__(self, zone: str, terms_of: Callable[[date], TermsVersion]) -> None:
        self._zone = zone
        self._terms_of = terms_of
        self._used_ms: Counter[tuple[str, date]] = Counter()

    def use(self, start: int, end: int) -> list[tuple[int, int, int]]:
        """Excludes as much of the downtime in maintenance from `start` to `end` (ms) as the limit allows.
        It has to be called in order of time, from the beginning of a year on.

        Returns for each date when its part begins, until when that is excluded, and when it ends.
        """
        parts = []
        for day, since, until in by_date(start, end, self._zone):
            month = calendar.month_of(day)
            firsts = {"month": month, "quarter": calendar.quarter_of(month), "year": month.replace(month=1)}
            firsts["week"] = day - timedelta(days=day.weekday())
            excluded_ms = until - since
            if (limit := maintenance_rule(self._terms_of(month)).limit) is not None:
                left_ms = limit.hours * HOUR - self._used_ms[limit.per, firsts[limit.per]]
                excluded_ms = min(excluded_ms, max(left_ms, 0))
            self._used_ms.update(dict.fromkeys(firsts.items(), excluded_ms))
            parts.append((since, since + excluded_ms, until))
        return parts
