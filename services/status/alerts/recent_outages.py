"""Finds the outages that probes measured recently, on public and private targets. Imported downtime and
corrections are ignored."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from garant.events import Evidence
from services.audit.figures.measured_outages import MeasuredOutage, maintenance_spans
from services.audit.figures.present_timelines import REPORT_OVERDUE_MS
from services.sla.projections.measures.timeline import Timeline
from services.status.page.history.projection import ProjectionState
from services.status.page.history.target_history import TargetHistory
from services.status.page.history.target_name import name_of_target
from services.status.page.history.target_outages import (
    CoveringMaintenance,
    find_covering_maintenance,
    outages_since,
)
from services.status.page.history.ticket_events import STALE_MS
from services.status.page.subscribers.bookmarks import (
    Bookmarks,
    Reached,
    TargetAlerted,
    bookmark_of,
    first_start,
)
from shared.terms.versions import TermsVersions


class TargetOutages(Struct, frozen=True):
    """A copy of the target data that alerts need, for another thread. `outages` are oldest first. `failed`
    has the check results that explain the last outage. `maintenance` has (start, end) pairs in ms.
    `overrun` is the maintenance that the target keeps from being over."""

    target: str
    name: str
    outages: Sequence[MeasuredOutage]
    failed: Sequence[Evidence]
    maintenance: Sequence[tuple[int, int]]
    overrun: CoveringMaintenance | None = None


def find_recent_outages(
    state: ProjectionState, bookmarks: Bookmarks, now: int
) -> Iterator[TargetOutages | None]:
    """Yields the targets with an outage that may still cause an alert. Also yields None after examining a
    target that needs no alert, so that the caller can pause."""
    since = max(first_start(bookmarks), now - STALE_MS)
    changed = [
        (target, history)
        for target, history in state.targets.items()
        if (line := history.timeline).states and (line.changed_at[-1] > since or line.states[-1] != "up")
    ]
    for target, history in changed:
        line = history.timeline
        if _is_done(line, target, bookmarks) or _is_removed(state, target, line):
            yield None
        elif outages := _find_news(history, state.terms, since, now):
            failure = history.last_failure
            failed = failure.because if failure and failure.at >= outages[-1].starts_at else ()
            last, name = outages[-1], name_of_target(state, target) or target
            covering = None if last.ends_at else find_covering_maintenance(history, last, now)
            overrun = covering if covering and covering.overrunning else None
            yield TargetOutages(target, name, outages, failed, maintenance_spans(line), overrun)


def _is_removed(state: ProjectionState, target: str, line: Timeline) -> bool:
    # The removal itself makes the target unmeasured, from the next slot on.
    changed_at = line.changed_at[-2:][0] if line.states[-1] == "unmeasured" else line.changed_at[-1]
    return target not in state.configured and state.removed.get(target, 0) > changed_at


def _is_done(line: Timeline, target: str, bookmarks: Bookmarks) -> bool:
    if line.states[-1] != "up":
        return False
    alerted = bookmark_of(bookmarks, "target", target, TargetAlerted())
    counted = bookmark_of(bookmarks, "counted", target, Reached(0))
    return line.changed_at[-1] <= min(alerted.until, counted.at)


def _find_news(history: TargetHistory, terms: TermsVersions, since: int, now: int) -> list[MeasuredOutage]:
    """The outages that began or ended after `since`, and an ongoing outage that is still being reported."""
    line = history.timeline
    is_down_now = line.states[-1] == "down" and line.observed_until > now - REPORT_OVERDUE_MS
    return [
        one
        for one in outages_since(history, since, now, terms)
        if not one.is_abandoned and (one.ends_at is not None or one.starts_at > since or is_down_now)
    ]
