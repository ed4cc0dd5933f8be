"""First-response deadlines: when a ticket is due, at risk, missed, answered in time or late.

A ticket permanently keeps the terms, plan and deployment that were known when it became covered. If these
terms promise no support, the ticket has no deadline.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from garant.events import (
    POSITION_PENDING,
    DeadlineLifted,
    Deployment,
    EmittedEvent,
    ResponseAtRisk,
    ResponseDue,
    ResponseLate,
    ResponseMet,
    ResponseMissed,
    Severity,
    TicketKind,
)
from garant.terms import BUILT_IN, NEXT_BUSINESS_DAY, FirstResponseTerms, SupportTerms, minutes_of_allowance
from garant.time import HOUR, MINUTE, Instant
from services.sla.projections.measures.support_hours import SupportHours
from services.sla.projections.measures.timeline import NEVER

_RANK: dict[str, int] = {"limited": 0, "moderate": 1, "serious": 2, "down": 3}
_RETURN_MS = HOUR
"""A ticket that returns to a severity within this time gets back the deadlines that it had."""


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
        written = self._allowance(rows, severity) if rows else self.promised_time(start, severity)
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

    def promised_time(self, start: int, severity: Severity) -> str | None:
        """The time for a first response to a wait that begins at `start` (ms), as the terms write it, such as
        "4h". None if `severity` has no deadline."""
        return self._out_of_hours(start, severity) or self._allowance(self.terms.first_response, severity)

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


class Basis(Struct, frozen=True, array_like=True, gc=False):
    """What has set a deadline: the time that `severity` allows, counted from `since` (ms)."""

    since: int = 0
    severity: Severity = "limited"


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
    basis: Basis = Basis()
    left: dict[Severity, tuple[int, Basis]] = {}
    closed: tuple[tuple[int, int], ...] = ()
    """The spans in which the ticket was closed before it was reopened."""


class OutsideChange(Struct, frozen=True, array_like=True, gc=False):
    """A change of a ticket's deadlines by a journal entry that is not about the ticket. A replay of the
    ticket alone must repeat it. If neither of the last two fields is set, the entry is the marker."""

    offset: int
    recorded_at: int
    covered_by: str | None = None
    """The subscription that turned out to cover the ticket."""
    merged: Resolution | None = None
    """The resolution deadline of a ticket that was merged into this one."""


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
    """A ticket's history so far. While no subscription covers it, it has no terms and no deadlines."""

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
    """The times of the ticket's answer, withdrawal and closing. They are tracked only if the ticket is
    uncovered, or if its terms promise resolution times or a credit for late responses."""
    resolution: Resolution | None = None
    basis: Basis = Basis()
    """What has set the response deadline. Before the marker, `due_at` can differ from what this gives."""
    left: dict[Severity, tuple[int, Basis]] = {}
    """For each earlier severity, when the ticket last left it (ms), and the basis that it had then."""
    void: bool = False
    """Whether the ticket was withdrawn as spam or as a duplicate, and so counts in no figure."""
    offers: tuple[str, ...] = ()
    """For an uncovered ticket, the subscriptions that have turned out to be in service on its day."""
    predecessor: str | None = None
    """The earlier subscription of a ticket that was merged into this one with its work."""
    outside_changes: tuple[OutsideChange, ...] = ()
    covered_at: int | None = None
    """When a ticket that was opened as uncovered became covered (ms). No deadline runs from before then."""
    timers_from: int = 0
    """No timer fires before this time (ms), because the past events of a moved ticket are still arriving."""

    @property
    def late_cover(self) -> OutsideChange | None:
        """The change that covered a ticket which was opened as uncovered."""
        return next((one for one in self.outside_changes if one.covered_by), None)

    @property
    def counts_under(self) -> str:
        """The subscription for which, or for whose successors, the ticket's work counts."""
        return self.predecessor or self.subscription

    @property
    def has_deadline(self) -> bool:
        """Whether the ticket has a deadline for its first response."""
        return self.revision > 0 and self.due_at < NEVER

    @property
    def waiting(self) -> bool:
        """Whether the response deadline is still running: the ticket is not answered, missed or withdrawn."""
        return self.has_deadline and self.response_at is None and not self.missed and not self.withdrawn


def set_first_deadline(name: str, ticket: TicketHistory, terms: ResponseTerms, since: int) -> ResponseDue:
    """Sets the response deadline of a ticket that is covered from `since` (ms), and returns its
    `ResponseDue`. The caller must emit the event only if `ticket.has_deadline` is true afterwards."""
    ticket.basis = Basis(since, ticket.severity)
    ticket.due_at, ticket.at_risk_at = terms.due(since, ticket.severity)
    ticket.around_the_clock = terms.runs_around_the_clock(since, ticket.severity)
    ticket.revision = 1 if ticket.due_at < NEVER else 0
    _set_timer(ticket, terms)
    return _response_due(name, ticket, terms)


def restore_ticket(home: TicketHistory, new: TicketHistory) -> TicketHistory:
    """Returns the `new` ticket with the terms and deadlines of `home`, the withdrawn ticket that it once was.
    Work is left out, and so are a covered ticket's response and closing: support publishes them again."""
    anew: dict[str, Any] = {"revision": 0, "risks_published": (), "missed": False, "timer_at": None}
    return replace(
        home,
        **anew,
        kind=new.kind,
        severity=new.severity,
        timers_from=new.timers_from,
        withdrawn=False,
        response_at=None,
        work={},
        ending=home.ending and (TicketEnding() if home.covered else replace(home.ending, withdrawn_at=NEVER)),
        resolution=home.resolution and replace(home.resolution, **anew, resolved_at=NEVER),
        outside_changes=(),
    )


