"""Replays the uptime projection from the middle of probe.results, and tracks for which targets that is exact.

Kafka deletes old results, so the projection's state at the first remaining result is unknown. But the
projection has a short memory. The last few minutes decide which locations it waits for, and the last few
probe rounds decide whether a target is up or down. Only a tie between the locations can keep an old state for
ever. So after those minutes a target is replayed twice: as if it had been up, and as if it had been down.
Once both replays reach the same state, the unknown past no longer matters, and the replay is exact.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec.structs import replace

from garant.events import Check, ProbeEvent, TargetDeclared, TargetsObserved
from garant.time import HOUR, SECOND, Instant
from services.sla.projections.states.quorum import QuorumPolicy
from services.sla.projections.states.silence import end_measuring
from services.sla.projections.states.target_state import MAX_LAG, TargetState
from services.sla.projections.states.uptime_projection import MAX_CLOCK_AHEAD, UptimeEvent, apply_probe_event


class UptimeReplay:
    """Replays one partition's uptime projection, from its very first record unless `begin_late` is called."""

    def __init__(self) -> None:
        self._states: dict[str, TargetState] = {}
        self._as_if_down: dict[str, TargetState] = {}
        self._inexact_since: dict[str, int] = {}
        self._knows_all_targets = True
        self._began_at = 0
        self._first_events: Mapping[str, int] = {}
        self._assumed: set[str] = set()
        self._assumed_through = -1

    def begin_late(
        self, now: int, first_events: Mapping[str, int], policies: Mapping[str, QuorumPolicy], position: int
    ) -> None:
        """Starts the replay in the middle of the partition, at a record appended at `now` (ms).

        `first_events` maps each target to the offset of the record that caused the target's first event.
        `policies` come from the snapshot at offset `position`, which is -1 if there is no snapshot. They are
        needed because agents declare targets only at startup, so the replay may see no declaration. Each
        policy is assumed to have applied all along, unless its target is declared at or before `position`.
        """
        self._began_at, self._first_events = now, first_events
        self._knows_all_targets, self._assumed_through = position >= 0, position
        for target, policy in policies.items():
            apply_probe_event(self._states, _declaration(target, policy), now)
            self._inexact_since[target] = now
        self._assumed = set(policies)

    def is_exact(self, target: str) -> bool:
        """Whether the events that `apply` just returned for `target` are sure to match the service's."""
        return target not in self._inexact_since and (self._knows_all_targets or target in self._states)

    def refutes_policy(self, offset: int, event: TargetDeclared) -> bool:
        """Whether `event` predates the snapshot, so the target may have had another quorum policy before."""
        return event.target in self._assumed and offset <= self._assumed_through

    def apply(self, offset: int, event: ProbeEvent, now: int) -> Sequence[UptimeEvent]:
        """Applies a record that was appended at `now` (ms), and returns the events that it causes."""
        if isinstance(event, TargetDeclared):
            self._declare(offset, event, now)
        if self._as_if_down and (not isinstance(event, TargetDeclared) or event.target in self._as_if_down):
            apply_probe_event(self._as_if_down, event, now)
        return apply_probe_event(self._states, event, now)

    def end_measuring(self, targets: set[str]) -> Sequence[UptimeEvent]:
        """Stops measuring `targets`, and returns the resulting events. The time of the stop is taken from the
        service unchecked. A forged stop cannot hide downtime, because the next probe result must undo it."""
        end_measuring(self._as_if_down, targets)
        return end_measuring(self._states, targets)

    def converge(self, events: Sequence[UptimeEvent], now: int) -> None:
        """Checks whether the replay has become exact for some targets. `events` are those of the last record.
        Only the targets of a TargetsObserved event are checked, so each target is checked once an hour."""
        for event in events if self._inexact_since else ():
            for target in event.targets if isinstance(event, TargetsObserved) else ():
                if target in self._inexact_since:
                    self._converge(target, now)

    def _converge(self, target: str, now: int) -> None:
        state, since = self._states[target], self._inexact_since[target]
        as_if_down = self._as_if_down.get(target)
        # After all locations were silent, their deadlines depend on earlier ones.
        if now <= state.grace_until:
            self._as_if_down.pop(target, None)
        elif as_if_down is None:
            has_every_vote = state.status.last_decided_slot > since + MAX_CLOCK_AHEAD
            if has_every_vote and now > since + _longest_wait(state.policy.interval):
                self._states[target] = _as_if(state, "up")
                self._as_if_down[target] = _as_if(state, "down")
        elif (state.status, state.down_checks) == (as_if_down.status, as_if_down.down_checks):
            del self._as_if_down[target], self._inexact_since[target]

    def _declare(self, offset: int, event: TargetDeclared, now: int) -> None:
        """Restarts the replay of a declared target if the target is unknown, or its policy is in doubt."""
        target = event.target
        if self.refutes_policy(offset, event) or not (self._knows_all_targets or target in self._states):
            self._assumed.discard(target)
            self._states.pop(target, None)
            self._as_if_down.pop(target, None)
            self._inexact_since[target] = now
            # A target that was probed before would have been observed by now.
            quiet_ms = 2 * HOUR + _longest_wait(event.interval_s * SECOND)
            if self._first_events.get(target, offset) >= offset and now > self._began_at + quiet_ms:
                del self._inexact_since[target]


def _longest_wait(interval: int) -> int:
    """Returns for how long (ms) a record can still affect the timing of later decisions about a target. That
    is one grace period, plus the longest wait for a probe round's results."""
    return 2 * max(MAX_LAG, 3 * interval)


def _as_if(state: TargetState, confirmed: Literal["up", "down"]) -> TargetState:
    down_checks = (1 << len(state.policy.checks)) - 1 if confirmed == "down" else 0
    status = replace(state.status, confirmed=confirmed, run=None)
    return replace(state, status=status, down_checks=down_checks)


def _declaration(target: str, policy: QuorumPolicy) -> TargetDeclared:
    checks = tuple(Check(check, required=True) for check in policy.checks)
    confirmations = policy.confirm_down, policy.confirm_up
    return TargetDeclared(
        target, target, policy.interval // SECOND, checks, policy.locations, *confirmations, Instant(0)
    )
