"""The states that an account's results depend on, although they began outside its time in service."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator

from garant.events import State
from services.sla.projections.measures.timeline import Timeline, record_state


class EdgeStates:
    """Follows one target through the journal. Once the file has its state at an instant, that is kept true:
    a later event that changes it adds a line."""

    def __init__(self) -> None:
        self.timeline = Timeline()
        self._probed = Timeline()
        """Without what others have stated, so that a statement before an edge cannot hide an outage."""
        self._edges: set[int] = set()
        self._written: dict[tuple[int, bool], State] = {}
        """By the instant, and whether statements count."""

    def report(self, at: int, state: State | None, is_stated: bool, is_written: bool = False) -> None:
        """Notes a change of state, or without a `state` an observation."""
        for timeline in (self.timeline,) if is_stated else (self.timeline, self._probed):
            timeline.through = max(timeline.through, at)
            if state is not None:
                record_state(timeline, at, state)
        if state is not None and is_written:
            self._written[at, is_stated] = self._written[at, True] = state

    def missing(
        self, spans: Iterable[tuple[int, int]], now: int, bridge_ms: int
    ) -> Iterator[tuple[int, State, bool]]:
        """Yields what the file lacks for these times in service: an instant, its state, and whether that is
        stated. A span that starts by `now` (ms) and is not observed gets the last known state, because an
        outage goes on in silence."""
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
    """The start, and both sides of a gap across an edge: they decide whether the gap counts as down.
    Nothing is needed from further away than the longest gap that can."""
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
