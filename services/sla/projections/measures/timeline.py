"""A target's timeline: its state at each instant, from reported changes, corrections and maintenance.

A reported state lasts until the next reported state, and nothing is known after the last report. A short
unmeasured gap between two stretches of downtime counts as down. Corrections override the reported states.
Times are in ms, and spans include their start and exclude their end.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from enum import IntEnum
from heapq import heappop, heappush
from itertools import pairwise
from operator import attrgetter, itemgetter

from msgspec import Struct

from garant.events import DowntimeCorrected, MaintenanceAnnounced, MaintenanceCancelled, State
from services.sla.projections.measures.sorted_dict import insert_sorted
from services.sla.projections.measures.spans import clip_states, join_equal, merge_overlaps

NEVER = 1 << 60
"""An instant after all others (ms)."""


class TimelineState(IntEnum):
    """What is known about a target at an instant."""

    UP = 0
    UNMEASURED = 1
    """A report said that the target was not measured at the instant."""
    NO_DATA = 2
    """The instant lies before the target's first report or after its last report."""
    NO_DATA_SINCE_DOWN = 3
    """The instant lies after the last report, and that report said "down". The outage has not ended."""
    DOWN = 4
    FAILING = 5
    """Downtime derived from request counts: if 1% of an interval's requests failed, 1% of it is FAILING."""
    EXCUSED_DOWN = 6
    EXCUSED_FAILING = 7
    """Downtime under an exclusion. `spans_between` returns what was measured, never an EXCUSED state."""


TimelineSpan = tuple[int, int, TimelineState]

_TIMELINE_STATE = {
    "up": TimelineState.UP,
    "down": TimelineState.DOWN,
    "unmeasured": TimelineState.UNMEASURED,
}


class TimelineCorrection(Struct, frozen=True, array_like=True, gc=False):
    """An operator's correction of a target's state, made at `at` (ms).

    `number` is its position among the target's corrections, in the order in which they were recorded.
    """

    at: int
    starts_at: int
    ends_at: int
    state: State
    number: int
    imported: bool = False


NoticeSpan = tuple[int, int, int]
"""The start and end of a part of a maintenance, and how long before that part it was announced (ms)."""


class PlannedMaintenance(Struct, array_like=True, gc=False):
    """A maintenance as it was last announced. If it was cancelled twice, `cancelled_at` is the earlier
    time."""

    starts_at: int
    ends_at: int
    announced_at: int
    cancelled_at: int | None = None
    announced: tuple[NoticeSpan, ...] = ()
    """All time that was ever announced under this id, in order, each part with its longest notice."""
    elapsed: tuple[NoticeSpan, ...] = ()
    """The time before `starts_at` that had passed under this maintenance when its start was moved."""
    keeps_notice: bool = False
    """Whether `announced` counts. If not, only the last announcement gives notice, as in release 0.6.0."""

    @property
    def in_force_until(self) -> int:
        """The end (ms), or the cancellation if that is earlier. A cancellation can lie before the start."""
        return self.ends_at if self.cancelled_at is None else min(self.ends_at, self.cancelled_at)

    @property
    def first_start(self) -> int:
        """The first instant (ms) that the maintenance concerns, even if it was postponed after it began."""
        return self.elapsed[0][0] if self.elapsed else self.starts_at

    @property
    def notices(self) -> list[NoticeSpan]:
        """When the target is under this maintenance, in order, each part with the notice that counts."""
        last = (self.starts_at, self.ends_at, self.starts_at - self.announced_at)
        parts = list(self.announced) if self.keeps_notice else [last]
        return [*self.elapsed, *clip_states(parts, self.starts_at, self.in_force_until)]

    @property
    def spans(self) -> list[tuple[int, int]]:
        """When the target is under this maintenance (ms), in order. A cancellation cuts that time short."""
        return merge_overlaps((start, end) for start, end, _ in self.notices)


