"""What the SLA service emits, each event with the journal entry that caused it."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Annotated, Any, Literal

from msgspec import Meta, Struct

from garant.choices import PeriodLength
from garant.events.fields import CreditCause, CreditId, Currency, Duration, Id, Int32, Offset, Severity
from garant.events.journal import Source
from garant.money import Amount
from garant.time import Instant


class JournalPosition(Struct, frozen=True, gc=False):
    """The journal entry that caused an event, and the event's index among those that the entry caused.

    `digest` is the running digest (SHA-256, hexadecimal) of every journal entry up to that one, and of every
    event emitted before this one.
    """

    partition: Int32
    offset: Offset
    index: Int32
    digest: Annotated[str, Meta(max_length=64)]


POSITION_PENDING = JournalPosition(0, 0, 0, "")
"""A placeholder; the projection fills in the position when it emits the event."""


class QuarterFigures(Struct, frozen=True, gc=False):
    """The uptime of a calendar quarter or year that is judged as a whole."""

    window_ms: Duration
    excluded_ms: Duration
    unmeasured_ms: Duration
    down_ms: Duration
    uptime_percent: Annotated[str, Meta(max_length=10)] | None
    met: bool | None


class EndOfPeriod:
    """A base class for a month's figures, which gives access to the quarter or year that the month ends."""

    __slots__ = ()
    if TYPE_CHECKING:
        quarter: QuarterFigures | None
        year: QuarterFigures | None

    @property
    def longer(self) -> QuarterFigures | None:
        """The figures of the quarter or year that ends with this month, if one does."""
        return self.year or self.quarter

    @property
    def length(self) -> PeriodLength:
        """The length of the longest period that ends with this month."""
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
    """Only on the last month in service of a quarter that is judged as a whole."""
    may_terminate: bool = False
    """The period that ends with this month gives the customer the right to terminate."""
    year: QuarterFigures | None = None
    """Only on the last month in service of a year that is judged as a whole."""


class CreditGranted(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    """The first revision of a credit."""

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
    """A later revision: `amount` is the difference to the one before, which can be negative."""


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
    """The ticket is open, and has to be closed by `due_at`. It withdraws an earlier verdict."""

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
    """Most of the time for the resolution has passed."""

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
    """The ticket was lowered to a severity that has no such deadline. `revision` is that of the deadline."""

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
    """The quota of a year has changed, for example with the price."""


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
    """An event that contradicts the history before it. It changed nothing."""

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
