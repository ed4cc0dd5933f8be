"""Extends targets' timelines to the present. A target is reported only when its state changes and once an
hour, so the journal's timelines end up to an hour ago."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import get_args

from msgspec.structs import replace

from garant.choices import TERM_MONTHS, PeriodLength
from garant.events import DowntimeCorrected
from garant.time import DAY, MINUTE, Instant
from services.sla.projections.measures.timeline import (
    NEVER,
    Timeline,
    add_correction,
    observation_reaches_back_to,
)

REPORT_OVERDUE_MS = 90 * MINUTE
"""After this long without a report, a target is no longer being probed. Reports come at least hourly."""
_LONGER_THAN_ANY_PERIOD_MS = (max(TERM_MONTHS[length] for length in get_args(PeriodLength)) + 1) * 31 * DAY
"""How far a forecast reaches: the longest uptime period, plus a month for an outage that outlasts it."""


def lasting_until(timeline: Timeline, now: int) -> Timeline:
    """Returns a copy of `timeline` whose last state lasts until `now` (ms), unless reports are overdue."""
    is_probed = timeline.observed_until > now - REPORT_OVERDUE_MS
    return replace(timeline, through=max(timeline.through, now) if is_probed else timeline.through)


def staying_up(timeline: Timeline, now: int, outages: Iterable[tuple[int, int]] = ()) -> Timeline:
    """Returns a copy of `timeline` whose last state lasts until `now`, and which is up from then on, except
    in the `outages`."""
    future = replace(lasting_until(timeline, now), corrections=list(timeline.corrections))
    until = Instant(now + _LONGER_THAN_ANY_PERIOD_MS)
    up = DowntimeCorrected("", Instant(now), until, "up", "", "", Instant(NEVER))
    for one in (up, *(replace(up, starts_at=start, ends_at=end, state="down") for start, end in outages)):
        add_correction(future, one)
    return future


def measurement_overdue_at(timeline: Timeline) -> int:
    """Returns when the target will count as unmeasured (ms) unless it is reported up or down again.
    Corrections do not affect this time, because they say nothing about the future."""
    is_in_gap = timeline.states[-1:] == ["unmeasured"]
    return (
        observation_reaches_back_to(timeline) if is_in_gap else timeline.observed_until
    ) + REPORT_OVERDUE_MS


def forecast_timeline(timeline: Timeline, now: int, outages: Iterable[tuple[int, int]] = ()) -> Timeline:
    """Forecasts the timeline, assuming that there are no more outages than `outages`. A target that is being
    measured is otherwise up from `now` on, and any other target stays unmeasured."""
    is_measured = measurement_overdue_at(timeline) > now
    return staying_up(timeline, now, outages) if is_measured else lasting_until(timeline, now)


class PresentTimelines(Mapping[str, Timeline]):
    """A view of `timelines` that extends each target's last state to `now`, unless reports are overdue."""

    def __init__(self, timelines: Mapping[str, Timeline], now: int) -> None:
        self._timelines, self._now = timelines, now

    def __getitem__(self, target: str) -> Timeline:
        return lasting_until(self._timelines[target], self._now)

    def __iter__(self) -> Iterator[str]:
        return iter(self._timelines)

    def __len__(self) -> int:
        return len(self._timelines)
