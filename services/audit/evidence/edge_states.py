"""Finds edge states: target states that began outside an account's time in service but affect its results.

An example is an outage that was already going on when the subscription started.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator

from garant.events import State
from services.sla.projections.measures.timeline import Timeline, record_state


class EdgeStates:
    """Tracks one target's states around the start and end of an account's time in service, for the evidence
    file. If a later event changes a state that the file already has, a new line is added."""

    def __init__(self) -> None:
        self.timeline = Timeline()
        self._probed = Timeline()
        """The timeline from the probes alone. Without it, a state published by another source could hide an
        outage that began before the account's time in service."""
        self._edges: set[int] = set()
        self._written: dict[tuple[int, bool], State] = {}
        """The states already in the evidence file, by (instant, is_stated). False means `_probed`'s state."""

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
        """Yields (instant, state, is_stated) for each state that the evidence file still needs at the start
        or end of the `spans` (times in service). `is_stated` means not from the probes. A span that has begun
        by `now` (ms) but has no results yet gets the last known state: silence does not end an outage."""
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
    """Yields the instants at which the evidence file must record the target's state, for a time in service.

    These are `start`, and both sides of a measurement gap that crosses `start` or `end`, since they decide
    whether the gap counts as down. Only gaps up to `bridge_ms` can count, so nothing further away is needed.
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
