"""Record what happens to a ticket: store the event, add it to the outbox and update the ticket's row, all in
the caller's transaction. Every change to a ticket goes through this module.

An event that is refused here would be rejected by the SLA service, too.
"""

from __future__ import annotations

from typing import Any

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Connection, Row, func, insert, select, update

from garant import events
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events.codec import decode_event
from garant.time import MINUTE, Instant
from services.support.tables import (
    EVENT_OUTBOX,
    messages,
    notes,
    outgoing_emails,
    ticket_events,
    tickets,
    work_entries,
)
from services.support.tickets.requester import Requester
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.subscriptions.outages import KnownOutages, may_down_be_slower
from services.support.tickets.subscriptions.plans import closing_time_matters, read_terms
from shared.calendar import local_date
from shared.database import Clock, insert_missing, lock_name, next_number

_CLOCK_TOLERANCE_MS = 5 * MINUTE
"""How far a caller's clock may be ahead of ours."""
DESK_KEY = "zammad-delivery/"
"""The prefix of the idempotency key for a help desk's work correction. All help desks use it, despite the
name: it cannot change, because keys with this prefix are already stored."""
_EMAIL_ORIGIN = "email/"
_StatusChange = events.TicketClosed | events.TicketReopened
_Judgement = events.FirstResponseSent | events.SeverityChanged | events.TicketClassified
"""These events show that staff have read a ticket, even if they change nothing."""


class NewTicket(Struct, frozen=True):
    """A ticket to open.

    The first response deadline counts from `received_at` (ms). `origin` says where the ticket came from
    ("email/17", "api", "zammad/4711"). `ticket` is an id chosen by the caller; the default is the next
    number. With `acknowledge`, the requester is emailed when to expect the first response. The caller stores
    `text`, the request itself, as the note `opening_note`. `severity_is_assumed` means that a person wrote
    without naming a severity; an outage of the subscription may then raise the severity to "down".
    `is_moved` means that the caller goes on to record the past events of the ticket that this one replaces.
    `restores` is the ticket that it was under the same account, if it is moved back.
    """

    requester: Requester
    severity: events.Severity
    received_at: int
    origin: str
    kind: events.TicketKind = "unclassified"
    subject: str | None = None
    ticket: str | None = None
    acknowledge: bool = False
    text: str | None = None
    severity_is_assumed: bool = False
    is_moved: bool = False
    restores: str | None = None


def open_ticket(
    connection: Connection, new: NewTicket, clock: Clock, key: str | None = None
) -> tuple[str, bool]:
    """Open a ticket. Returns its id and whether it is new.

    Repeating an idempotency key, or an id with the same content, opens nothing. Raises Conflict if the key or
    id was used for something else, and InvalidRequest if the time of receipt is in the future. The caller
    must call `index_ticket` once everything that belongs to a new ticket is stored.
    """
    if (previous := event_with_key(connection, key)) is not None:
        if isinstance(previous, events.TicketOpened) and _opens_the_same(connection, previous, new):
            return previous.ticket, False
        raise Conflict(f"idempotency key {key!r} was already used for a different request; choose a new one")
    _refuse_future(new.received_at, clock)
    if new.ticket is not None and (existing := _opening_event(connection, new.ticket)) is not None:
        if _opens_the_same(connection, existing, new):
            return new.ticket, False
        raise Conflict(
            f"ticket {new.ticket} exists with different content; record what changed, or use another ID"
        )
    who, outages = new.requester, KnownOutages(connection)
    noted = outages.ticket_columns(who.subscription, new.received_at)
    is_down = new.severity_is_assumed and outages.raises_tickets and noted["outage"] is not None
    if is_down and not _may_down_be_slower(connection, new):
        new = replace(new, severity="down")
    ticket = insert_ticket(connection, new)
    opened = events.TicketOpened(
        who.account, who.subscription, ticket, new.severity, new.kind, Instant(new.received_at)
    )
    opened = replace(opened, moved=new.is_moved, restores=new.restores)
    EVENT_OUTBOX.add(connection, opened, clock, key, ticket=opened.ticket)
    if is_down and new.severity != "down":  # after a raise, the earlier of the two deadlines holds
        record_event(
            connection, events.SeverityChanged(who.account, ticket, "down", opened.received_at), clock
        )
    if new.severity_is_assumed or any(noted.values()):
        update_ticket(
            connection, ticket, severity_is_assumed=new.severity_is_assumed and not is_down, **noted
        )
    return ticket, True


