"""Handle tickets received during an outage: raise the severity of those that arrived before the outage was
known, list the tickets for an incident, and answer many at once."""

from __future__ import annotations

from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant import events
from garant.client.author import current_author
from garant.client.support.outages import IncidentTicket, IncidentTickets
from garant.errors import InvalidRequest
from garant.time import HOUR
from services.support.mail.reading.own_addresses import is_colleague
from services.support.mail.reading.received_emails import lock_inbox
from services.support.people.contacts.contacts import IS_CONTACT
from services.support.settings import SupportSettings
from services.support.tables import OUTAGE_RAISE_KEY, contacts, messages, notes, outgoing_emails, tickets
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.replies import answer_ticket
from services.support.tickets.subscriptions.outages import KnownOutages, store_outages
from services.support.tickets.ticket_events import (
    email_origin,
    get_ticket,
    is_from_help_desk,
    lock_ticket,
    opening_note,
    record_event,
    update_ticket,
)
from shared.clock import Clock
from shared.database import lock_names
from shared.requests.support.outages import (
    MAX_INCIDENT_TICKETS,
    IncidentReply,
    IncidentTicketQuery,
    RecentOutages,
)

RAISED_WITHIN_MS = HOUR
"""An outage raises a ticket's severity only if it becomes known within this time of the ticket's receipt."""
_FIRST_LINES_LENGTH = 240


def note_outages(connection: Connection, report: RecentOutages, clock: Clock) -> None:
    """Store the outage report. On each ticket received since `report.since`, note what was down at the time.
    A recent ticket that came during an outage also gets the severity `down` from now on, unless somebody
    chose its severity. This can only make its deadline earlier."""
    lock_inbox(connection)  # otherwise a ticket that is being opened and this report could miss each other
    store_outages(connection, report)
    known, now, c = KnownOutages(connection), clock(), tickets.c

    def is_to_be_raised(row: Row[Any]) -> bool:
        is_recent = row.status == "open" and row.received_at > now - RAISED_WITHIN_MS
        return known.raises_tickets and is_recent and row.severity_is_assumed and row.severity != "down"

    changes = {}
    for row in connection.execute(select(tickets).where(c.received_at >= report.since)):
        noted = known.ticket_columns(row.subscription, row.received_at)
        raises = noted["outage"] is not None and is_to_be_raised(row)
        # Keep an outage that was noted earlier: the subscription's targets may have changed since. A
        # withdrawn incident, however, is removed.
        noted["outage"] = noted["outage"] or row.outage
        if raises or (noted["outage"], noted["incident"]) != (row.outage, row.incident):
            changes[row.ticket] = noted, raises
    # Lock all tickets before recording the first event, which locks the event counter.
    lock_names(connection, changes)
    for ticket, (noted, raises) in changes.items():
        update_ticket(connection, ticket, **noted)
        if raises and is_to_be_raised(row := get_ticket(connection, ticket)):
            raised = events.SeverityChanged(row.account, ticket, "down", now)
            record_event(connection, raised, clock, OUTAGE_RAISE_KEY + ticket)


def list_incident_tickets(
    connection: Connection, settings: SupportSettings, wanted: IncidentTicketQuery, now: int
) -> IncidentTickets:
    """The tickets that the `wanted` accounts opened in the `wanted` period, except withdrawn ones. Unanswered
    tickets come first, and within each group the oldest."""
    c, accounts = tickets.c, set(wanted.accounts)
    query = select(tickets).where(c.received_at.between(wanted.since, wanted.until), c.status != "withdrawn")
    query = query.order_by(c.responded_at.is_not(None), c.received_at, c.number)
    rows = [row for row in connection.execute(query) if row.account in accounts]
    shown, m = rows[:MAX_INCIDENT_TICKETS], messages.c
    openings = select(m.message, m.sender, func.substr(m.text, 1, 5_000).label("text"))
    found = connection.execute(openings.where(m.ticket.in_([row.ticket for row in shown])))
    emails = {email_origin(email.message): email for email in found}
    of_tickets = contacts.c.contact.in_([row.contact for row in shown if row.contact])
    gone = set(connection.scalars(select(contacts.c.contact).where(of_tickets, ~IS_CONTACT)))
    listed = []
    for row in shown:
        email, obstacle = emails.get(row.origin), None
        # Reading all participants of every ticket would take seconds in a large outage.
        can_write_back = email and email.sender and not is_colleague(email.sender.lower(), settings)
        if is_from_help_desk(row.origin):
            obstacle = "help_desk"
        elif not can_write_back or row.contact in gone:
            obstacle = None if read_participants(connection, settings, row).recipient else "no_recipient"
        note = select(notes.c.text).filter_by(note=opening_note(row.ticket))
        first_lines = _shorten((email.text if email else connection.scalar(note)) or "")
        own = {"first_lines": first_lines, "obstacle": obstacle}
        listed.append(IncidentTicket.model_validate({**row._mapping, **own}))
    return IncidentTickets(tickets=listed, count=len(rows), now=now)


def _shorten(text: str) -> str:
    text = " ".join(text.split())
    return text[:_FIRST_LINES_LENGTH] + ("…" if text[_FIRST_LINES_LENGTH:] else "")


def send_incident_reply(
    connection: Connection,
    settings: SupportSettings,
    ticket: str,
    reply: IncidentReply,
    clock: Clock,
    key: str | None = None,
) -> None:
    """Send an incident's reply to one ticket, in its thread and language. An unclassified ticket gets the
    kind `global`. The same text is not sent again, unless the idempotency `key` is new. Raises NotFound for
    an unknown ticket, and InvalidRequest if the ticket must not get the reply."""
    row = lock_ticket(connection, ticket)
    if row.status == "withdrawn" or is_from_help_desk(row.origin):
        raise InvalidRequest(f"ticket {ticket} was withdrawn or moved, or is answered in a help desk")
    if reply.seen_at and _has_colleague_answered(connection, row, reply.seen_at):
        raise InvalidRequest(f"a colleague has answered ticket {ticket} meanwhile")
    if reply.seen_at and _has_customer_written(connection, ticket, reply.seen_at):
        raise InvalidRequest(f"the customer has written in ticket {ticket} meanwhile")
    text = reply.texts.get(row.language) or next(iter(reply.texts.values()))
    own_key = key and sha256(f"{key} {ticket} {text}".encode()).hexdigest()
    if not answer_ticket(connection, settings, ticket, text, clock, own_key, is_personal=reply.personal):
        return
    if row.kind == "unclassified":
        record_event(connection, events.TicketClassified(row.account, ticket, "global", clock()), clock)
    if reply.close:
        record_event(connection, events.TicketClosed(row.account, ticket, clock()), clock)


def _has_colleague_answered(connection: Connection, ticket: Row[Any], since: int) -> bool:
    """Whether somebody else has replied after `since` (ms), or has given the first response in another way,
    such as by phone."""
    c = outgoing_emails.c
    replies = select(c.author).where(c.ticket == ticket.ticket, c.purpose == "reply", c.created_at > since)
    if authors := set(connection.scalars(replies)):
        return authors != {current_author()}
    return bool(ticket.responded_at and ticket.responded_at > since)


def _has_customer_written(connection: Connection, ticket: str, since: int) -> bool:
    """Whether an email from the customer has joined the ticket after `since` (ms)."""
    m = messages.c
    newer = select(m.message).where(
        m.ticket == ticket, m.state == "joined", ~m.is_note, m.ingested_at > since
    )
    return connection.scalar(newer.limit(1)) is not None
