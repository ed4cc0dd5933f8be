"""Deadlines for closing a ticket."""

from tests.oracle.clock import parse, show
from tests.oracle.history import Event, Ticket
from tests.oracle.support import NO_DEADLINE, PlannedEvent, ResponsePlan


def closed_at(events: list[Event]) -> int | None:
    """When a ticket was closed, by the close or reopening with the latest `at`; None: it is open."""
    turns = [event for event in events if event["type"] in ("TicketClosed", "TicketReopened")]
    turns.sort(key=lambda event: event["at"])
    return parse(turns[-1]["at"]) if turns and turns[-1]["type"] == "TicketClosed" else None


def plan_resolution(ticket: Ticket) -> list[PlannedEvent]:
    return _ResolutionPlan(ticket).planned if ticket.support().get("resolution") else []


class _ResolutionPlan(ResponsePlan):
    """The clock and the rules of severity are those of the first response."""

    name, table = "Resolution", "resolution"

    def __init__(self, ticket: Ticket) -> None:
        self.seen: list[Event] = []
        super().__init__(ticket)

    def _is_settled(self) -> bool:
        return self.missed or self.withdrawn or closed_at(self.seen) is not None

    def _plan_due(self, now: int) -> None:
        if not self._is_settled():
            super()._plan_due(now)

    def _apply(self, now: int, event: Event) -> None:
        if event["type"] != "FirstResponseSent":
            super()._apply(now, event)
        before = closed_at(self.seen)
        self.seen.append(event)
        closed = closed_at(self.seen)
        if closed == before or self.withdrawn or self.due == NO_DEADLINE:
            return
        was_missed, self.missed = self.missed, closed is not None and closed > self.due
        if closed is None:
            self._plan_due(now)
        elif not self.missed:
            self._plan(now, "ResolutionMet", due_at=show(self.due), at=show(closed))
        elif not was_missed:
            self._plan(now, "ResolutionMissed", due_at=show(self.due))
