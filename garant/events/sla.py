"""The events that the SLA service emits. Each event names the journal entry that caused it."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Annotated, Any, Literal

from msgspec import Meta, Struct

from garant.choices import PeriodLength, Severity
from garant.events.fields import CreditCause, CreditId, Currency, Duration, Id, Int32, Offset
from garant.events.journal import Source
from garant.money import Amount
from garant.time import Instant


class JournalPosition(Struct, frozen=True, gc=False):
    """The journal entry that caused an event, and the event's index among all events that this entry caused.

    `digest` is the running SHA-256, in hexadecimal, of all journal entries up to and including this entry,
    and of all events that were emitted before this event.
    """

    partition: Int32
    offset: Offset
    index: Int32
    digest: Annotated[str, Meta(max_length=64)]


POSITION_PENDING = JournalPosition(0, 0, 0, "")
"""The placeholder for an event's `journal` field. The projection replaces it when it emits the event."""


class QuarterFigures(Struct, frozen=True, gc=False):
    """The uptime figures of a whole calendar quarter or year, for terms that promise uptime by quarter or by
    year."""

    window_ms: Duration
    excluded_ms: Duration
    unmeasured_ms: Duration
    down_ms: Duration
    uptime_percent: Annotated[str, Meta(max_length=10)] | None
    met: bool | None


class EndOfPeriod:
    """A mixin that says which uptime period ends with a month: just the month, or also a quarter or year. A
    quarter or year counts only if the terms promise uptime for that period."""

    __slots__ = ()
    if TYPE_CHECKING:
        quarter: QuarterFigures | None
        year: QuarterFigures | None

    @property
    def longer(self) -> QuarterFigures | None:
        """The figures of the quarter or year that ends with this month, or None if the month has no such
        figures."""
        return self.year or self.quarter

    @property
    def length(self) -> PeriodLength:
        """The length of the period that this month closes: "year", "quarter", or otherwise "month"."""
        return "year" if self.year else "quarter" if self.quarter else "month"


class MonthClosed(Struct, EndOfPeriod, frozen=True, gc=False, omit_defaults=True, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    month: Id
    revision: Int32
    window_ms: Duration
    excluded_ms: Duration
    unmeasured_ms: Duration
    down_ms: Duration
    uptime_percent: Annotated[str, Meta(max_length=10)] | None
    met: bool | None
    terms: Id
    journal: JournalPosition
    quarter: QuarterFigures | None = None
    """The figures of the whole quarter, if the terms promise uptime by quarter. They are set only on the
    quarter's last month, or on the subscription's last month if the subscription ends earlier."""
    may_terminate: bool = False
    """Whether the uptime period that ends with this month gives the customer the right to terminate."""
    year: QuarterFigures | None = None
    """The figures of the whole year, if the terms promise uptime by year. They are set only on the year's
    last month, or on the subscription's last month if the subscription ends earlier."""


class CreditGranted(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The SLA service has granted a new credit. This event is the credit's first revision."""

    account: Id
    subscription: Id
    credit: CreditId
    revision: Int32
    cause: CreditCause
    period: Id
    amount: Amount
    total: Amount
    currency: Currency
    terms: Id
    calculation: dict[str, Any]
    journal: JournalPosition


class CreditAdjusted(CreditGranted, frozen=True, tag=True, tag_field="type"):
    """The SLA service has revised a credit. `amount` is the difference from the previous total, and can be
    negative."""


class ResponseDue(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    ticket: Id
    revision: Int32
    severity: Severity
    due_at: Instant
    at_risk_at: Instant
    terms: Id
    journal: JournalPosition


class ResponseAtRisk(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    journal: JournalPosition


class ResponseMet(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    at: Instant
    journal: JournalPosition


class ResponseMissed(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    journal: JournalPosition


class ResponseLate(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    at: Instant
    late_by_ms: Duration
    journal: JournalPosition


class ResolutionDue(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The ticket is open, and has to be closed by `due_at`. For a reopened ticket, this event cancels an
    earlier `ResolutionMet` or `ResolutionMissed`."""

    account: Id
    subscription: Id
    ticket: Id
    revision: Int32
    severity: Severity
    due_at: Instant
    at_risk_at: Instant
    terms: Id
    journal: JournalPosition


class ResolutionAtRisk(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The ticket is still open, and `at_risk_percent` of the time that the terms allow for its resolution has
    passed."""

    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    journal: JournalPosition


class ResolutionMet(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The ticket was closed in time."""

    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    at: Instant
    journal: JournalPosition


class ResolutionMissed(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The ticket was not closed in time."""

    account: Id
    subscription: Id
    ticket: Id
    due_at: Instant
    journal: JournalPosition


class DeadlineLifted(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The ticket has no response or resolution deadline from now on, and any verdict on it is taken back. Its
    severity has no such deadline, or it was withdrawn as void. This counts as the deadline's next
    `revision`."""

    account: Id
    subscription: Id
    ticket: Id
    revision: Int32
    deadline: Literal["response", "resolution"]
    journal: JournalPosition


class TicketUncovered(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    journal: JournalPosition


class QuotaOpened(Struct, frozen=True, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    year_starts_on: date
    quota_minutes: Int32
    used_minutes: Int32
    terms: Id
    journal: JournalPosition


class QuotaChanged(QuotaOpened, frozen=True, tag=True, tag_field="type"):
    """The support minutes that a subscription year includes have changed, for example because the price has
    changed."""


class QuotaUsed(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    year_starts_on: date
    ticket: Id
    used_minutes: Int32
    quota_minutes: Int32
    journal: JournalPosition


class QuotaWarned(Struct, frozen=True, tag=True, tag_field="type"):
    account: Id
    subscription: Id
    year_starts_on: date
    percent: Int32
    used_minutes: Int32
    quota_minutes: Int32
    journal: JournalPosition


class QuotaRestored(QuotaWarned, frozen=True, tag=True, tag_field="type"):
    pass


class TermsNoticeDue(Struct, frozen=True, tag=True, tag_field="type"):
    account: Id
    version: Id
    effective_on: date
    journal: JournalPosition


class EventRejected(Struct, frozen=True, tag=True, tag_field="type"):
    """The SLA service rejected an event because it was invalid or contradicted the earlier history. The
    rejected event had no effect."""

    reason: str
    source: Source | None
    journal: JournalPosition


Credit = CreditGranted | CreditAdjusted
EmittedEvent = (
    MonthClosed
    | CreditGranted
    | CreditAdjusted
    | ResponseDue
    | ResponseAtRisk
    | ResponseMet
    | ResponseMissed
    | ResponseLate
    | ResolutionDue
    | ResolutionAtRisk
    | ResolutionMet
    | ResolutionMissed
    | DeadlineLifted
    | TicketUncovered
    | QuotaOpened
    | QuotaChanged
    | QuotaUsed
    | QuotaWarned
    | QuotaRestored
    | TermsNoticeDue
    | EventRejected
)
