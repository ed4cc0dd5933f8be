"""Resolution deadlines: by when a ticket has to be closed.

They are calculated like first-response deadlines. After the marker, time in which the ticket was closed does
not count. Missing one earns no credit.
"""

from __future__ import annotations

from garant import events
from garant.events import POSITION_PENDING, EmittedEvent, Severity
from garant.time import Instant
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import (
    Basis,
    Resolution,
    ResponseTerms,
    TicketHistory,
    move_deadline,
    next_timer,
    pass_timer,
)


class ResolutionClock:
    """Updates a ticket's resolution deadline. The methods return the events to emit for each change."""

    def __init__(
        self, name: str, ticket: TicketHistory, state: Resolution, terms: ResponseTerms, corrected: bool
    ) -> None:
        self._ticket, self._state, self._terms, self._corrected = ticket, state, terms, corrected
        self._ids = ticket.account, ticket.subscription, name

    def start(self) -> list[EmittedEvent]:
        """Starts the deadline, together with that of the first response."""
        state = self._state
        state.basis = self._ticket.basis
        state.due_at, state.at_risk_at = self._find_due(state.basis)
        return self.announce()

    def change_severity(self, before: Severity, at: int) -> list[EmittedEvent]:
        """Moves an open ticket's resolution deadline after its severity changed from `before` at `at`
        (ms)."""
        state, ticket = self._state, self._ticket
        if not self._is_waiting or before == ticket.severity:
            return []
        has_moved = move_deadline(state, ticket, self._find_due, before, at, self._corrected)
        return self._revise() if has_moved else self.announce()

    def close(self, at: int) -> list[EmittedEvent]:
        """Records that the ticket was closed at `at` (ms), and decides whether it met its resolution
        deadline."""
        state, was_missed = self._state, self._state.missed
        if self._ticket.withdrawn or at == state.resolved_at:
            return []
        state.resolved_at, state.missed = at, state.due_at < at
        if state.due_at == NEVER:
            return []
        if not state.missed:
            return [events.ResolutionMet(*self._ids, Instant(state.due_at), Instant(at), POSITION_PENDING)]
        return (
            []
            if was_missed
            else [events.ResolutionMissed(*self._ids, Instant(state.due_at), POSITION_PENDING)]
        )

    def reopen(self, at: int) -> list[EmittedEvent]:
        """Records that the ticket was reopened at `at` (ms). Its result is withdrawn, and the deadline runs
        again."""
        state = self._state
        if self._ticket.withdrawn or state.resolved_at == NEVER:
            return []
        state.closed += ((state.resolved_at, at),)
        state.resolved_at, state.missed = NEVER, False
        return self.correct() or self.announce()

    def correct(self) -> list[EmittedEvent]:
        """After the marker, gives a running deadline the time that the corrected rules give."""
        state = self._state
        if (
            not (self._corrected and self._is_waiting)
            or (due := self._find_due(state.basis))[0] == state.due_at
        ):
            return []
        state.due_at, state.at_risk_at = due
        return self._revise()

    def take_over(self, merged: Resolution) -> list[EmittedEvent]:
        """Takes the deadline of a ticket that was merged into this one, if that is earlier."""
        state = self._state
        if not self._is_waiting or merged.due_at >= state.due_at:
            return []
        state.basis, state.closed, state.left = merged.basis, merged.closed, {}
        state.due_at, state.at_risk_at = merged.due_at, merged.at_risk_at
        return self.announce()

    def make_void(self) -> list[EmittedEvent]:
        """Removes the deadline of a withdrawn ticket, and takes back the verdict, if there is one."""
        state = self._state
        has_verdict = state.due_at < NEVER and (state.missed or state.resolved_at < NEVER)
        state.due_at, state.missed = NEVER, False
        return self._revise() if has_verdict else []

    def on_due(self) -> list[EmittedEvent]:
        event = events.ResolutionMissed if pass_timer(self._state) else events.ResolutionAtRisk
        return [event(*self._ids, Instant(self._state.due_at), POSITION_PENDING)]

    def set_timer(self) -> None:
        self._state.timer_at = (
            next_timer(self._state, self._ticket, self._terms) if self._is_waiting else None
        )

    @property
    def _is_waiting(self) -> bool:
        return self._state.resolved_at == NEVER and not self._state.missed and not self._ticket.withdrawn

    def _find_due(self, basis: Basis) -> tuple[int, int]:
        """Returns the deadline and when it is at risk (ms)."""
        terms, hours = self._terms, self._terms.hours
        due_at, at_risk_at = terms.due(basis.since, basis.severity, terms.terms.resolution)

        def postpone(at: int) -> int:
            for closed_at, reopened_at in self._state.closed if self._corrected else ():
                if (since := max(closed_at, basis.since)) <= at < NEVER and since < reopened_at:
                    if basis.severity in terms.terms.always_open:
                        at += reopened_at - since
                    else:
                        at = hours.after(reopened_at, hours.between(since, at))
            return at

        return postpone(due_at), postpone(at_risk_at)

    def _revise(self) -> list[EmittedEvent]:
        if self._state.due_at < NEVER:
            return self.announce()
        self._state.revision += 1
        return [events.DeadlineLifted(*self._ids, self._state.revision, "resolution", POSITION_PENDING)]

    def announce(self) -> list[EmittedEvent]:
        """Publishes the deadline as its next revision, if there is one."""
        state, severity, version = self._state, self._ticket.severity, self._terms.version
        if state.due_at == NEVER:
            return []
        state.revision += 1
        due = Instant(state.due_at), Instant(state.at_risk_at)
        return [events.ResolutionDue(*self._ids, state.revision, severity, *due, version, POSITION_PENDING)]
