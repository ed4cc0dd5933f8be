"""Standing maintenance windows: weekly hours that are excluded for every target, without an announcement."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import date
from functools import lru_cache

from garant.terms import Week
from services.sla.projections.measures.maintenance import ExcludedSpans, maintenance_rule
from services.sla.projections.measures.spans import by_month
from services.sla.projections.measures.support_hours import WeeklyHours
from shared.terms.versions import TermsVersion

_hours = lru_cache(maxsize=128)(WeeklyHours)


def standing_time(start: int, end: int, zone: str, terms_of: Callable[[date], TermsVersion]) -> ExcludedSpans:
    """Returns the standing maintenance windows within [start, end) (ms).

    Each month uses the windows of its own terms. Adjacent spans are not merged.
    """
    return [
        span
        for month, since, until in by_month(start, end, zone)
        if (week := maintenance_rule(terms_of(month)).windows) is not None
        for span in _hours(zone, week).spans(since, until)
    ]


def time_in_windows(weeks: Iterable[Week], start: int, end: int, zone: str) -> ExcludedSpans:
    """The time within [start, end) (ms) that lies in any of these windows. Spans may overlap."""
    return [span for week in weeks for span in _hours(zone, week).spans(start, end)]