def _may_down_be_slower(connection: Connection, new: NewTicket) -> bool:
    day = local_date(new.received_at, accepted_terms(connection).zone)
    terms = read_terms(connection, new.requester.subscription or "", day)
    return may_down_be_slower(terms.support, new.severity)


def insert_ticket(connection: Connection, new: NewTicket) -> str:
    """Insert a new ticket's row without an event, and return its id. `new.ticket` must not be in use."""
    who = new.requester
    row = {
        "account": who.account,
        "subscription": who.subscription,
        "contact": who.contact,
        "language": who.language,
        "subject": new.subject,
        "origin": new.origin,
        "severity": new.severity,
        "kind": new.kind,
        "status": "open",
        "received_at": new.received_at,
        "deadline_revision": 0,
        "response": "waiting",
        "acknowledged": not new.acknowledge,
        "waiting_for_customer": False,
    }
    is_new = False
    while not is_new:  # somebody may have taken the next number as an id of their own
        number = next_number(connection, "tickets")
        ticket = new.ticket or f"T-{number:06d}"
        is_new = bool(insert_missing(connection, tickets, [{"ticket": ticket, "number": number, **row}]))
    return ticket


def record_event(
    connection: Connection, event: events.TicketEvent, clock: Clock, key: str | None = None
) -> bool:
    """Record an event for an existing ticket. Returns False for a repeated key or an event that changes
    nothing.

    Raises NotFound for an unknown ticket or work entry, InvalidRequest for an impossible event (such as one
    in the future), and Conflict if the key or the entry was used for something else.
    """
    lock_name(connection, event.ticket)
    if (previous := event_with_key(connection, key)) is not None:
        if _is_same(connection, previous, event):
            return False
        raise Conflict(f"idempotency key {key!r} was already used for a different request; choose a new one")
    ticket = get_ticket(connection, event.ticket)
    if ticket.account != event.account:
        raise InvalidRequest(
            f"ticket {event.ticket} belongs to account {ticket.account}, not to {event.account}"
        )
    if not isinstance(event, events.TicketOpened):
        _refuse_future(event.at, clock)
    if isinstance(event, _StatusChange) and ticket.closed_at is not None and closing_time_matters(connection):
        event = _after_last_change(connection, event)
    if not apply_event(connection, ticket, event):
        return False
    EVENT_OUTBOX.add(connection, event, clock, key, ticket=event.ticket)
    return True


def _after_last_change(connection: Connection, event: _StatusChange) -> _StatusChange:
    """Date a closing or reopening no earlier than the previous one, or the SLA service would ignore it. For
    example, an email may arrive just before a ticket is closed, be read afterwards, and reopen the ticket."""
    texts = connection.scalars(select(ticket_events.c.event).filter_by(ticket=event.ticket))
    recorded = (decode_event(text.encode()) for text in texts)
    return replace(event, at=max(one.at for one in (event, *recorded) if isinstance(one, _StatusChange)))


def opening_note(ticket: str) -> str:
    """The id of the note that holds the text with which the ticket was opened."""
    return f"ticket/{ticket}/opened"


def note_customer_message(connection: Connection, ticket: str) -> None:
    """Mark the ticket as waiting for staff, and remove its reminder. Called when a customer writes, or when
    the ticket needs its assignee's attention."""
    update_ticket(connection, ticket, waiting_for_customer=False, remind_at=None)


