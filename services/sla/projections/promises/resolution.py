"""Resolution deadlines: by when a ticket has to be closed.

They are calculated like first-response deadlines. They never pause, and missing one earns no credit.
"""

from __future__ import annotations

from garant import events
from garant.events import POSITION_PENDING, EmittedEvent, Severity
from garant.time import Instant
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import (
    Resolution,
    ResponseTerms,
    TicketHistory,
    move_deadline,
    next_timer,
    pass_timer,
)


class ResolutionClock:
    """Updates a ticket's resolution deadline. The methods return the events to emit for each change."""

    def __init__(self, name: str, ticket: TicketHistory, state: Resolution, terms: ResponseTerms) -> None:
        self._ticket, self._state, self._terms = ticket, state, terms
        self._ids = ticket.account, ticket.subscription, name

    def start(self) -> list[EmittedEvent]:
        ticket, state, terms = self._ticket, self._state, self._terms
        state.due_at, state.at_risk_at = terms.due(
            ticket.received_at, ticket.severity, terms.terms.resolution
        )
        return self._announce()

    def change_severity(self, before: Severity, at: int) -> list[EmittedEvent]:
        """Moves an open ticket's resolution deadline after its severity changed from `before` at `at`
        (ms)."""
        state, terms = self._state, self._terms
        if not self._is_waiting or before == self._ticket.severity:
            return []
        has_moved = move_deadline(state, self._ticket, terms, terms.terms.resolution, before, at)
        if has_moved and state.due_at == NEVER:
            state.revision += 1
            return [events.DeadlineLifted(*self._ids, state.revision, "resolution", POSITION_PENDING)]
        return self._announce()

    def close(self, at: int) -> list[EmittedEvent]:
        """Records that the ticket was closed at `at` (ms), and decides whether it met its resolution
        deadline. To reopen it, pass NEVER: the earlier result is withdrawn, and the same deadline applies
        again."""
        state, was_missed = self._state, self._state.missed
        if self._ticket.withdrawn or at == state.resolved_at:
            return []
        state.resolved_at, state.missed = at, state.due_at < at < NEVER
        if NEVER in (at, state.due_at):
            return self._announce()
        if not state.missed:
            return [events.ResolutionMet(*self._ids, Instant(state.due_at), Instant(at), POSITION_PENDING)]
        return (
            []
            if was_missed
            else [events.ResolutionMissed(*self._ids, Instant(state.due_at), POSITION_PENDING)]
        )

    def on_due(self) -> list[EmittedEvent]:
        event = events.ResolutionMissed if pass_timer(self._state) else events.ResolutionAtRisk
        return [event(*self._ids, Instant(self._state.due_at), POSITION_PENDING)]

    def set_timer(self) -> None:
        self._state.timer_at = next_timer(self._state, self._terms) if self._is_waiting else None

    @property
    def _is_waiting(self) -> bool:
        return self._state.resolved_at == NEVER and not self._state.missed and not self._ticket.withdrawn

    def _announce(self) -> list[EmittedEvent]:
        state, severity, version = self._state, self._ticket.severity, self._terms.version
        if state.due_at == NEVER:
            return []
        state.revision += 1
        due = Instant(state.due_at), Instant(state.at_risk_at)
        return [events.ResolutionDue(*self._ids, state.revision, severity, *due, version, POSITION_PENDING)]
