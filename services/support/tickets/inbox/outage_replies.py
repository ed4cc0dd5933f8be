"""Treat replies as urgent that joined their tickets shortly before an outage became known."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Row, exists, select

from garant.events import SeverityChanged, TicketClosed, TicketReopened
from garant.events.codec import decode_event
from services.support.mail.reading.received_emails import get_message, lock_inbox
from services.support.settings import SupportSettings
from services.support.tables import (
    OUTAGE_RAISE_KEY,
    messages,
    outgoing_emails,
    subscriptions,
    ticket_events,
    tickets,
)
from services.support.tickets.inbox.classify_email import Decision
from services.support.tickets.inbox.continued_tickets import link_continuation
from services.support.tickets.inbox.email_commands import move_email, parse_again
from services.support.tickets.inbox.email_context import read_context
from services.support.tickets.inbox.urgent_replies import read_new_severity, route_urgent_reply
from services.support.tickets.outage_tickets import RAISED_WITHIN_MS, note_outages
from services.support.tickets.subscriptions.outages import KnownOutages
from services.support.tickets.ticket_events import (
    NewTicket,
    email_origin,
    get_ticket,
    note_customer_message,
    open_ticket,
    record_event,
)
from shared.clock import Clock
from shared.database import lock_names
from shared.requests.support.outages import RecentOutages


def apply_outage_report(
    connection: Connection, settings: SupportSettings, report: RecentOutages, clock: Clock
) -> None:
    """Store the report and raise recent tickets, as `note_outages` does. Then decide again about the recent
    replies that staff have not answered, if the report is the first to name an outage at their receipt."""
    lock_inbox(connection)
    before, known = KnownOutages(connection), KnownOutages(connection, report)
    m, t, o, s = messages.c, tickets.c, outgoing_emails.c, subscriptions.c
    later = messages.alias().c
    by_staff = (later.state == "staff") & ~later.is_note
    recent = (
        select(m.message, m.ticket, m.received_at, s.subscription)
        .join_from(messages, tickets)
        .join(subscriptions, s.account == t.account)
        .where(m.received_at > clock() - RAISED_WITHIN_MS, m.state == "joined", m.sender.is_not(None))
        .where(t.status == "open", ~t.waiting_for_customer)
        .where(~exists().where(o.ticket == m.ticket, o.purpose == "reply", o.created_at > m.ingested_at))
        .where(~exists().where(later.ticket == m.ticket, by_staff, later.message > m.message))
    )
    replies = {
        number: ticket
        for number, ticket, at, one in (connection.execute(recent) if known.raises_tickets else ())
        if known.find_outage(one, at) and not before.find_outage(one, at)
    }
    lock_names(connection, replies.values())  # before the first event, which locks the event counter
    note_outages(connection, report, clock)
    for number in sorted(replies):
        _decide_again(connection, settings, get_message(connection, number), clock)


def _decide_again(connection: Connection, settings: SupportSettings, row: Row[Any], clock: Clock) -> None:
    """Route a reply (a row of `messages`) as an urgent one. The severity `down` holds from now on, so that
    staff have its whole response time."""
    email, joined = parse_again(connection, settings, row, clock), Decision("joined", row.reason, row.ticket)
    if read_new_severity(connection, settings, email, row.message, get_ticket(connection, row.ticket)):
        return
    context = read_context(connection, email, settings)
    decision = route_urgent_reply(connection, settings, email, row.message, context, joined)
    ticket = decision.ticket or row.ticket
    if urgent := decision.urgent:
        at, origin, usual = row.received_at, email_origin(row.message), settings.default_severity
        new = NewTicket(urgent.requester, usual, at, origin, subject=row.subject)
        ticket, _ = open_ticket(connection, replace(new, acknowledge=email.wants_acknowledgement), clock)
        link_continuation(connection, settings, urgent.answered, ticket, row.message, email.sender, at)
    if urgent or decision.event:
        raised = SeverityChanged(get_ticket(connection, ticket).account, ticket, "down", clock())
        record_event(connection, raised, clock, OUTAGE_RAISE_KEY + ticket if urgent else None)
    if ticket != row.ticket:
        move_email(connection, row, ticket, state=decision.state, reason=decision.reason)
        note_customer_message(connection, ticket)
        _undo_reopening(connection, row.ticket, clock)


def _undo_reopening(connection: Connection, ticket: str, clock: Clock) -> None:
    """Close the ticket again if emails reopened it that have all left it, and nothing else has happened."""
    newest = select(ticket_events).filter_by(ticket=ticket).order_by(ticket_events.c.sequence.desc())
    last, m = connection.execute(newest.limit(1)).one(), messages.c
    if isinstance(event := decode_event(last.event.encode()), TicketReopened) and last.author is None:
        remaining = select(m.message).where(m.ticket == ticket, m.received_at >= event.at)
        if connection.scalar(remaining.limit(1)) is None:
            record_event(connection, TicketClosed(event.account, ticket, event.at), clock)