def email_origin(number: int) -> str:
    """The `origin` of a ticket that email `number` opened."""
    return f"{_EMAIL_ORIGIN}{number}"


def is_from_help_desk(origin: str) -> bool:
    """Whether a ticket with this `origin`, such as "zammad/4711", is answered in a help desk."""
    return "/" in origin and not origin.startswith(_EMAIL_ORIGIN)


def opening_email(connection: Connection, ticket: Row[Any]) -> Row[Any] | None:
    """The email (a row of `messages`) that opened the ticket; None if it was opened another way."""
    if not ticket.origin.startswith(_EMAIL_ORIGIN):
        return None
    number = int(ticket.origin.removeprefix(_EMAIL_ORIGIN))
    return connection.execute(select(messages).where(messages.c.message == number)).one_or_none()


def get_ticket(connection: Connection, ticket: str) -> Row[Any]:
    """The ticket's row. Raises NotFound."""
    row = connection.execute(select(tickets).where(tickets.c.ticket == ticket)).one_or_none()
    if row is None:
        raise NotFound(f"no ticket {ticket}; `garant ticket list` lists them")
    return row


def lock_ticket(connection: Connection, ticket: str) -> Row[Any]:
    """Lock the ticket until the transaction ends, and return its row. Raises NotFound."""
    lock_name(connection, ticket)
    return get_ticket(connection, ticket)


def follow_move(connection: Connection, ticket: str) -> str:
    """The id of the ticket that `ticket` was moved or merged into, or else its own id. Raises NotFound."""
    while (moved_to := get_ticket(connection, ticket).moved_to) is not None:
        ticket = moved_to
    return ticket


def find_move_time(connection: Connection, old: Row[Any]) -> int:
    """When (ms) the ticket `old` was moved to another customer, which is when its successor was opened."""
    opened = select(func.min(ticket_events.c.recorded_at)).filter_by(ticket=old.moved_to)
    return connection.scalar(opened) or 0


def lock_current_ticket(connection: Connection, ticket: str) -> Row[Any]:
    """Follow any moves and merges of `ticket`, lock the resulting ticket until the transaction ends, and
    return its row. Raises NotFound."""
    row = lock_ticket(connection, follow_move(connection, ticket))
    while row.moved_to is not None:  # it was moved while we waited for the lock
        row = lock_ticket(connection, row.moved_to)
    return row


def apply_event(connection: Connection, ticket: Row[Any], event: events.TicketEvent) -> bool:
    """Apply the event to the ticket's row. Returns False if the event changes nothing."""
    if ticket.severity_is_assumed and isinstance(event, _Judgement):
        update_ticket(connection, event.ticket, severity_is_assumed=False)
    match event:
        case events.TicketOpened():
            raise InvalidRequest(f"ticket {event.ticket} is already open")
        case events.SeverityChanged():
            if ticket.severity == event.severity:
                return False
            update_ticket(connection, event.ticket, severity=event.severity)
        case events.TicketClassified():
            if ticket.kind == event.kind:
                return False
            update_ticket(connection, event.ticket, kind=event.kind)
        case events.FirstResponseSent():
            written = select(outgoing_emails.c.created_at).filter_by(id=ticket.last_reply)
            if ticket.last_reply and (connection.scalar(written) or 0) <= event.at:  # it may be entered late
                update_ticket(connection, event.ticket, last_reply=None, reply_problem=None)
            if (ticket.remind_at or 0) <= event.at:  # a reminder that is still to come stays
                update_ticket(connection, event.ticket, waiting_for_customer=True, remind_at=None)
            if ticket.responded_at not in (None, event.at):
                others = {*(ticket.other_responses or ()), max(ticket.responded_at, event.at)}
                update_ticket(connection, event.ticket, other_responses=sorted(others))
            if ticket.responded_at is not None and ticket.responded_at <= event.at:
                return False  # only the earliest response counts
            update_ticket(connection, event.ticket, responded_at=event.at)
        case events.WorkLogged() | events.WorkCorrected():
            return _apply_work(connection, event)
        case events.TicketClosed():
            if ticket.status != "open":
                return False
            update_ticket(connection, event.ticket, status="closed", closed_at=event.at, remind_at=None)
        case events.TicketReopened():
            if ticket.status == "withdrawn":
                raise InvalidRequest(f"ticket {event.ticket} was withdrawn; open a new one")
            if ticket.status == "open":
                return False
            update_ticket(connection, event.ticket, status="open", waiting_for_customer=False)
        case events.TicketWithdrawn():
            if ticket.status == "withdrawn":
                return False
            update_ticket(connection, event.ticket, status="withdrawn", remind_at=None)
    return True


