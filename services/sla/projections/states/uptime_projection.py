"""The uptime projection: turns probe results into changes of each target's state.

A target's events depend only on its own records and on the times at which they were recorded. `target_state`
has the rules for one target, and `shared_steps` applies them to many targets at once.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final

from garant.events import (
    CheckOutcome,
    ProbeEvent,
    ProbeResult,
    ProbeResults,
    TargetDeclared,
    TargetsObserved,
    TargetStateChanged,
)
from garant.time import MINUTE, Instant
from services.sla.projections.states.quorum import declared_policy
from services.sla.projections.states.shared_steps import Cause, apply_shared
from services.sla.projections.states.state_confirmation import Effects
from services.sla.projections.states.target_state import (
    Step,
    TargetState,
    change_policy,
    initial_state,
    state_after,
)

UptimeEvent = TargetStateChanged | TargetsObserved

MAX_CLOCK_AHEAD: Final = 10 * MINUTE
"""A result is ignored if its slot is further in the future than this (ms): the agent's clock is wrong."""


def apply_probe_event(
    states: dict[str, TargetState], event: ProbeEvent, recorded_at: int
) -> Sequence[UptimeEvent]:
    """Applies a record to the states of its targets in `states`, and returns the events that it causes.

    `recorded_at` is when the record was appended (ms). Results of an unknown target, check or location are
    ignored, and so are slots more than ten minutes in the future.

    The state changes are returned first, in the order of the record's targets. They are followed by one
    `TargetsObserved` for each full hour that any of the targets has newly reached.
    """
    now = recorded_at + 0  # a plain integer, not an Instant: it is faster, and saved as it is
    if isinstance(event, TargetDeclared):
        name, policy = sys.intern(event.target), declared_policy(event)
        before = states.get(name)
        step = (
            Step(initial_state(policy), Effects()) if before is None else change_policy(before, policy, now)
        )
        states[name] = step.state
        return events_of([Cause(event, 0, step.effects)])
    results = event.results if isinstance(event, ProbeResults) else (event,)
    causes, _ = apply_results(states, event.location, event.slot + 0, results, now)
    return events_of(causes) if causes else ()


def apply_results(
    states: dict[str, TargetState],
    location: str,
    slot: int,
    results: Sequence[CheckOutcome | ProbeResult],
    now: int,
) -> tuple[Sequence[Cause], Sequence[str]]:
    """Updates `states` with one location's results for one slot (ms), recorded at `now` (ms).

    Returns the effects to publish (a `Cause` for each result that has any), and the targets not in `states`.
    The outcome and its order are the same as if the results were applied one by one.
    """
    if slot > now + MAX_CLOCK_AHEAD:
        return (), [result.target for result in results if result.target not in states]
    if len(results) > 1:
        return apply_shared(states, location, slot, results, now)
    for result in results:  # a single result has no other target to share the work with
        if (before := states.get(result.target)) is None:
            return (), (result.target,)
        reports, effects = ((result.check, result.outcome, result.error),), Effects()
        states[result.target] = state_after(before, location, slot, reports, now, effects)
        if effects.changes or effects.hours:
            return [Cause(result, 0, effects)], ()
    return (), ()


def events_of(causes: Sequence[Cause]) -> Sequence[UptimeEvent]:
    """Turns one record's effects on targets into events. State changes come before `TargetsObserved`."""
    changes = [
        TargetStateChanged(cause.first.target, change.at, change.state, change.confirmed_at, change.because)
        for cause in causes
        for change in cause.effects.changes
    ]
    observed: dict[int, list[str]] = {}
    for cause in causes:
        for hour in cause.effects.hours:
            observed.setdefault(hour, []).append(cause.first.target)
    return [*changes, *(TargetsObserved(tuple(observed[hour]), Instant(hour)) for hour in sorted(observed))]
