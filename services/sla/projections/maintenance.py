"""Maintenance that does not count as downtime, where the terms exclude it and it was announced in time."""

from __future__ import annotations

from collections.abc import Callable
from datetime import date

from services.sla.projections.sorted_dict import items_since
from services.sla.projections.spans import merge_overlaps
from services.sla.projections.terms import TermsVersion
from services.sla.projections.timeline import Timeline, maintenance_ends
from shared import calendar
from shared.time import HOUR

ExcludedSpans = list[tuple[int, int]]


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
        while begins < ends:
            month = calendar.month_of(calendar.local_date(begins, zone))
            until = min(ends, calendar.day_start(calendar.next_month(month), zone))
            rule = terms_of(month).terms.uptime.maintenance
            if rule.excluded and notice_ms >= rule.notice_hours * HOUR:
                excluded.append((begins, until))
            begins = until
    return merge_overlaps(excluded)