class Exclusion(Struct, frozen=True, array_like=True, gc=False):
    """A decision, made at `at` (ms), that the target's downtime in an interval does not count."""

    starts_at: int
    ends_at: int
    cause: str
    author: str
    at: int
    subscriptions: tuple[str, ...] | None = None
    """The sorted ids of the subscriptions for which the downtime does not count; None means all."""
    withdrawn_at: int | None = None
    withdrawn_by: str | None = None

    def concerns(self, subscription: str) -> bool:
        """Whether the exclusion was made for the subscription, even if it has since been withdrawn."""
        only = self.subscriptions
        return only is None or only[bisect_right(only, subscription) - 1] == subscription

    def applies_to(self, subscription: str) -> bool:
        return self.withdrawn_at is None and self.concerns(subscription)


class Count(Struct, frozen=True, array_like=True, gc=False):
    """The number of total and failed requests in an interval.

    When an interval is split, each part keeps the `total` and `failed` of the whole interval.
    """

    starts_at: int
    ends_at: int
    total: int
    failed: int
    whole_ms: int = 0
    """The length (ms) of the interval for which `total` and `failed` were reported. If this count is only a
    part of that interval, a credit's explanation prorates the two numbers."""


class Timeline(Struct, array_like=True, gc=False):
    """Everything reported about one target."""

    changed_at: list[int] = []
    """When each state in `states` began, ascending."""
    states: list[State] = []
    through: int = -NEVER
    """The latest instant up to which the target was observed."""
    corrections: list[TimelineCorrection] = []
    """The target's corrections, in ascending order of `ends_at`."""
    maintenance: dict[str, PlannedMaintenance] = {}
    """The target's announced maintenance by id, in ascending order of `ends_at`."""
    corrected_since: int | None = None
    """The earliest `starts_at` of any correction (ms); None if there are no corrections."""
    counts: list[Count] = []
    """The target's request counts, in order of time and without overlaps."""
    exclusions: dict[str, Exclusion] = {}
    """The target's exclusions by id, including those that were withdrawn."""

    @property
    def observed_until(self) -> int:
        """The latest instant at which the state is known from reports, or `-NEVER` if there is no report."""
        return max(self.through, self.changed_at[-1]) if self.changed_at else -NEVER

    @property
    def known_since(self) -> int:
        """The first instant at which the state is known, from reports or corrections. Returns `NEVER` if the
        state was never known."""
        corrected = NEVER if self.corrected_since is None else self.corrected_since
        return min(self.changed_at[0], corrected) if self.changed_at else corrected

    @property
    def corrected_until(self) -> int:
        """The end of the last correction, or `-NEVER` if there is no correction."""
        return self.corrections[-1].ends_at if self.corrections else -NEVER

    @property
    def known_until(self) -> int:
        """The last instant at which the state is known, from reports or corrections. Returns `-NEVER` if the
        state was never known."""
        return max(self.observed_until, self.corrected_until)


def record_state(timeline: Timeline, at: int, state: State) -> int:
    """Records that the target is in `state` from `at` (ms) on.

    Returns the first instant at which the timeline may have changed. If two states are reported for the same
    instant, the later report wins.
    """
    since = min(timeline.observed_until, at) if timeline.changed_at else at
    index = bisect_left(timeline.changed_at, at)
    if index < len(timeline.changed_at) and timeline.changed_at[index] == at:
        timeline.states[index] = state
    else:
        timeline.changed_at.insert(index, int(at))
        timeline.states.insert(index, state)
    return _start_of_unmeasured(timeline, since)


def extend_observation(timeline: Timeline, through: int) -> int:
    """Records that the target was observed up to `through`. Returns the first instant (ms) at which the
    timeline may have changed as a result, or NEVER if nothing changed."""
    before = timeline.observed_until
    timeline.through = max(timeline.through, int(through))
    extended = timeline.changed_at and timeline.observed_until > before
    return _start_of_unmeasured(timeline, before) if extended else NEVER


def observation_reaches_back_to(timeline: Timeline) -> int:
    """Returns the earliest instant (ms) whose state can change when the target is next reported as observed.

    This is the end of the observed time. If the observed time ends with an unmeasured gap, it is the start of
    that gap, because the gap can still turn into downtime.
    """
    return _start_of_unmeasured(timeline, timeline.observed_until)


