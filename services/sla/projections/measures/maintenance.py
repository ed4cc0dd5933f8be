"""Determines which maintenance is excluded from downtime.

Maintenance is excluded if the terms allow that and it was announced in time, up to the limit in the terms.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from datetime import date, timedelta

from garant.terms import Maintenance
from garant.time import HOUR
from services.sla.projections.measures.sorted_dict import items_since
from services.sla.projections.measures.spans import by_date, by_month, clip_states, merge_overlaps
from services.sla.projections.measures.timeline import Timeline, maintenance_ends
from shared import calendar
from shared.terms.rules import excludes_maintenance
from shared.terms.versions import TermsVersion

ExcludedSpans = list[tuple[int, int]]

_NOT_EXCLUDED = Maintenance(excluded=False, notice_hours=0)


def announced_time(timeline: Timeline, start: int, end: int) -> ExcludedSpans:
    """Returns all announced maintenance of a target within [start, end) (ms), even if it was cancelled or the
    terms do not exclude it."""
    announced = items_since(timeline.maintenance, start, maintenance_ends)
    parts = [part for _, each in announced for part in (*each.elapsed, (each.starts_at, each.ends_at, 0))]
    return merge_overlaps(part[:2] for part in clip_states(parts, start, end) if part[0] < part[1])


def excluded_time(
    timeline: Timeline, start: int, end: int, zone: str, terms_of: Callable[[date], TermsVersion]
) -> ExcludedSpans:
    """Returns the excluded maintenance of a target within [start, end) (ms): ascending, without overlaps.

    `terms_of(month)` returns the terms for a calendar month. Those terms decide whether maintenance is
    excluded, and how much notice it needs.
    """
    excluded: ExcludedSpans = []
    for _, maintenance in items_since(timeline.maintenance, start, maintenance_ends):
        for begins, ends, notice_ms in clip_states(maintenance.notices, start, end):
            for month, since, until in by_month(begins, ends, zone):
                if excludes_maintenance(maintenance_rule(terms_of(month)), notice_ms):
                    excluded.append((since, until))
    return merge_overlaps(excluded)


def maintenance_rule(version: TermsVersion) -> Maintenance:
    """Returns the terms' rule for maintenance. Terms without an uptime promise exclude no maintenance."""
    uptime = version.terms.uptime
    return _NOT_EXCLUDED if uptime is None else uptime.maintenance


class MaintenanceBudget:
    """How much downtime of one subscription was excluded in each calendar week, month, quarter and year."""

    def __init__(self, zone: str, terms_of: Callable[[date], TermsVersion]) -> None:
        self._zone = zone
        self._terms_of = terms_of
        self._used_ms: Counter[tuple[str, date]] = Counter()

    def use(self, start: int, end: int) -> list[tuple[int, int, int]]:
        """Deducts downtime during maintenance, [start, end) in ms, from the hours that the terms allow.

        Returns one tuple (start, excluded_until, end) for each local date. The time after `excluded_until`
        exceeds the allowed hours, and counts as ordinary downtime. Calls must be made in order of time,
        starting at the beginning of a year.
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
