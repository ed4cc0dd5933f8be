"""Tickets from the time of an outage: raise those that came before the outage was known, list them for an
incident, and answer many of them at once."""

from __future__ import annotations

from typing import Any, Literal

from sqlalchemy import Connection, Row, select

from garant import events
from garant.client.author import current_author
from garant.client.support.outages import IncidentTicket, IncidentTickets
from garant.errors import InvalidRequest
from garant.time import HOUR
from services.support.email.reading.received_emails import lock_inbox
from services.support.settings import SupportSettings
from services.support.subscriptions.outages import KnownOutages, store_outages
from services.support.tables import notes, outgoing_emails, tickets
from services.support.tickets.people.participants import read_participants
from services.support.tickets.replies import answer_ticket
from services.support.tickets.ticket_events import (
    is_from_help_desk,
    lock_ticket,
    opening_email,
    opening_note,
    record_event,
    update_ticket,
)
from shared.clock import Clock
from shared.requests.support.outages import (
    MAX_INCIDENT_TICKETS,
    IncidentReply,
    IncidentTicketQuery,
    RecentOutages,
)

_RAISED_WITHIN_MS = HOUR
"""A ticket is not raised if its outage becomes known later than this after its receipt."""
_FIRST_LINES_LENGTH = 240


def note_outages(connection: Connection, report: RecentOutages, clock: Clock) -> None:
    """Store the report, and note at each ticket of its time what was down. A recent ticket whose severity was
    only assumed is raised to `down` as of now, which can only bring its deadline forward."""
    lock_inbox(connection)  # otherwise a ticket that is being opened and this report could miss each other
    store_outages(connection, report)
    known, now, c = KnownOutages(connection), clock(), tickets.c

    def is_to_be_raised(row: Row[Any]) -> bool:
        is_recent = row.status == "open" and row.received_at > now - _RAISED_WITHIN_MS
        return known.raises_tickets and is_recent and row.severity_is_assumed and row.severity != "down"

    recent = select(tickets).where(c.received_at >= report.since, c.subscription.is_not(None))
    for row in sorted(connection.execute(recent), key=lambda row: row.ticket):  # the order of all locks
        noted = known.ticket_columns(row.subscription, row.received_at)
        raises = noted["outage"] is not None and is_to_be_raised(row)
        # The subscription may have other targets by now. A withdrawn incident, however, has to go.
        noted["outage"] = noted["outage"] or row.outage
        if raises or (noted["outage"], noted["incident"]) != (row.outage, row.incident):
            current = lock_ticket(connection, row.ticket)
            update_ticket(connection, row.ticket, **noted)
            if raises and is_to_be_raised(current):
                record_event(connection, events.SeverityChanged(row.account, row.ticket, "down", now), clock)


def list_incident_tickets(
    connection: Connection, settings: SupportSettings, wanted: IncidentTicketQuery, now: int
) -> IncidentTickets:
    """The accounts' tickets of that time, without withdrawn ones. The unanswered come first, then the
    oldest."""
    c, accounts = tickets.c, set(wanted.accounts)
    query = select(tickets).where(c.received_at.between(wanted.since, wanted.until), c.status != "withdrawn")
    query = query.order_by(c.responded_at.is_not(None), c.received_at, c.number)
    rows = [row for row in connection.execute(query) if row.account in accounts]
    listed = [
        IncidentTicket.model_validate(
            {
                **row._mapping,
                "first_lines": _read_first_lines(connection, row),
                "obstacle": _find_obstacle(connection, settings, row),
            }
        )
        for row in rows[:MAX_INCIDENT_TICKETS]
    ]
    return IncidentTickets(tickets=listed, count=len(rows), now=now)


def _read_first_lines(connection: Connection, ticket: Row[Any]) -> str:
    email = opening_email(connection, ticket)
    note = select(notes.c.text).where(notes.c.note == opening_note(ticket.ticket))
    text = " ".join(((email.text if email else connection.scalar(note)) or "")[:5_000].split())
    return text[:_FIRST_LINES_LENGTH] + ("…" if text[_FIRST_LINES_LENGTH:] else "")


def _find_obstacle(
    connection: Connection, settings: SupportSettings, ticket: Row[Any]
) -> Literal["help_desk", "no_recipient"] | None:
    if is_from_help_desk(ticket.origin):
        return "help_desk"
    return None if read_participants(connection, settings, ticket).recipient else "no_recipient"


def send_incident_reply(
    connection: Connection, settings: SupportSettings, ticket: str, reply: IncidentReply, clock: Clock
) -> None:
    """Answer one of the reply's tickets in its own thread and language, and make it `global` if it is
    unclassified. A ticket gets the same text only once. Raises NotFound, and InvalidRequest for a ticket that
    must not get the reply."""
    row, c = lock_ticket(connection, ticket), outgoing_emails.c
    if row.status == "withdrawn" or is_from_help_desk(row.origin):
        raise InvalidRequest(f"ticket {ticket} was withdrawn or moved, or is answered in a help desk")
    by_colleague = select(c.id).where(c.ticket == ticket, c.author.is_distinct_from(current_author()))
    if reply.seen_at and connection.scalar(
        by_colleague.where(c.purpose == "reply", c.created_at > reply.seen_at)
    ):
        raise InvalidRequest(f"a colleague has answered ticket {ticket} meanwhile")
    text = reply.texts.get(row.language) or next(iter(reply.texts.values()))
    is_new = answer_ticket(connection, settings, ticket, text, clock)
    if row.kind == "unclassified":
        record_event(connection, events.TicketClassified(row.account, ticket, "global", clock()), clock)
    if reply.close and (
        is_new or row.waiting_for_customer
    ):  # not for a late repeat, after the customer wrote
        record_event(connection, events.TicketClosed(row.account, ticket, clock()), clock)