def steady_until(timeline: Timeline, now: int) -> int:
    """Returns the time (ms) until which further observations of the target only prolong its current state.

    This assumes that no other event about the target arrives. Returns `now` if the target has not been
    observed since its last state change, correction or maintenance.
    """
    next_maintenance, disturbed_until = NEVER, timeline.corrected_until
    for maintenance in reversed(timeline.maintenance.values()):
        if maintenance.first_start <= now:
            disturbed_until = max(disturbed_until, maintenance.ends_at)
            break
        next_maintenance = min(next_maintenance, maintenance.first_start)
    observed = timeline.changed_at and timeline.changed_at[-1] < timeline.through <= now
    return next_maintenance if observed and disturbed_until < timeline.through else now


def _start_of_unmeasured(timeline: Timeline, since: int) -> int:
    """Returns the start of the unmeasured gap that ends at `since` (ms), or `since` if there is no gap.

    A change at `since` can turn that whole gap into downtime.
    """
    index = bisect_left(timeline.changed_at, since)
    while index and timeline.states[index - 1] == "unmeasured":
        index -= 1
        since = timeline.changed_at[index]
    return since


def add_correction(timeline: Timeline, event: DowntimeCorrected) -> int:
    """Adds a correction to the timeline. Returns its start (ms), or NEVER if it covers no time."""
    if event.ends_at == event.starts_at:
        return NEVER
    number = len(timeline.corrections)
    correction = TimelineCorrection(
        event.at, event.starts_at, event.ends_at, event.state, number, event.imported
    )
    insort(timeline.corrections, correction, key=_ends_at)
    since = timeline.corrected_since
    timeline.corrected_since = int(event.starts_at) if since is None else min(since, int(event.starts_at))
    return int(event.starts_at)


_ends_at = attrgetter("ends_at")
_by_precedence = attrgetter("at", "number")


def maintenance_ends(_: str, maintenance: PlannedMaintenance) -> int:
    """The sort key of `Timeline.maintenance`."""
    return maintenance.ends_at


def announce_maintenance(timeline: Timeline, event: MaintenanceAnnounced, *, corrected: bool = True) -> int:
    """Adds a maintenance to the timeline, or changes the one with the same id. See `change_maintenance`.

    Returns the first instant (ms) at which the timeline may have changed.
    """
    old = timeline.maintenance.get(event.maintenance)
    new = change_maintenance(old, event, corrected=corrected)
    insert_sorted(timeline.maintenance, event.maintenance, new, maintenance_ends)
    return min(int(event.starts_at), old.starts_at if old else NEVER)


def change_maintenance(
    old: PlannedMaintenance | None, event: MaintenanceAnnounced, *, corrected: bool = True
) -> PlannedMaintenance:
    """Returns the maintenance `old` with the times of `event`, and without its cancellation.

    Time that was announced before keeps its notice, and added time has notice until its own start. Time that
    has passed under the maintenance stays part of it, even if the new start is later. Unless the rules are
    `corrected`, the event replaces all earlier announcements.
    """
    start, end, at = int(event.starts_at), int(event.ends_at), int(event.announced_at)
    known = list(old.announced) if old else []
    announced: list[NoticeSpan] = []
    for since, until in pairwise(sorted({start, end, *(edge for part in known for edge in part[:2])})):
        index = bisect_right(known, since, key=itemgetter(1))
        notices = [notice for _, _, notice in clip_states(known[index : index + 1], since, until)]
        if start <= since < end:
            notices.append((start if notices else since) - at)
        announced += [(since, until, max(notices))] if notices else []
    elapsed: list[NoticeSpan] = []
    if old and corrected:
        elapsed = [part for part in clip_states(old.notices, -NEVER, min(at, start)) if part[2] >= 0]
    return PlannedMaintenance(start, end, at, None, tuple(announced), tuple(elapsed), corrected)


def correct_open_maintenance(timeline: Timeline, now: int) -> int:
    """Lets each maintenance that is not over at `now` keep the notice of its earlier announcements.

    Returns the first instant (ms) at which the timeline may have changed, or NEVER if nothing changed.
    """
    since = NEVER
    for maintenance in timeline.maintenance.values():
        if maintenance.in_force_until > now:
            before, maintenance.keeps_notice = maintenance.notices, True
            since = since if maintenance.notices == before else min(since, maintenance.starts_at)
    return since


