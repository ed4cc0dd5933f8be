"""Marks targets as unmeasured when their probe results stop, for whatever reason. This is called an "ending".

A target is normally reported only when its state changes and once an hour. Without an ending, the minutes
since its last report would never count.

Every event must name the Kafka record that caused it, but silence has no record. So the events of an ending
name the last record that was applied. A replay then repeats the ending after that record.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from garant.events import TargetsObserved, TargetStateChanged
from garant.time import SECOND, Instant
from services.sla.projections.states.target_state import Numbers, TargetState, end_target, longest_silence
from services.sla.projections.states.uptime_projection import UptimeEvent

FIRST_ENDING_STEP: Final = 100_000_000
"""The first step number for events about silent targets. Events are ordered by (record, step number). This
number is high, so that these events follow all the events that the record itself caused."""
_LOOK_EVERY_MS, _CUT_OFF_AFTER_MS = 5 * SECOND, 30 * SECOND


def end_measuring(states: dict[str, TargetState], targets: Iterable[str]) -> list[UptimeEvent]:
    """Marks `targets` as unmeasured in `states`, and returns the events to publish."""
    events: list[UptimeEvent] = []
    for target in sorted(states.keys() & targets):
        step = end_target(states[target])
        states[target] = step.state
        events += [
            TargetStateChanged(target, change.at, change.state, change.confirmed_at, change.because)
            for change in step.effects.changes
        ]
        events += [TargetsObserved((target,), Instant(hour)) for hour in step.effects.hours]
    return events


class SilenceWatch:
    """Detects targets whose probe results have stopped. Its timers restart when the consumer lags or was
    disconnected from the broker, because results may then be waiting on the topic or at the agents."""

    def __init__(self) -> None:
        self._looked_at = self._end = 0
        self._unchanged_since: dict[str, tuple[Numbers, int]] = {}

    def find_silent(self, states: Mapping[str, TargetState], position: int, end: int, now: int) -> list[str]:
        """Returns the targets that have been silent for too long. `position` is the offset of the last record
        applied to `states`. `end` is the partition's end offset, as the broker last gave it at `now` (ms)."""
        passed = now - self._looked_at
        if 0 <= passed < _LOOK_EVERY_MS:
            return []
        has_listened = 0 < passed <= _CUT_OFF_AFTER_MS and position + 1 >= self._end
        self._looked_at, self._end, silent = now, end, []
        for target, state in states.items():
            times, since = self._unchanged_since.get(target, (None, now))
            if not has_listened or times != state.times:
                self._unchanged_since[target] = state.times, now
            elif (longest := longest_silence(state)) is not None and now - since > longest:
                silent.append(target)
        return silent
