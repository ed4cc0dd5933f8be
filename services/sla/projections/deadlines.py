"""First-response deadlines: when a ticket is due, at risk, missed, answered in time or late.

The terms, the plan and the deployment that were known when the ticket was recorded apply to it for ever.
Under terms without support it has no deadline.
"""

from __future__ import annotations

from msgspec import Struct

from services.sla.projections.support_hours import SupportHours
from shared.events import (
    POSITION_PENDING,
    Deployment,
    ResponseAtRisk,
    ResponseDue,
    ResponseLate,
    ResponseMet,
    ResponseMissed,
    Severity,
    TicketKind,
)
from shared.terms.model import BUILT_IN, SupportTerms, minutes_of_allowance
from shared.time import MINUTE, Instant

_RANK: dict[str, int] = {"limited": 0, "moderate": 1, "serious": 2, "down": 3}


class ResponseTerms(Struct, frozen=True):
    """What applies to a ticket: a version of the support terms, its support hours, and the deployment."""

    version: str
    terms: SupportTerms
    hours: SupportHours
    deployment: Deployment

    def due(self, start: int, severity: Severity) -> tuple[int, int]:
        """Returns when a response is due for a wait that begins at `start`, and when it is at risk (ms)."""
        rows = self.terms.first_response
        row = rows.cloud if self.deployment == "cloud" else rows.on_premises
        allowance = minutes_of_allowance(getattr(row, severity), self.terms) * MINUTE
        at_risk = allowance * self.terms.at_risk_percent // 100
        if severity in self.terms.always_open:
            return start + allowance, start + at_risk
        return self.hours.after(start, allowance), self.hours.after(start, at_risk)


class WorkEntry(Struct, array_like=True, gc=False):
    """Work on a ticket: its minutes, and when it was done (ms)."""

    minutes: int
    at: int


class TicketHistory(Struct, array_like=True, gc=False):
    """A ticket's history so far. Only account, kind and work matter for a ticket that is not covered."""

    account: str
    subscription: str
    covered: bool
    kind: TicketKind
    severity: Severity
    received_at: int
    deployment: Deployment = "cloud"
    terms: int = 0
    """The number of the version of the terms that applies."""
    due_at: int = 0
    at_risk_at: int = 0
    revision: int = 0
    """That of the deadline; 0 if there is none."""
    risks_published: tuple[int, ...] = ()
    """Each `due_at` for which `ResponseAtRisk` was emitted."""
    missed: bool = False
    withdrawn: bool = False
    response_at: int | None = None
    """The earliest response."""
    work: dict[str, WorkEntry] = {}
    timer_at: int | None = None
    """When the ticket is next at risk or missed (ms), unless something happens before."""
    plan: str | None = None
    zone: str = BUILT_IN.zone
    """That of the terms when the ticket was recorded: the first published terms may choose another."""
    around_the_clock: bool = False
    """Whether the allowance that gave `due_at` runs in elapsed time."""

    @property
    def waiting(self) -> bool:
        """Whether a first response is still awaited in time."""
        return self.revision > 0 and self.response_at is None and not self.missed and not self.withdrawn


def set_first_deadline(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseDue:
    """Gives a covered ticket its first deadline."""
    ticket.due_at, ticket.at_risk_at = terms.due(ticket.received_at, ticket.severity)
    ticket.around_the_clock = ticket.severity in terms.terms.always_open
    ticket.revision = 1
    _set_timer(ticket, terms)
    return _response_due(name, ticket, terms)


def change_severity(
    name: str, ticket: TicketHistory, terms: ResponseTerms | None, severity: Severity, at: int
) -> list[ResponseDue]:
    """Changes the severity, and the deadline with it while a response is awaited.

    A higher severity makes the response due after the new allowance from the change on, a lower one after the
    new allowance from the receipt on. The first never moves the deadline later, the second never earlier. A
    change after the deadline does not move it.
    """
    if severity == ticket.severity:
        return []
    raised = _RANK[severity] > _RANK[ticket.severity]
    ticket.severity = severity
    if not ticket.covered or terms is None:
        return []
    ticket.revision += 1
    if ticket.waiting and at <= ticket.due_at:
        due = terms.due(at if raised else ticket.received_at, severity)
        if due[0] < ticket.due_at if raised else due[0] > ticket.due_at:
            ticket.due_at, ticket.at_risk_at = due
            ticket.around_the_clock = severity in terms.terms.always_open
        _set_timer(ticket, terms)
    return [_response_due(name, ticket, terms)]


def record_response(
    name: str, ticket: TicketHistory, terms: ResponseTerms | None, at: int
) -> list[ResponseMet | ResponseLate]:
    """Records a response sent at `at` (ms). The earliest of several counts, and none after a withdrawal."""
    if not ticket.covered or terms is None or ticket.withdrawn:
        return []
    if ticket.response_at is not None and at >= ticket.response_at:
        return []
    ticket.response_at = at
    ticket.timer_at = None
    ids = ticket.account, ticket.subscription, name, Instant(ticket.due_at), Instant(at)
    if at <= ticket.due_at:
        return [ResponseMet(*ids, POSITION_PENDING)]
    late_by = at - ticket.due_at if ticket.around_the_clock else terms.hours.between(ticket.due_at, at)
    return [ResponseLate(*ids, late_by, POSITION_PENDING)]


def withdraw(ticket: TicketHistory) -> None:
    """Ends the wait. A deadline that was missed before stays missed."""
    ticket.withdrawn = True
    ticket.timer_at = None


def on_due(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseAtRisk | ResponseMissed:
    """Returns what happens at the ticket's `timer_at`: its deadline is at risk, or missed."""
    ids = ticket.account, ticket.subscription, name, Instant(ticket.due_at)
    event: ResponseAtRisk | ResponseMissed
    if ticket.due_at not in ticket.risks_published:
        ticket.risks_published += (ticket.due_at,)
        event = ResponseAtRisk(*ids, POSITION_PENDING)
    else:
        ticket.missed = True
        event = ResponseMissed(*ids, POSITION_PENDING)
    _set_timer(ticket, terms)
    return event


def _set_timer(ticket: TicketHistory, terms: ResponseTerms) -> None:
    if not ticket.waiting:
        ticket.timer_at = None
    elif ticket.due_at not in ticket.risks_published:
        ticket.timer_at = ticket.at_risk_at
    else:  # a response that was sent in time may be recorded a little later
        ticket.timer_at = ticket.due_at + terms.terms.news_grace_minutes * MINUTE + 1


def _response_due(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseDue:
    return ResponseDue(
        ticket.account,
        ticket.subscription,
        name,
        ticket.revision,
        ticket.severity,
        Instant(ticket.due_at),
        Instant(ticket.at_risk_at),
        terms.version,
        POSITION_PENDING,
    )
