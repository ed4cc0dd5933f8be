"""First-response deadlines: when a ticket is due, at risk, missed, answered in time or late.

The terms, the plan and the deployment that were known when the ticket was recorded apply to it for ever.
Under terms without support it has no deadline.
"""

from __future__ import annotations

from msgspec import Struct

from garant.events import (
    POSITION_PENDING,
    DeadlineLifted,
    Deployment,
    ResponseAtRisk,
    ResponseDue,
    ResponseLate,
    ResponseMet,
    ResponseMissed,
    Severity,
    TicketKind,
)
from garant.terms import BUILT_IN, NEXT_BUSINESS_DAY, FirstResponseTerms, SupportTerms, minutes_of_allowance
from garant.time import MINUTE, Instant
from services.sla.projections.measures.support_hours import SupportHours
from services.sla.projections.measures.timeline import NEVER

_RANK: dict[str, int] = {"limited": 0, "moderate": 1, "serious": 2, "down": 3}


class ResponseTerms(Struct, frozen=True):
    """What applies to a ticket: a version of the support terms, its support hours, and the deployment."""

    version: str
    terms: SupportTerms
    hours: SupportHours
    deployment: Deployment

    def due(self, start: int, severity: Severity, rows: FirstResponseTerms | None = None) -> tuple[int, int]:
        """Returns when a wait that begins at `start` is due, and when it is at risk (ms); NEVER without a
        deadline. `rows` are the allowances for a resolution; None stands for the first response."""
        out_of_hours = None if rows else self._out_of_hours(start, severity)
        written = out_of_hours or self._allowance(rows or self.terms.first_response, severity)
        if written is None:
            return NEVER, NEVER
        if written == NEXT_BUSINESS_DAY:
            allowance = self.hours.between(start, self.hours.next_closing(start))
        else:
            allowance = minutes_of_allowance(written, self.terms) * MINUTE
        at_risk = -(-allowance * self.terms.at_risk_percent // 100)
        if out_of_hours or severity in self.terms.always_open:
            return start + allowance, start + at_risk
        return self.hours.after(start, allowance), self.hours.after(start, at_risk)

    def runs_around_the_clock(self, start: int, severity: Severity) -> bool:
        """Whether the wait for a first response that begins at `start` (ms) runs in elapsed time."""
        return severity in self.terms.always_open or self._out_of_hours(start, severity) is not None

    def _out_of_hours(self, start: int, severity: Severity) -> str | None:
        """The allowance that replaces the ordinary one because support is closed at `start` (ms), if any."""
        if (rows := self.terms.out_of_hours) is None or self.hours.between(start, start + 1):
            return None
        return self._allowance(rows, severity)

    def _allowance(self, rows: FirstResponseTerms, severity: Severity) -> str | None:
        allowance: str | None = getattr(
            rows.cloud if self.deployment == "cloud" else rows.on_premises, severity
        )
        return allowance


class WorkEntry(Struct, array_like=True, gc=False):
    """Work on a ticket: its minutes, and when it was done (ms)."""

    minutes: int
    at: int


class Resolution(Struct, array_like=True, gc=False):
    """The deadline for closing a ticket. The fields mean what they do for its first response."""

    due_at: int = NEVER
    at_risk_at: int = NEVER
    revision: int = 0
    risks_published: tuple[int, ...] = ()
    missed: bool = False
    timer_at: int | None = None
    resolved_at: int = NEVER


class TicketEnding(Struct, array_like=True, gc=False):
    """When a ticket was answered, withdrawn and closed (ms), in whichever order that was told; else NEVER."""

    answered_at: int = NEVER
    withdrawn_at: int = NEVER
    closed_at: int = NEVER
    status_at: int = -NEVER
    """When it was last closed or reopened."""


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
    """NEVER where the terms give its severity no deadline."""
    at_risk_at: int = 0
    revision: int = 0
    """That of the deadline; 0 if there never was one."""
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
    ending: TicketEnding | None = None
    """Only under terms with a late credit or resolution times."""
    resolution: Resolution | None = None

    @property
    def has_deadline(self) -> bool:
        """Whether its first response has a deadline."""
        return self.revision > 0 and self.due_at < NEVER

    @property
    def waiting(self) -> bool:
        """Whether a first response is still awaited in time."""
        return self.has_deadline and self.response_at is None and not self.missed and not self.withdrawn


def set_first_deadline(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseDue:
    """Gives a covered ticket its first deadline. The event is to be emitted only if it `has_deadline`."""
    ticket.due_at, ticket.at_risk_at = terms.due(ticket.received_at, ticket.severity)
    ticket.around_the_clock = terms.runs_around_the_clock(ticket.received_at, ticket.severity)
    ticket.revision = 1 if ticket.due_at < NEVER else 0
    _set_timer(ticket, terms)
    return _response_due(name, ticket, terms)


def change_severity(
    name: str, ticket: TicketHistory, terms: ResponseTerms | None, severity: Severity, at: int
) -> list[ResponseDue | DeadlineLifted]:
    """Changes the severity, and the deadline with it while a response is awaited."""
    before, ticket.severity = ticket.severity, severity
    if severity == before or not ticket.covered or terms is None:
        return []
    is_open = ticket.response_at is None and not ticket.missed and not ticket.withdrawn
    if is_open and move_deadline(ticket, ticket, terms, None, before, at):
        start = at if is_higher(severity, before) else ticket.received_at
        ticket.around_the_clock = terms.runs_around_the_clock(start, severity)
    elif ticket.due_at == NEVER:
        return []
    ticket.revision += 1
    _set_timer(ticket, terms)
    if ticket.due_at < NEVER:
        return [_response_due(name, ticket, terms)]
    return [
        DeadlineLifted(
            ticket.account, ticket.subscription, name, ticket.revision, "response", POSITION_PENDING
        )
    ]


def is_higher(severity: Severity, other: Severity) -> bool:
    """Whether `severity` is more urgent than `other`."""
    return _RANK[severity] > _RANK[other]


def move_deadline(
    deadline: TicketHistory | Resolution,
    ticket: TicketHistory,
    terms: ResponseTerms,
    rows: FirstResponseTerms | None,
    before: Severity,
    at: int,
) -> bool:
    """Moves a deadline of a ticket that had another severity `before` an instant. Returns whether it did.

    A higher severity makes it due after the new allowance from the change on, a lower one after the new
    allowance from the receipt on. The first never moves the deadline later, the second never earlier. A
    change after the deadline does not move it.
    """
    if at > deadline.due_at:
        return False
    raised = is_higher(ticket.severity, before)
    due = terms.due(at if raised else ticket.received_at, ticket.severity, rows)
    if moves := due[0] < deadline.due_at if raised else due[0] > deadline.due_at:
        deadline.due_at, deadline.at_risk_at = due
    return moves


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
    if ticket.due_at == NEVER:
        return []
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
    event = ResponseMissed if pass_timer(ticket) else ResponseAtRisk
    _set_timer(ticket, terms)
    return event(ticket.account, ticket.subscription, name, Instant(ticket.due_at), POSITION_PENDING)


def pass_timer(deadline: TicketHistory | Resolution) -> bool:
    """Puts a deadline at risk, or misses one that was. Returns whether it is missed."""
    deadline.missed = deadline.due_at in deadline.risks_published
    if not deadline.missed:
        deadline.risks_published += (deadline.due_at,)
    return deadline.missed


def next_timer(deadline: TicketHistory | Resolution, terms: ResponseTerms) -> int | None:
    """When a deadline that is still open is next at risk or missed (ms)."""
    if deadline.due_at in deadline.risks_published:  # what was done in time may be recorded a little later
        return deadline.due_at + terms.terms.news_grace_minutes * MINUTE + 1
    return deadline.at_risk_at if deadline.due_at < NEVER else None


def _set_timer(ticket: TicketHistory, terms: ResponseTerms) -> None:
    ticket.timer_at = next_timer(ticket, terms) if ticket.waiting else None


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
