"""Applies many results at once, at the cost of a few.

Nearly all targets are up, and an agent reports hundreds of them in one record. So targets that have seen the
same share one `TargetState`, and what the same reports do to it is worked out once for all of them.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Final, TypeAlias

import msgspec
from msgspec import Struct

from garant.events import CheckOutcome, ProbeResult, TargetDeclared
from services.sla.projections.states.state_confirmation import Effects
from services.sla.projections.states.target_state import Report, TargetState, apply_reports, state_after

_MAX_COMPARED_SLOTS: Final = 16
"""A state with more undecided slots takes longer to compare than sharing it would save."""
_MAX_COMPARED_VOTERS: Final = 64
"""msgpack has no integer for the votes of more."""

_END: Final = CheckOutcome("", "", "up", None, None)
"""Follows the last result. No target has its name."""

_EffectsByOffset: TypeAlias = Sequence[tuple[int, Effects]]


class Cause(Struct, gc=False):
    """What is to be published because of a declaration, or of one of a target's results in a row."""

    first: CheckOutcome | ProbeResult | TargetDeclared
    offset: int
    """How many results after the `first` one it is."""
    effects: Effects


class _Reports(Struct, gc=False):
    """Reports of a target in a row. They form a tree, so that targets with the same ones find one object."""

    reports: tuple[Report, ...]
    last_check: str
    leads_to: dict[TargetState | None, TargetState]
    """The state after the reports by the state before them, where it is known and there are no effects."""
    branches: dict[str | Report, _Reports]
    """The same reports and one more, for which the name of the check stands if it is up."""
    usual: _Reports | None = None
    """The first of the branches whose check is up: to compare its name is faster than to look it up."""

    def add_branch(self, key: str | Report, report: Report) -> _Reports:
        branch = self.branches[key] = _Reports((*self.reports, report), report[0], {}, {})
        if self.usual is None and report[1] == "up":
            self.usual = branch
        return branch


class _Steps(Struct):
    """Works out what reports of one location in one slot, recorded at one time, do to a state."""

    location: str
    slot: int
    now: int
    by_value: dict[Hashable, TargetState] = {}
    with_effects: dict[tuple[TargetState, tuple[Report, ...]], tuple[TargetState, _EffectsByOffset]] = {}

    def take(self, before: TargetState, seen: _Reports) -> tuple[TargetState, _EffectsByOffset]:
        """Returns the state after the reports and the effects of each, and notes them for other targets."""
        if self.with_effects and (known := self.with_effects.get((before, seen.reports))):
            return known
        effects = Effects()
        after = state_after(before, self.location, self.slot, seen.reports, self.now, effects)
        after = self.by_value.setdefault(_value_of(after), after)
        if not (effects.changes or effects.hours):
            seen.leads_to[before] = after
            return after, ()
        known = self.with_effects[before, seen.reports] = after, self._effects_of_each(before, seen.reports)
        return known

    def _effects_of_each(self, state: TargetState, reports: Sequence[Report]) -> _EffectsByOffset:
        """Where each result is a record, an event has to name the one that caused it."""
        found = []
        for offset, report in enumerate(reports):
            step = apply_reports(state, self.location, self.slot, (report,), self.now)
            state = step.state
            if step.effects.changes or step.effects.hours:
                found.append((offset, step.effects))
        return found


def apply_shared(
    states: dict[str, TargetState],
    location: str,
    slot: int,
    results: Sequence[CheckOutcome | ProbeResult],
    now: int,
) -> tuple[Sequence[Cause], Sequence[str]]:
    """Does what `apply_results` says, for one result or more.

    The loop runs for every probe result: in the usual case it calls no Python function and creates no object.
    """
    causes: list[Cause] = []
    undeclared = []
    steps = _Steps(location, slot, now)
    nothing = seen = _Reports((), "", {}, {})
    first, target = results[0], results[0].target
    for result in (*results, _END):
        if result.target != target:
            before = states.get(target)
            if (after := seen.leads_to.get(before)) is not None:
                states[target] = after
            elif before is None:
                undeclared.append(target)
            else:
                states[target], effects_by_offset = steps.take(before, seen)
                for offset, effects in effects_by_offset:
                    causes.append(Cause(first, offset, effects))
            first, target, seen = result, result.target, nothing
        usual = seen.usual
        if usual is not None and result.check == usual.last_check and result.outcome == "up":
            seen = usual
        else:
            report = result.check, result.outcome, result.error
            key = result.check if result.outcome == "up" else report
            seen = seen.branches.get(key) or seen.add_branch(key, report)
    return causes, undeclared


_encode = msgspec.msgpack.Encoder().encode


def _value_of(state: TargetState) -> Hashable:
    """Returns what equal states have in common, so that their targets can share one again.

    That is so when the slot of a lost packet is decided, and when checks have only ended in another order.
    """
    undecided = state.undecided
    if undecided and (len(undecided) > _MAX_COMPARED_SLOTS or state.policy.size > _MAX_COMPARED_VOTERS):
        return state
    slots = _encode((state.status, undecided))
    return state.policy, slots, state.down_checks, state.given_up, state.awaited, state.times.tobytes()
