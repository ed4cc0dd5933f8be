"""First-response deadlines: when a ticket is due, at risk, missed, answered in time or late.

A ticket permanently keeps the terms, plan and deployment that were known when it was recorded. If these terms
promise no support, the ticket has no deadline.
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
    """The rules for a ticket's deadlines: its support terms, their support hours, and its deployment."""

    version: str
    terms: SupportTerms
    hours: SupportHours
    deployment: Deployment

    def due(self, start: int, severity: Severity, rows: FirstResponseTerms | None = None) -> tuple[int, int]:
        """Returns the deadline for a wait that begins at `start`, and when the deadline is at risk (all ms).

        Both are NEVER if `severity` has no deadline. For a resolution deadline, pass the terms' resolution
        times as `rows`. Without `rows`, the first-response times apply.
        """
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
        """Whether a response deadline that runs from `start` (ms) counts all hours, not just business
        hours."""
        return severity in self.terms.always_open or self._out_of_hours(start, severity) is not None

    def _out_of_hours(self, start: int, severity: Severity) -> str | None:
        """Returns the terms' `out_of_hours` response time if support is closed at `start` (ms).

        Returns None if support is open then, or if the terms have no such time for `severity`.
        """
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
    """The state of the deadline by which a ticket must be closed. Times are in ms.

    `resolved_at` is when the ticket was closed, or NEVER while it is open. The other fields mean the same as
    the first-response fields of `TicketHistory`, where they are documented.
    """

    due_at: int = NEVER
    at_risk_at: int = NEVER
    revision: int = 0
    risks_published: tuple[int, ...] = ()
    missed: bool = False
    timer_at: int | None = None
    resolved_at: int = NEVER


class TicketEnding(Struct, array_like=True, gc=False):
    """When a ticket was answered, withdrawn and closed (ms); NEVER for whatever has not happened.

    The values do not depend on the order in which the events arrived.
    """

    answered_at: int = NEVER
    withdrawn_at: int = NEVER
    closed_at: int = NEVER
    status_at: int = -NEVER
    """When the ticket was last closed or reopened (ms)."""


class TicketHistory(Struct, array_like=True, gc=False):
    """A ticket's history so far. If no subscription covers it, only `account`, `kind` and `work` matter."""

    account: str
    subscription: str
    covered: bool
    kind: TicketKind
    severity: Severity
    received_at: int
    deployment: Deployment = "cloud"
    terms: int = 0
    """The `number` of the version of the terms that applies to the ticket."""
    due_at: int = 0
    """The deadline for the first response (ms); NEVER if the ticket's severity has no deadline."""
    at_risk_at: int = 0
    revision: int = 0
    """The revision number of the response deadline; 0 if the ticket never had a deadline."""
    risks_published: tuple[int, ...] = ()
    """Each `due_at` for which `ResponseAtRisk` was emitted."""
    missed: bool = False
    withdrawn: bool = False
    response_at: int | None = None
    """When the earliest response was sent (ms); None if there has been no response."""
    work: dict[str, WorkEntry] = {}
    timer_at: int | None = None
    """When the response deadline will next become at risk or missed (ms); None if no timer is running."""
    plan: str | None = None
    zone: str = BUILT_IN.zone
    """The terms' time zone when the ticket was recorded, kept in case the first terms then change it."""
    around_the_clock: bool = False
    """Whether the response deadline counts all hours, not just business hours."""
    ending: TicketEnding | None = None
    """The times of the ticket's answer, withdrawal and closing. They are tracked only if the ticket's terms
    promise resolution times or a credit for late responses. Otherwise this is None."""
    resolution: Resolution | None = None

    @property
    def has_deadline(self) -> bool:
        """Whether the ticket has a deadline for its first response."""
        return self.revision > 0 and self.due_at < NEVER

    @property
    def waiting(self) -> bool:
        """Whether the response deadline is still running: the ticket is not answered, missed or withdrawn."""
        return self.has_deadline and self.response_at is None and not self.missed and not self.withdrawn


def set_first_deadline(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseDue:
    """Sets the response deadline of a new covered ticket, and returns its `ResponseDue`.

    The caller must emit the event only if `ticket.has_deadline` is true afterwards.
    """
    ticket.due_at, ticket.at_risk_at = terms.due(ticket.received_at, ticket.severity)
    ticket.around_the_clock = terms.runs_around_the_clock(ticket.received_at, ticket.severity)
    ticket.revision = 1 if ticket.due_at < NEVER else 0
    _set_timer(ticket, terms)
    return _response_due(name, ticket, terms)


def change_severity(
    name: str, ticket: TicketHistory, terms: ResponseTerms | None, severity: Severity, at: int
) -> list[ResponseDue | DeadlineLifted]:
    """Changes the ticket's severity at `at` (ms). The response deadline can move only if the ticket is not
    yet answered, missed or withdrawn."""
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
    return _RANK[severity] > _RANK[other]


def move_deadline(
    deadline: TicketHistory | Resolution,
    ticket: TicketHistory,
    terms: ResponseTerms,
    rows: FirstResponseTerms | None,
    before: Severity,
    at: int,
) -> bool:
    """Moves `deadline` after the ticket's severity changed at `at` (ms). `before` is the old severity.
    Returns whether the deadline moved.

    If the severity rose, the time allowed for the new severity runs from the change, and the deadline can
    only move earlier. If the severity fell, the allowed time runs from the ticket's receipt, and the deadline
    can only move later. A change after the deadline has no effect.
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
    """Records a response that was sent at `at` (ms), and returns `ResponseMet` or `ResponseLate`.

    Only the earliest response counts. A response that is recorded after the ticket's withdrawal is ignored.
    """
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
    """Marks the ticket as withdrawn and stops its timer. A deadline that was already missed stays missed."""
    ticket.withdrawn = True
    ticket.timer_at = None


def on_due(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseAtRisk | ResponseMissed:
    """Handles the ticket's timer when it fires. Returns `ResponseAtRisk` first, then `ResponseMissed`."""
    event = ResponseMissed if pass_timer(ticket) else ResponseAtRisk
    _set_timer(ticket, terms)
    return event(ticket.account, ticket.subscription, name, Instant(ticket.due_at), POSITION_PENDING)


def pass_timer(deadline: TicketHistory | Resolution) -> bool:
    """Advances a deadline whose timer is due: first to "at risk", the next time to "missed".

    Returns whether the deadline is now missed.
    """
    deadline.missed = deadline.due_at in deadline.risks_published
    if not deadline.missed:
        deadline.risks_published += (deadline.due_at,)
    return deadline.missed


def next_timer(deadline: TicketHistory | Resolution, terms: ResponseTerms) -> int | None:
    """When a running deadline will next become at risk or missed (ms); None if there is no deadline."""
    if deadline.due_at in deadline.risks_published:  # a timely action may be recorded a little later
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
