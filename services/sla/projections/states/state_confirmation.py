"""Turns the decided slots of a target into confirmed changes of its state.

A new state must be seen in several consecutive slots, and then applies from the first of these slots. Slots
that are unmeasured or absent make the target unmeasured until the next measured slot.

This module does not use target names, because thousands of targets can share one `TargetStatus`.
"""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from garant.events import MAX_EVIDENCE, Evidence, State
from garant.time import HOUR, Instant
from services.sla.projections.states.quorum import evidence_order

LONGEST_PAUSE: Final = 6 * HOUR
"""The longest time without measurements (ms) that may lie between two slots that confirm a new state. After a
longer gap, the confirmation starts again."""

BEGINNING_OF_TIME: Final = -(2**62)
"""An instant before all others (ms)."""


class Pause(Struct, array_like=True, frozen=True, gc=False):
    """A time without measurements that began while a new state was waiting for confirmation. It lasts from
    the first unmeasured slot (`since`) to the next measured slot (`until`), both in ms."""

    since: int
    until: int
    evidence: tuple[Evidence, ...]


class SlotRun(Struct, array_like=True, frozen=True, gc=False):
    """Consecutive slots that contradict the target's confirmed state, but are still too few to change it."""

    state: Literal["up", "down"]
    since: int
    length: int
    evidence: tuple[Evidence, ...]
    pauses: tuple[Pause, ...] = ()


class TargetStatus(Struct, array_like=True, gc=False):
    """A target's confirmed state, and the progress towards confirming a different state."""

    interval: int
    """The probe interval (ms) that applied when the last slot was decided."""
    last_decided_slot: int = BEGINNING_OF_TIME
    """The time (ms) of the latest slot for which the target's state has been decided."""
    confirmed: Literal["up", "down"] | None = None
    run: SlotRun | None = None
    missing_since: int | None = None
    """The first unmeasured or absent slot (ms) after the last measured slot; None if there is no such
    slot."""
    unmeasured_since: int | None = None
    """When the target became unmeasured (ms), or None. A single absent slot does not make it unmeasured."""
    unmeasured_evidence: tuple[Evidence, ...] = ()
    next_hour: int = BEGINNING_OF_TIME
    """The next full hour (ms). When a slot reaches it, the target is reported as observed up to that hour."""

    @property
    def state(self) -> State:
        """The state that was published last."""
        if self.confirmed is None or self.unmeasured_since is not None:
            return "unmeasured"
        return self.confirmed

    @property
    def ended_at(self) -> int | None:
        """Since when (ms) the target is unmeasured because all its locations fell silent. None if that has
        not happened, or if a later slot has been decided since."""
        since = self.unmeasured_since
        return since if since is not None and since > self.last_decided_slot else None


class StateChange(Struct, frozen=True, gc=False):
    """A `TargetStateChanged` without its target."""

    at: Instant
    state: State
    confirmed_at: Instant
    because: tuple[Evidence, ...]


class Effects(Struct):
    """The results to publish about a target: first its state changes, then its observed hours."""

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
    """Updates `status` with the `state` of the next decided slot, and adds the results to `effects`.

    `slot` (ms) must be later than all slots before it. `evidence` has the sorted votes that explain `state`.
    State changes are added in order of their `at`; if two have the same `at`, the later change wins.

    The first slot at or after a full hour adds that hour to `effects.hours`. After a gap of several hours,
    only the latest full hour is added.
    """
    gap = slot - status.last_decided_slot
    if (
        state == status.confirmed
        and gap <= interval == status.interval
        and slot < status.next_hour
        and status.run is None
        and status.missing_since is None
    ):
        status.last_decided_slot = slot  # the usual case: nothing has changed
        return

    if (ended_at := status.ended_at) is not None:
        if slot < ended_at:  # `end_status` has covered this time, and would override a change in it
            return
        _resume(status, ended_at, slot, state, effects.changes)
    if status.last_decided_slot == BEGINNING_OF_TIME:
        status.next_hour = -(-slot // HOUR) * HOUR
    else:
        # After a change of interval, use the longer one: no slot was due before it had passed.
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


def end_status(status: TargetStatus, changes: list[StateChange]) -> None:
    """Makes a silent target unmeasured from its first absent slot on, without waiting for a later slot. A
    second call adds the same change to `changes` again, just as a service that has lost its snapshot does."""
    if status.state != "unmeasured" or status.ended_at is not None:
        status.missing_since = status.unmeasured_since = at = status.last_decided_slot + status.interval
        changes.append(_changed(at, "unmeasured", at, ()))


def _resume(status: TargetStatus, ended_at: int, slot: int, state: State, changes: list[StateChange]) -> None:
    """Handles the first `slot` after a silence that made the target unmeasured at `ended_at`. If the results
    were only delayed and left no gap, the earlier state is published for `ended_at`, which overrides
    "unmeasured". After a real gap, "unmeasured" is published again."""
    if slot <= ended_at + status.interval:
        status.missing_since = status.unmeasured_since = None
        if slot == ended_at and state == "unmeasured":
            return  # the slot publishes its own change
        if (run := status.run) is not None:  # if the run is confirmed, it must override this change too
            status.run = replace(run, pauses=(*run.pauses, Pause(ended_at, ended_at, ())))
    changes.append(_changed(ended_at, status.state, slot, ()))


def _notice_absence(
    status: TargetStatus, slot: int, gap: int, interval: int, changes: list[StateChange]
) -> None:
    """Records that slots before `slot` are absent, if `gap` (ms) is longer than the interval.

    The target becomes unmeasured if the gap is longer than two intervals.
    """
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
    """Makes the state of `run` the target's confirmed state, dated from the run's first slot.

    Unmeasured gaps (`pauses`) may have interrupted the run. When each gap ended, the target was reported as
    back in its old state, so those changes are now overridden with the new state. If this is the target's
    first confirmed state, the gaps were never published, so each gap's start is published as "unmeasured".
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
