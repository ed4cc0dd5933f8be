"""Confirms changes of a target's state: decided slots in, state changes out.

A new state is confirmed by several slots in a row, and then holds from the first of them. Slots that are
unmeasured or absent make the target unmeasured until the next measured one.

Nothing here names a target, because thousands of them can have the same `TargetStatus`.
"""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct

from garant.events import MAX_EVIDENCE, Evidence, State
from garant.time import HOUR, Instant
from services.sla.projections.states.quorum import evidence_order

LONGEST_PAUSE: Final = 6 * HOUR
"""A run continues after unmeasured and absent slots that lasted no longer than this (ms)."""

BEGINNING_OF_TIME: Final = -(2**62)
"""An instant before all others (ms)."""


class Pause(Struct, array_like=True, frozen=True, gc=False):
    """Unmeasured time within a run: from its first slot up to the next measured one."""

    since: int
    until: int
    evidence: tuple[Evidence, ...]


class SlotRun(Struct, array_like=True, frozen=True, gc=False):
    """Slots in a row that contradict the confirmed state, too few so far to change it."""

    state: Literal["up", "down"]
    since: int
    length: int
    evidence: tuple[Evidence, ...]
    pauses: tuple[Pause, ...] = ()


class TargetStatus(Struct, array_like=True, gc=False):
    """What the decided slots of a target have led to."""

    interval: int
    """The interval (ms) at which the last slot was decided."""
    last_decided_slot: int = BEGINNING_OF_TIME
    """The last decided slot."""
    confirmed: Literal["up", "down"] | None = None
    run: SlotRun | None = None
    missing_since: int | None = None
    """The first unmeasured or absent slot since the last measured one."""
    unmeasured_since: int | None = None
    """Since when the target is unmeasured. A single absent slot does not make it so."""
    unmeasured_evidence: tuple[Evidence, ...] = ()
    next_hour: int = BEGINNING_OF_TIME
    """The full hour up to which the target will be observed next."""

    @property
    def state(self) -> State:
        """The state that was published last."""
        if self.confirmed is None or self.unmeasured_since is not None:
            return "unmeasured"
        return self.confirmed


class StateChange(Struct, frozen=True, gc=False):
    """A `TargetStateChanged` without its target."""

    at: Instant
    state: State
    confirmed_at: Instant
    because: tuple[Evidence, ...]


class Effects(Struct):
    """What is to be published about a target, in this order."""

    changes: list[StateChange] = []
    hours: list[int] = []
    """The full hours (UTC, in ms) up to which the target has now been observed."""


def apply_slot(
    status: TargetStatus,
    slot: int,
    state: State,
    evidence: tuple[Evidence, ...],
    interval: int,
    confirm_down: int,
    confirm_up: int,
    effects: Effects,
) -> None:
    """Changes `status` by the state of the next slot (ms, later than all before), and adds to `effects`.

    `evidence` has the votes behind `state`, sorted. State changes come in the order of `at`; of two for one
    instant the later one counts. The first slot that reaches a full hour adds it; of several hours that it is
    the first to reach, only the last.
    """
    gap = slot - status.last_decided_slot
    if (
        state == status.confirmed
        and gap <= interval == status.interval
        and slot < status.next_hour
        and status.run is None
        and status.missing_since is None
    ):
        status.last_decided_slot = slot  # nearly every slot: the target is as it was
        return

    if status.last_decided_slot == BEGINNING_OF_TIME:
        status.next_hour = -(-slot // HOUR) * HOUR
    else:
        # After a change of the interval the longer one counts: no slot was due before it had passed.
        _notice_absence(status, slot, gap, max(interval, status.interval), effects.changes)
    if state == "unmeasured":
        _apply_unmeasured(status, slot, evidence, effects.changes)
    else:
        confirm = confirm_down if state == "down" else confirm_up
        _apply_measured(status, slot, state, evidence, confirm, effects.changes)
    status.last_decided_slot = slot
    status.interval = interval
    if slot >= status.next_hour:
        hour = slot // HOUR * HOUR
        status.next_hour = hour + HOUR
        effects.hours.append(hour)


def _notice_absence(
    status: TargetStatus, slot: int, gap: int, interval: int, changes: list[StateChange]
) -> None:
    """Notices that slots before this one never came."""
    if gap <= interval:
        return
    first_absent = status.last_decided_slot + interval
    if status.missing_since is None:
        status.missing_since = first_absent
    if gap > 2 * interval and status.unmeasured_since is None:
        status.unmeasured_since = first_absent
        if status.confirmed is not None:
            changes.append(_changed(first_absent, "unmeasured", slot, ()))


def _apply_unmeasured(
    status: TargetStatus, slot: int, evidence: tuple[Evidence, ...], changes: list[StateChange]
) -> None:
    if status.missing_since is None:
        status.missing_since = slot
    if status.unmeasured_since is None:
        status.unmeasured_since = slot
        status.unmeasured_evidence = evidence[:MAX_EVIDENCE]
        if status.confirmed is not None:
            changes.append(_changed(slot, "unmeasured", slot, evidence))


def _apply_measured(
    status: TargetStatus,
    slot: int,
    state: Literal["up", "down"],
    evidence: tuple[Evidence, ...],
    confirm: int,
    changes: list[StateChange],
) -> None:
    unmeasured_since, unmeasured_evidence = status.unmeasured_since, status.unmeasured_evidence
    run = status.run
    if status.missing_since is not None and slot - status.missing_since > LONGEST_PAUSE:
        run = None
    status.missing_since = status.unmeasured_since = None
    status.unmeasured_evidence = ()

    if state == status.confirmed:
        run = None
    elif run is None or run.state != state:
        run = SlotRun(state, slot, 1, evidence[:MAX_EVIDENCE])
    else:
        pauses = run.pauses
        if unmeasured_since is not None:
            pauses = (*pauses, Pause(unmeasured_since, slot, unmeasured_evidence))
        run = SlotRun(state, run.since, run.length + 1, _merge_evidence(run.evidence, evidence), pauses)

    if run is not None and run.length >= confirm:
        _confirm(status, run, slot, changes)
        run = None
    elif unmeasured_since is not None and status.confirmed is not None:
        reasons = evidence if state == status.confirmed else ()
        changes.append(_changed(slot, status.confirmed, slot, reasons))
    status.run = run


def _merge_evidence(before: tuple[Evidence, ...], new: tuple[Evidence, ...]) -> tuple[Evidence, ...]:
    if new == before:
        return before
    return tuple(sorted({*before, *new}, key=evidence_order)[:MAX_EVIDENCE])


def _confirm(status: TargetStatus, run: SlotRun, slot: int, changes: list[StateChange]) -> None:
    """Changes the confirmed state from the beginning of `run` on.

    At the end of each pause in the run the old state was published again, so the new state has to replace it
    there too. Before the first confirmed state nothing was published: the pauses are published now.
    """
    first = status.confirmed is None
    status.confirmed = run.state
    changes.append(_changed(run.since, run.state, slot, run.evidence))
    for pause in run.pauses:
        if first:
            changes.append(_changed(pause.since, "unmeasured", slot, pause.evidence))
        changes.append(_changed(pause.until, run.state, slot, run.evidence))


def _changed(at: int, state: State, slot: int, evidence: tuple[Evidence, ...]) -> StateChange:
    return StateChange(Instant(at), state, Instant(slot), evidence[:MAX_EVIDENCE])
