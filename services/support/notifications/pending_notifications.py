"""Stores the notifications that events cause for customers or staff, until their emails are queued. A
notification that becomes obsolete before then is cancelled."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Connection, select, update

from garant import events
from garant.client.support.notifications import Kind, PendingNotification, State
from garant.events.codec import encode
from garant.time import MINUTE, Instant
from services.support.mail.sending.outbox import cancel_emails, make_id
from services.support.tables import PENDING, counters, notifications, terms
from services.support.tickets.apply_events import DeadlineEvent, ResolutionEvent, is_about_resolution
from shared.database import Clock, insert_missing, upsert

_RESOLUTION = "/resolution"

NotifyingEvent = (
    events.QuotaWarned
    | events.ResponseDue
    | events.ResponseAtRisk
    | events.ResponseMissed
    | events.ResponseMet
    | events.ResponseLate
    | ResolutionEvent
    | events.DeadlineLifted
    | events.TicketWithdrawn
    | events.TermsPublished
    | events.TermsNoticeDue
)

_QUOTA_DELAY_MS = 15 * MINUTE
"""Staff have this long to correct a mistyped entry of work before the customer hears of it."""


class ObsoleteNotification(Exception):
    """Raised when a notification no longer needs to be sent. The message says why."""


def ensure_notifications_start(connection: Connection, clock: Clock) -> Instant:
    """Return the instant from which events cause notifications, which the first call sets to now. Earlier
    events cause none, because the journal may begin with years of history."""
    name = "notifications.begin"
    insert_missing(connection, counters, [{"name": name, "last": clock()}])
    return Instant(connection.execute(select(counters.c.last).where(counters.c.name == name)).scalar_one())


def handle_event(
    connection: Connection, event: NotifyingEvent, recorded_at: Instant, notify_since: Instant, now: Instant
) -> None:
    """Create or cancel the notifications for an event, in the caller's transaction. A repeated event changes
    nothing, and an event recorded before `notify_since` creates no notification."""

    def notify(kind: Kind, id: str, event: events.EmittedEvent, delay_ms: int = 0) -> None:
        if recorded_at >= notify_since:
            row = {
                "notification": id,
                "kind": kind,
                "account": getattr(event, "account", ""),
                "ticket": getattr(event, "ticket", None),
                "event": encode(event).decode(),
                "recorded_at": recorded_at,
                "state": "pending",
                "next_attempt_at": now + delay_ms,
                "reason": "",
            }
            insert_missing(connection, notifications, [row])

    match event:
        case events.QuotaWarned():  # QuotaRestored is one, too
            entry = (event.journal.partition, event.journal.offset)
            id = make_id("quota", event.subscription, event.year_starts_on, *entry, event.percent)
            notify("quota", id, event, _QUOTA_DELAY_MS)
        case events.ResponseDue() | events.ResolutionDue():
            current = _warning_id("at-risk", event, event.due_at)
            _cancel_notifications(connection, event, ("at-risk",), "the deadline has moved", keep=current)
        case events.DeadlineLifted():
            _cancel_notifications(connection, event, ("at-risk", "missed"), "the deadline was lifted")
        case events.ResponseAtRisk() | events.ResolutionAtRisk():
            notify("at-risk", _warning_id("at-risk", event, event.due_at), event)
        case events.ResponseMissed() | events.ResolutionMissed():
            _cancel_notifications(connection, event, ("at-risk",), "the deadline has passed")
            notify("missed", _warning_id("missed", event, event.due_at), event)
        case events.ResponseLate():
            _cancel_notifications(connection, event, ("at-risk",), "the deadline has passed")
        case events.ResponseMet():
            _cancel_notifications(connection, event, ("at-risk", "missed"), "a response was given in time")
        case events.ResolutionMet():
            _cancel_notifications(connection, event, ("at-risk", "missed"), "the ticket was closed in time")
        case events.TicketWithdrawn():
            kinds: Sequence[Kind] = ("at-risk", "missed") if event.void else ("at-risk",)
            _cancel_notifications(connection, event, kinds, "the ticket was withdrawn")
        case events.TermsPublished():
            key = {"version": event.version, "effective_on": event.effective_on}
            upsert(connection, terms, key | {"document": encode(event.terms).decode()})
        case events.TermsNoticeDue():
            notify("terms", make_id("terms", event.version, event.account), event)


def _warning_id(kind: Kind, event: DeadlineEvent, due_at: int) -> str:
    """The id of a deadline warning to staff. The id of a missed resolution includes the journal offset,
    because a reopened ticket can miss the same deadline again."""
    entry = [event.journal.offset] if isinstance(event, events.ResolutionMissed) else []
    return make_id(kind, event.ticket, due_at, *entry) + (_RESOLUTION if is_about_resolution(event) else "")


def _cancel_notifications(
    connection: Connection,
    event: DeadlineEvent | events.TicketWithdrawn,
    kinds: Sequence[Kind],
    reason: str,
    keep: str = "",
) -> None:
    """Cancel the notifications of these kinds about the event's deadline, except the one with the id `keep`.
    Their emails are cancelled too, unless our relay already has them."""
    c = notifications.c
    same_ticket = (c.ticket == event.ticket) & (c.account == event.account)
    obsolete = same_ticket & c.kind.in_(kinds) & (c.notification != keep)
    if not isinstance(event, events.TicketWithdrawn):  # which ends both deadlines
        of_resolution = c.notification.endswith(_RESOLUTION)
        obsolete &= of_resolution if is_about_resolution(event) else ~of_resolution
    for row in connection.execute(select(c.notification, c.state).where(obsolete)).all():
        if row.state in PENDING:
            set_state(connection, row.notification, "cancelled", reason)
        elif row.state == "written":
            cancel_emails(connection, row.notification, reason)


def set_state(
    connection: Connection, id: str, state: State, reason: str = "", next_attempt_at: int | None = None
) -> None:
    """Store a notification's state and the reason, and optionally when (ms) to try it again."""
    values: dict[str, object] = {"state": state, "reason": reason}
    if next_attempt_at is not None:
        values["next_attempt_at"] = next_attempt_at
    connection.execute(update(notifications).where(notifications.c.notification == id).values(**values))


def list_pending(connection: Connection, limit: int) -> list[PendingNotification]:
    """Notifications whose emails are not written yet, the oldest first."""
    query = select(notifications).where(notifications.c.state.in_(PENDING))
    rows = connection.execute(query.order_by(notifications.c.recorded_at).limit(limit))
    return [PendingNotification.model_validate(row, from_attributes=True) for row in rows]
