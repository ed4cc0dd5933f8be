"""Replays the uptime projection from the middle of probe.results, and knows for which targets that is exact.

Kafka deletes old results, and with them what the projection had made of them. It forgets, too: who is waited
for depends on the last minutes, and a confirmed state on the last run of slots. Only a tie remembers for
ever. So once the waiting is over, a target is replayed twice, as if it had been up and as if it had been
down. When both have come to the same state, every other past has, and the replay is exact from there on.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec.structs import replace

from garant.events import Check, ProbeEvent, TargetDeclared, TargetsObserved
from garant.time import HOUR, SECOND, Instant
from services.sla.projections.states.quorum import QuorumPolicy
from services.sla.projections.states.silence import end_measuring
from services.sla.projections.states.uptime_projection import (
    MAX_CLOCK_AHEAD,
    MAX_LAG,
    TargetState,
    UptimeEvent,
    apply_probe_event,
)


class UptimeReplay:
    """The uptime projection of a partition. It begins at the first record ever unless `begin_late` is
    called."""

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
        """Begins at a record of `now` (ms), though there were others before it.

        `first_events` has the offset that caused the first event of each target. Agents declare targets only
        when they start, so `policies` has those of a snapshot at offset `position` (-1 without one): they
        held all the time for the targets that were not declared before that offset.
        """
        self._began_at, self._first_events = now, first_events
        self._knows_all_targets, self._assumed_through = position >= 0, position
        for target, policy in policies.items():
            apply_probe_event(self._states, _declaration(target, policy), now)
            self._inexact_since[target] = now
        self._assumed = set(policies)

    def is_exact(self, target: str) -> bool:
        """Whether the events that `apply` has just returned for `target` are those of the service."""
        return target not in self._inexact_since and (self._knows_all_targets or target in self._states)

    def refutes_policy(self, offset: int, event: TargetDeclared) -> bool:
        """Whether the target may have had another policy so far than the one that it was replayed with."""
        return event.target in self._assumed and offset <= self._assumed_through

    def apply(self, offset: int, event: ProbeEvent, now: int) -> Sequence[UptimeEvent]:
        """Applies a record that was appended at `now` (ms), and returns the events that it causes."""
        if isinstance(event, TargetDeclared):
            self._declare(offset, event, now)
        if self._as_if_down and (not isinstance(event, TargetDeclared) or event.target in self._as_if_down):
            apply_probe_event(self._as_if_down, event, now)
        return apply_probe_event(self._states, event, now)

    def end_measuring(self, targets: set[str]) -> Sequence[UptimeEvent]:
        """Ends `targets` after the last record, as the service says it did, and returns the events. A false
        ending hides nothing: the next result must take it back."""
        end_measuring(self._as_if_down, targets)
        return end_measuring(self._states, targets)

    def converge(self, events: Sequence[UptimeEvent], now: int) -> None:
        """Looks which of the targets have become exact that `events` of the last record have observed. So it
        looks at each once an hour."""
        for event in events if self._inexact_since else ():
            for target in event.targets if isinstance(event, TargetsObserved) else ():
                if target in self._inexact_since:
                    self._converge(target, now)

    def _converge(self, target: str, now: int) -> None:
        state, since = self._states[target], self._inexact_since[target]
        as_if_down = self._as_if_down.get(target)
        if now <= state.grace_until:  # after a silence of all voters, their deadlines depend on earlier ones
            self._as_if_down.pop(target, None)
        elif as_if_down is None:
            has_every_vote = state.status.last_decided_slot > since + MAX_CLOCK_AHEAD
            if has_every_vote and now > since + _longest_wait(state.policy.interval):
                self._states[target] = _as_if(state, "up")
                self._as_if_down[target] = _as_if(state, "down")
        elif (state.status, state.down_checks) == (as_if_down.status, as_if_down.down_checks):
            del self._as_if_down[target], self._inexact_since[target]

    def _declare(self, offset: int, event: TargetDeclared, now: int) -> None:
        """Begins a target anew at its first declaration, unless its past is known."""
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
    """How long (ms) a record can affect when later slots are decided: by a grace, and then a slot's wait."""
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
