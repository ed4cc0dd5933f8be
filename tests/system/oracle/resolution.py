"""Deadlines for closing a ticket."""

from tests.system.oracle.clock import parse, show
from tests.system.oracle.history import TURNS, Event, Ticket
from tests.system.oracle.support import NO_DEADLINE, PlannedEvent, ResponsePlan


def closed_at(events: list[Event]) -> int | None:
    """When a ticket was closed, by the close or reopening with the latest `at`; None: it is open."""
    turns = [event for event in events if event["type"] in TURNS]
    turns.sort(key=lambda event: event["at"])
    return parse(turns[-1]["at"]) if turns and turns[-1]["type"] == "TicketClosed" else None


def plan_resolution(ticket: Ticket) -> list[PlannedEvent]:
    return ResolutionPlan(ticket).planned if ticket.support().get("resolution") else []


class ResolutionPlan(ResponsePlan):
    """The clock and the rules of severity are those of the first response."""

    name, table = "Resolution", "resolution"

    def __init__(self, ticket: Ticket) -> None:
        self.seen: list[Event] = []
        super().__init__(ticket)

    def _catch_up(self, _: int, events: list[Event]) -> None:
        """The ticket is open when it becomes covered, so of its turns only the last reopening matters."""
        self.seen = [event for event in events if event["type"] in TURNS][-1:]

    def _has_verdict(self) -> bool:
        return self.due != NO_DEADLINE and (self.missed or closed_at(self.seen) is not None)

    def _is_settled(self) -> bool:
        return self.missed or self.withdrawn or closed_at(self.seen) is not None

    def _plan_due(self, now: int) -> None:
        if not self._is_settled():
            super()._plan_due(now)

    def _apply(self, now: int, event: Event) -> None:
        if event["type"] == "Merged":
            if not self._is_settled() and event["instants"][0] < self.due:
                self.reached.add("resolution taken over")
                self.fair, self.spans, self.left = event["wait"], event["spans"], {}
                self.due, self.at_risk = event["instants"]
                self._plan_due(now)
        elif event["type"] != "FirstResponseSent":
            super()._apply(now, event)
        if self.withdrawn:
            return
        before = closed_at(self.seen)
        self.seen.append(event)
        closed = closed_at(self.seen)
        if closed == before:
            return
        if before is not None and closed is None:
            self.spans += ((before, parse(event["at"])),)
            self.missed = False
            if self.is_corrected and self._correct(now, "closed time"):
                return
        if self.due == NO_DEADLINE:
            return
        was_missed, self.missed = self.missed, closed is not None and closed > self.due
        if closed is None:
            self._plan_due(now)
        elif not self.missed:
            self._plan(now, "ResolutionMet", due_at=show(self.due), at=show(closed))
        elif not was_missed:
            self._plan(now, "ResolutionMissed", due_at=show(self.due))