def _apply_work(connection: Connection, event: events.WorkLogged | events.WorkCorrected) -> bool:
    if event.minutes < 0:
        raise InvalidRequest("minutes cannot be negative; correct the wrong entry instead")
    its_entry = (work_entries.c.ticket == event.ticket) & (work_entries.c.entry == event.entry)
    known = connection.execute(
        select(work_entries.c.minutes, work_entries.c.at).where(its_entry)
    ).one_or_none()
    if known == (event.minutes, event.at):
        return False
    work = {"minutes": event.minutes, "at": event.at}
    if isinstance(event, events.WorkCorrected):
        if known is None:
            raise NotFound(f"no entry {event.entry} on ticket {event.ticket}; log it first")
        connection.execute(update(work_entries).where(its_entry).values(work))
        return True
    if known is not None:
        raise Conflict(
            f"entry {event.entry} of ticket {event.ticket} already exists with different content; correct it"
        )
    connection.execute(insert(work_entries).values(ticket=event.ticket, entry=event.entry, **work))
    return True


def update_ticket(connection: Connection, ticket: str, **values: object) -> None:
    """Change columns of the ticket's row, without an event."""
    connection.execute(update(tickets).where(tickets.c.ticket == ticket).values(**values))


def event_with_key(connection: Connection, key: str | None) -> events.Event | None:
    if key is None:
        return None
    lock_name(connection, f"key {key}")
    text = connection.execute(
        select(ticket_events.c.event).where(ticket_events.c.idempotency_key == key)
    ).scalar_one_or_none()
    return None if text is None else decode_event(text.encode())


def _opening_event(connection: Connection, ticket: str) -> events.TicketOpened | None:
    lock_name(connection, ticket)
    c = ticket_events.c
    first = select(c.event).where(c.ticket == ticket).order_by(c.sequence).limit(1)
    text = connection.execute(first).scalar_one_or_none()
    event = None if text is None else decode_event(text.encode())
    return event if isinstance(event, events.TicketOpened) else None


def _opens_the_same(connection: Connection, event: events.TicketOpened, new: NewTicket) -> bool:
    who, subject = new.requester, get_ticket(connection, event.ticket).subject
    its_text = select(notes.c.text).where(notes.c.note == opening_note(event.ticket))
    text = connection.execute(its_text).scalar_one_or_none() or None
    content = (event.account, event.subscription, event.severity, event.kind, subject, text)
    return content == (who.account, who.subscription, new.severity, new.kind, new.subject, new.text) and (
        new.ticket in (None, event.ticket)
    )


def _is_same(connection: Connection, previous: events.Event, event: events.TicketEvent) -> bool:
    """Whether `event` repeats `previous`, even if the ticket has been moved since. `at` is ignored, because a
    caller that retries may leave the time for the server to fill in."""
    if not isinstance(previous, type(event)):
        return False
    names = [name for name in event.__struct_fields__ if name not in ("account", "ticket", "at")]
    says_the_same = all(getattr(previous, name) == getattr(event, name) for name in names)
    return says_the_same and follow_move(connection, previous.ticket) == event.ticket


def _refuse_future(at: int, clock: Clock) -> None:
    if at > clock() + _CLOCK_TOLERANCE_MS:
        raise InvalidRequest("that time is in the future; enter when it happened")
