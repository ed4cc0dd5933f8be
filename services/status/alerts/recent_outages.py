"""Finds the outages that probes measured recently, on public and private targets. Imported downtime and
corrections are ignored."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence

from msgspec import Struct

from garant.events import Evidence
from garant.time import HOUR, MINUTE
from services.sla.figures.present_timelines import REPORT_OVERDUE_MS
from services.sla.projections.measures.timeline import Timeline, TimelineState, spans_between
from services.status.alert_state.checkpoints import (
    STALE_MS,
    Checkpoints,
    Reached,
    TargetAlerted,
    checkpoint_of,
    first_start,
)
from services.status.history.projection import ProjectionState
from services.status.targets.target_name import name_of_target
from shared.calendar import local_date
from shared.terms.versions import TermsVersions

_CLOCK_ERROR_MS = 5 * MINUTE
"""A state dated further in the future is ignored for now. An alert about it would move the target's
checkpoint into the future, and so hide all outages until then."""


class MeasuredOutage(Struct, frozen=True):
    """The time from when a target went down until it was up again (ms). Unmeasured time does not end an
    outage. Once the outage has ended, `unmeasured_ms` is the part that does not count as downtime."""

    starts_at: int
    ends_at: int | None
    unmeasured_ms: int = 0


class TargetOutages(Struct, frozen=True):
    """A copy of the target data that alerts need, for another thread. `outages` are oldest first. `failed`
    has the check results that explain the last outage. `maintenance` has (start, end) pairs in ms."""

    target: str
    name: str
    outages: Sequence[MeasuredOutage]
    failed: Sequence[Evidence]
    maintenance: Sequence[tuple[int, int]]


def find_recent_outages(
    state: ProjectionState, checkpoints: Checkpoints, now: int
) -> Iterator[TargetOutages | None]:
    """Yields the targets with an outage that may still cause an alert. Also yields None after examining a
    target that needs no alert, so that the caller can pause."""
    since = max(first_start(checkpoints), now - STALE_MS)
    changed = [
        (target, history)
        for target, history in state.targets.items()
        if (line := history.timeline).states and (line.changed_at[-1] > since or line.states[-1] != "up")
    ]
    for target, history in changed:
        line = history.timeline
        if _is_done(line, target, checkpoints) or _is_removed(state, target, line):
            yield None
        elif outages := _outages_since(line, state.terms, since, now):
            failure = history.last_failure
            failed = failure.because if failure and failure.at >= outages[-1].starts_at else ()
            windows = [
                (each.starts_at, min(each.ends_at, each.cancelled_at or each.ends_at))
                for each in line.maintenance.values()
            ]
            yield TargetOutages(target, name_of_target(state, target) or target, outages, failed, windows)


def _is_removed(state: ProjectionState, target: str, line: Timeline) -> bool:
    # The removal itself makes the target unmeasured, from the next slot on.
    changed_at = line.changed_at[-2:][0] if line.states[-1] == "unmeasured" else line.changed_at[-1]
    return target not in state.configured and state.removed.get(target, 0) > changed_at


def _is_done(line: Timeline, target: str, checkpoints: Checkpoints) -> bool:
    if line.states[-1] != "up":
        return False
    alerted = checkpoint_of(checkpoints, "target", target, TargetAlerted())
    counted = checkpoint_of(checkpoints, "counted", target, Reached(0))
    return line.changed_at[-1] <= min(alerted.until, counted.at)


def _outages_since(line: Timeline, terms: TermsVersions, since: int, now: int) -> list[MeasuredOutage]:
    """The outages that began or ended after `since`, and an ongoing outage that is still being reported."""
    first = max(bisect_right(line.changed_at, since) - 1, 0)
    while first and line.states[first] != "up":
        first -= 1
    outages: list[MeasuredOutage] = []
    starts_at: int | None = None
    for index in range(first, bisect_right(line.changed_at, now + _CLOCK_ERROR_MS)):
        if line.states[index] == "down" and starts_at is None:
            starts_at = line.changed_at[index]
        elif line.states[index] == "up" and starts_at is not None:
            ends_at = line.changed_at[index]
            outages.append(
                MeasuredOutage(starts_at, ends_at, _unmeasured_ms(line, terms, starts_at, ends_at))
            )
            starts_at = None
    is_down_now = line.states[-1] == "down" and line.observed_until > now - REPORT_OVERDUE_MS
    if starts_at is not None and (starts_at > since or is_down_now):
        outages.append(MeasuredOutage(starts_at, None))
    return outages


def _unmeasured_ms(line: Timeline, terms: TermsVersions, start: int, end: int) -> int:
    """The unmeasured time from `start` to `end`, except the gaps that the terms count as downtime."""
    spans = spans_between(line, start, end, lambda at: terms.bridge_hours(local_date(at, terms.zone)) * HOUR)
    return sum(ends - begins for begins, ends, state in spans if state is TimelineState.UNMEASURED)