def cancel_maintenance(timeline: Timeline, event: MaintenanceCancelled) -> int:
    """Ends a maintenance at `event.at`, or undoes it if it has not begun.

    Returns the first instant (ms) at which the timeline may have changed. Raises KeyError for a maintenance
    that was never announced.
    """
    maintenance = timeline.maintenance[event.maintenance]
    cancelled_at = maintenance.cancelled_at
    maintenance.cancelled_at = int(event.at) if cancelled_at is None else min(cancelled_at, event.at)
    return maintenance.starts_at


def spans_between(
    timeline: Timeline, start: int, end: int, bridge_ms: Callable[[int], int]
) -> list[TimelineSpan]:
    """Returns the states from `start` to `end`, without gaps. Neighbouring spans have different states.

    `bridge_ms(instant)` is the longest unmeasured time that counts as down when it begins at `instant`.
    """
    spans = _reported_spans(timeline, start, end)
    if any(state is TimelineState.UNMEASURED for _, _, state in spans):
        spans = join_equal(_bridge(spans, bridge_ms))
    spans = clip_states(spans, start, end)
    if timeline.corrected_until <= start:
        return spans
    ending_later = timeline.corrections[bisect_right(timeline.corrections, start, key=_ends_at) :]
    corrections = sorted((each for each in ending_later if each.starts_at < end), key=_by_precedence)
    return join_equal(_correct(spans, corrections)) if corrections else spans


def _reported_spans(timeline: Timeline, start: int, end: int) -> list[TimelineSpan]:
    """Returns the reported states that cover [start, end), without clipping them to that range.

    An unmeasured gap at either edge is included in full, so that `_bridge` sees its real length.
    """
    changed_at, states = timeline.changed_at, timeline.states
    if not changed_at:
        return [(start, end, TimelineState.NO_DATA)]
    first = bisect_right(changed_at, start) - 1
    while first > 0 and states[first] == "unmeasured":
        first -= 1
    spans: list[TimelineSpan] = []
    if first < 0:
        spans.append((min(start, changed_at[0]), changed_at[0], TimelineState.NO_DATA))
        first = 0
    for index in range(first, len(changed_at) - 1):
        spans.append((changed_at[index], changed_at[index + 1], _TIMELINE_STATE[states[index]]))
        if changed_at[index + 1] >= end and states[index] != "unmeasured":
            return join_equal(spans)
    until = timeline.observed_until
    spans.append((changed_at[-1], until, _TIMELINE_STATE[states[-1]]))
    after = TimelineState.NO_DATA_SINCE_DOWN if states[-1] == "down" else TimelineState.NO_DATA
    spans.append((until, max(end, until), after))
    return join_equal(spans)


def _bridge(spans: list[TimelineSpan], bridge_ms: Callable[[int], int]) -> list[TimelineSpan]:
    """Turns each unmeasured gap into downtime if it is short enough and has downtime on both sides."""
    bridged = list(spans)
    for index in range(1, len(spans) - 1):
        start, end, state = spans[index]
        between = spans[index - 1][2] is TimelineState.DOWN and spans[index + 1][2] is TimelineState.DOWN
        if state is TimelineState.UNMEASURED and between and end - start <= bridge_ms(start):
            bridged[index] = (start, end, TimelineState.DOWN)
    return bridged


def _correct(spans: list[TimelineSpan], corrections: list[TimelineCorrection]) -> Iterator[TimelineSpan]:
    """Applies `corrections` to `spans`. Where corrections overlap, the last one in the list wins."""
    edges = sorted({edge for each in corrections for edge in (each.starts_at, each.ends_at)})
    waiting = sorted(((each.starts_at, -rank) for rank, each in enumerate(corrections)), reverse=True)
    begun: list[int] = []  # a heap with the winning correction on top: imports have thousands
    for start, end, state in spans:
        instants = [start, *edges[bisect_right(edges, start) : bisect_left(edges, end)], end]
        for begins, ends in pairwise(instants):
            while waiting and waiting[-1][0] <= begins:
                heappush(begun, waiting.pop()[1])
            while begun and corrections[-begun[0]].ends_at < ends:
                heappop(begun)
            yield begins, ends, _TIMELINE_STATE[corrections[-begun[0]].state] if begun else state