def change_severity(
    name: str, ticket: TicketHistory, terms: ResponseTerms | None, before: Severity, at: int, corrected: bool
) -> list[ResponseDue | DeadlineLifted]:
    """Follows a change of the ticket's severity from `before` at `at` (ms). The response deadline can move
    only if the ticket is not yet answered, missed or withdrawn. `corrected` is true after the marker."""
    if ticket.severity == before or not ticket.covered or terms is None:
        return []
    is_open = ticket.response_at is None and not ticket.missed and not ticket.withdrawn

    def find_due(basis: Basis) -> tuple[int, int]:
        return terms.due(basis.since, basis.severity)

    if is_open and (basis := move_deadline(ticket, ticket, find_due, before, at, corrected)):
        ticket.around_the_clock = terms.runs_around_the_clock(basis.since, basis.severity)
    elif ticket.due_at == NEVER:
        return []
    return [revise_deadline(name, ticket, terms)]


def correct_deadline(name: str, ticket: TicketHistory, terms: ResponseTerms) -> list[EmittedEvent]:
    """At the marker, gives a running response deadline the time that the corrected rules give."""
    since, severity = ticket.basis.since, ticket.basis.severity
    if not ticket.waiting or (due := terms.due(since, severity))[0] == ticket.due_at:
        return []
    ticket.due_at, ticket.at_risk_at = due
    ticket.around_the_clock = terms.runs_around_the_clock(since, severity)
    return [revise_deadline(name, ticket, terms)]


def revise_deadline(name: str, ticket: TicketHistory, terms: ResponseTerms) -> ResponseDue | DeadlineLifted:
    """Starts the next revision of the response deadline, and returns the event that publishes it."""
    ticket.revision += 1
    _set_timer(ticket, terms)
    return _response_due(name, ticket, terms) if ticket.due_at < NEVER else response_lifted(name, ticket)


def response_lifted(name: str, ticket: TicketHistory) -> DeadlineLifted:
    ids = ticket.account, ticket.subscription, name
    return DeadlineLifted(*ids, ticket.revision, "response", POSITION_PENDING)


def is_higher(severity: Severity, other: Severity) -> bool:
    return _RANK[severity] > _RANK[other]


def move_deadline(
    deadline: TicketHistory | Resolution,
    ticket: TicketHistory,
    find_due: Callable[[Basis], tuple[int, int]],
    before: Severity,
    at: int,
    corrected: bool,
) -> Basis | None:
    """Moves `deadline` after the ticket's severity changed at `at` (ms). `before` is the old severity.
    Returns the basis of the new deadline, or None if it has not moved.

    If the severity rose, the time allowed for the new severity runs from the change, and the deadline can
    only move earlier. If the severity fell, the allowed time runs from the ticket's receipt, and the deadline
    can only move later. A change after the deadline has no effect. Under the `corrected` rules, a return
    within an hour brings back the earlier deadline instead.
    """
    if at > deadline.due_at:
        return None
    left_at, earlier = deadline.left.pop(ticket.severity, (-NEVER, deadline.basis))
    deadline.left[before] = at, deadline.basis
    is_return, raised = at - left_at <= _RETURN_MS, is_higher(ticket.severity, before)
    since = at if raised else ticket.received_at
    since = max(since, ticket.covered_at or since)
    basis = earlier if is_return and corrected else Basis(since, ticket.severity)
    due, old = find_due(basis), deadline.due_at
    if moves := due[0] != old and ((is_return and corrected) or (due[0] < old) == raised):
        deadline.basis, (deadline.due_at, deadline.at_risk_at) = basis, due
    if is_return:  # the marker corrects a running deadline by its basis
        deadline.basis = earlier
    return basis if moves else None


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
    ticket.response_at, ticket.timer_at, ticket.left = at, None, {}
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


def make_void(name: str, ticket: TicketHistory) -> list[DeadlineLifted]:
    """Takes back the verdict on the first response to a withdrawn ticket, if there is one."""
    has_verdict = ticket.has_deadline and (ticket.missed or ticket.response_at is not None)
    ticket.void, ticket.missed, ticket.response_at = True, False, None
    ticket.revision += has_verdict
    return [response_lifted(name, ticket)] if has_verdict else []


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


def next_timer(
    deadline: TicketHistory | Resolution, ticket: TicketHistory, terms: ResponseTerms
) -> int | None:
    """When a running deadline will next become at risk or missed (ms); None if there is no deadline."""
    if deadline.due_at == NEVER:
        return None
    missed_at = deadline.due_at + terms.terms.news_grace_minutes * MINUTE + 1  # news takes a moment to arrive
    at = missed_at if deadline.due_at in deadline.risks_published else deadline.at_risk_at
    return max(at, ticket.timers_from) if ticket.timers_from else at


def _set_timer(ticket: TicketHistory, terms: ResponseTerms) -> None:
    ticket.timer_at = next_timer(ticket, ticket, terms) if ticket.waiting else None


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
