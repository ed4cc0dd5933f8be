"""Finds edge states: target states that began outside an account's time in service but affect its results.

An example is an outage that was already going on when the subscription started.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator

from garant.events import State
from services.sla.projections.measures.timeline import Timeline, record_state


class EdgeStates:
    """Tracks one target's states at the edges of an account's time in service. Once the evidence file has the
    state at an instant, each later event that changes that state adds a line."""

    def __init__(self) -> None:
        self.timeline = Timeline()
        self._probed = Timeline()
        """The timeline from the probes alone. It is kept apart so that a state that somebody else published
        before the time in service cannot hide an outage."""
        self._edges: set[int] = set()
        self._written: dict[tuple[int, bool], State] = {}
        """The states already in the file, by (instant, whether sources besides the probes count)."""

    def report(self, at: int, state: State | None, is_stated: bool, is_written: bool = False) -> None:
        """Records a change of state at `at`, or only an observation up to `at` if `state` is None."""
        for timeline in (self.timeline,) if is_stated else (self.timeline, self._probed):
            timeline.through = max(timeline.through, at)
            if state is not None:
                record_state(timeline, at, state)
        if state is not None and is_written:
            self._written[at, is_stated] = self._written[at, True] = state

    def missing(
        self, spans: Iterable[tuple[int, int]], now: int, bridge_ms: int
    ) -> Iterator[tuple[int, State, bool]]:
        """Yields (instant, state, is_stated) for each edge state that the file lacks. `is_stated` means that
        the state is not from the probes. `spans` are the times in service. If a span has begun by `now` (ms)
        but has no results yet, it gets the last known state, as an outage continues without results."""
        for start, end in spans:
            for timeline in self._probed, self.timeline:
                if timeline.states and start <= max(now, timeline.observed_until):
                    self._edges.update(_edges(timeline, start, end, bridge_ms))
        for at in sorted(self._edges):
            for is_stated, timeline in (False, self._probed), (True, self.timeline):
                index = bisect_right(timeline.changed_at, at) - 1
                if index < 0 or at > timeline.observed_until:
                    continue
                if (state := timeline.states[index]) != self._written.get((at, is_stated)):
                    self._written[at, is_stated] = self._written[at, True] = state
                    yield at, state, is_stated


def _edges(timeline: Timeline, start: int, end: int, bridge_ms: int) -> Iterator[int]:
    """Yields the instants whose states the file needs for the time in service from `start` to `end`.

    One is `start`. If a gap in the measurements crosses `start` or `end`, the states on both sides of the gap
    decide whether it counts as down. `bridge_ms` is the longest such gap, so nothing further away is needed.
    """
    changed_at, states = timeline.changed_at, timeline.states
    yield min(start, timeline.observed_until)
    for at in start, end - 1:
        first = last = bisect_right(changed_at, at) - 1
        if first < 0 or states[first] != "unmeasured" or at > timeline.observed_until:
            continue
        while first and states[first - 1] == "unmeasured":
            first -= 1
        while last < len(states) and states[last] == "unmeasured":
            last += 1
        if changed_at[first] <= start:
            yield from (max(changed_at[first] - before, start - bridge_ms - 1) for before in (0, 1))
        follows_down = first and states[first - 1] == "down"
        if follows_down and last < len(states) and end <= changed_at[last] <= changed_at[first] + bridge_ms:
            yield from (changed_at[last], changed_at[last] + 1)
