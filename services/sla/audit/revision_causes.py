"""What caused each revision of a credit."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from services.sla.audit.credit_revisions import CreditRevision, ReplayedCredit
from services.sla.projections.availability import (
    SubscriptionView,
)
from services.sla.projections.spans import by_month
from services.sla.projections.uptime import closes_at
from shared import events
from shared.events import Credit
from shared.money import Amount
from shared.time import Instant, format_instant


class RevisionLine(Struct, frozen=True):
    """A revision of the credit, and what caused it."""

    revision: int
    recorded_at: Instant | None
    cause: str
    amount: Amount
    total: Amount
    reason: str | None = None
    """The cause as a key for translations, where it is a cap, a ticket or a count of requests."""


def list_revisions(
    view: SubscriptionView, revisions: Sequence[CreditRevision], replay: ReplayedCredit
) -> Iterator[RevisionLine]:
    """Yields each revision with its cause.

    Whatever is recorded first after a month's close or the end of the service window brings it about. Only a
    second revision by the same entry then follows from its event.
    """
    due = [view.window_end, *(closes_at(view, month) for month in view.subscription.months)]
    if tickets := view.subscription.late_tickets:  # their credits are concluded in months without uptime, too
        months = by_month(min(one.due_at for one in tickets.values()), replay.history.recorded_at, view.zone)
        due += [closes_at(view, month) for month, _, _ in months]
    before: Credit | None = None
    for revision in revisions:
        credit = revision.credit
        cause = replay.causes.get(credit.journal.offset)
        recorded_at, event = (cause.recorded_at, cause.event) if cause else (None, None)
        is_first = before is None or credit.journal.offset != before.journal.offset
        if cause and is_first and any(cause.previous_at < at <= cause.recorded_at for at in due):
            event = events.ClockAdvanced()
        reason, before = _find_reason(event, before, credit), credit
        text = _describe_cause(event) + _CAP_REASONS.get(reason or "", "")
        yield RevisionLine(credit.revision, recorded_at, text, credit.amount, credit.total, reason)


_CAP_REASONS = {
    "cap_taken": "; an earlier credit now uses more of the cap",
    "cap_freed": "; an earlier credit now uses less of the cap",
}
_TICKET_NEWS: dict[type, str] = {
    events.TicketOpened: "opened",
    events.SeverityChanged: "reprioritised",
    events.FirstResponseSent: "answered",
    events.TicketClosed: "closed",
    events.TicketReopened: "reopened",
    events.TicketWithdrawn: "withdrawn",
}


def _find_reason(event: events.Event | None, before: Credit | None, credit: Credit) -> str | None:
    """Under the same contract, only earlier credits can change what is left under a cap."""
    if isinstance(event, events.SubscriptionChanged | events.SubscriptionCancelled | events.TermsPublished):
        return None
    if credit.amount < 0 and "cap" in credit.calculation:
        return "cap_taken"
    if credit.amount > 0 and before and "cap" in before.calculation:
        return "cap_freed"
    if credit.cause != "response":
        return "requests" if isinstance(event, events.RequestsCounted) else None
    if isinstance(event, events.TicketEvent):
        if credit.credit != f"{credit.subscription}/response/{event.ticket}":
            return "other_ticket"
        return "response" if isinstance(event, events.FirstResponseSent) else "ticket"
    return "unanswered" if isinstance(event, events.ClockAdvanced) else None


def _describe_cause(event: events.Event | None) -> str:
    """Describes the event that caused a revision in a few words."""
    match event:
        case None:
            return "an event that was rejected"
        case events.ClockAdvanced():
            return "a month closed, or the service window ended"
        case events.TargetStateChanged():
            return f"{event.target} {event.state} from {format_instant(event.at)}"
        case events.TargetsObserved() | events.TargetObserved():
            return f"targets observed until {format_instant(event.through)}"
        case events.DowntimeCorrected():
            if event.imported:
                since = format_instant(event.starts_at)
                return f"import by {event.author}: {event.target} {event.state} from {since}"
            return f"correction by {event.author}: {event.reason}"
        case events.MaintenanceAnnounced() | events.MaintenanceCancelled():
            return f"maintenance {event.maintenance} of {event.target}"
        case events.SubscriptionStarted():
            return f"start of {event.subscription}"
        case events.SubscriptionChanged():
            return f"change of {event.subscription} from {event.effective_on}"
        case events.SubscriptionCancelled(ends_on=None):
            return f"cancellation of {event.subscription} withdrawn"
        case events.SubscriptionCancelled():
            return f"end of {event.subscription} on {event.ends_on}"
        case events.TermsPublished():
            return f"terms {event.version}, in force from {event.effective_on}"
        case events.RequestsCounted():
            since = format_instant(event.since)
            return f"{event.failed} of {event.total} requests to {event.target} failed from {since}"
        case _ if isinstance(event, events.TicketEvent) and type(event) in _TICKET_NEWS:
            return f"ticket {event.ticket} {_TICKET_NEWS[type(event)]}"
        case _:
            return type(event).__name__
