"""Read a ticket as staff see it: either its current state alone, or with all its details."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select

from garant.client.support.tickets import ResolutionStatus, SlaStatus, Ticket, TicketDetails
from services.support.mail.reading.received_emails import with_files
from services.support.mail.sending.outbox import with_text
from services.support.mail.sending.packed_emails import read_emails
from services.support.settings import SupportSettings
from services.support.tables import messages, outbox, outgoing_emails, ticket_events
from services.support.tickets.notes import list_notes
from services.support.tickets.participants.change_requester import list_possible_requesters
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.participants.reply_recipients import address_reply
from services.support.tickets.reminders import find_return_time
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.subscriptions.remaining_quota import has_quota_on, list_remaining_quotas
from services.support.tickets.subscriptions.successors import find_current_subscription
from services.support.tickets.ticket_commands import list_work
from services.support.tickets.ticket_events import get_ticket
from services.support.tickets.undelivered_replies import waits_for_customer
from services.support.tickets.viewers import list_viewers
from shared.calendar import local_date


def read_ticket(connection: Connection, ticket: str, now: int) -> Ticket:
    """The ticket, with the state of its deadlines at `now` (ms). Raises NotFound."""
    return ticket_at(get_ticket(connection, ticket), now)


def read_ticket_details(
    connection: Connection, settings: SupportSettings, ticket: str, now: int
) -> TicketDetails:
    """The ticket with its work, events and emails, each in order. Raises NotFound."""
    row = get_ticket(connection, ticket)
    participants = read_participants(connection, settings, row)
    people = address_reply(connection, row, participants)
    events = (
        select(ticket_events, outbox.c.sent_at.label("published_at"))
        .join(outbox)
        .where(ticket_events.c.ticket == ticket)
        .order_by(ticket_events.c.sequence)
    )
    received = (
        select(messages)
        .where(messages.c.ticket == ticket, messages.c.state != "sent-by-us")
        .order_by(messages.c.received_at, messages.c.message)
    )
    written = read_emails(connection, outgoing_emails.c.ticket == ticket, with_files=False)
    today = local_date(now, local_zone(connection, settings))
    current = find_current_subscription(connection, row.subscription, today)
    whose = {"account": row.account, "subscription": current}
    quotas = [] if row.subscription is None else list_remaining_quotas(connection, now, **whose)
    values = {
        **_ticket_values(row, now),
        "recipient": people.recipient,
        "others": people.others if people.recipient else [],
        "copies_to": people.copies if people.recipient else [],
        "possible_requesters": list_possible_requesters(connection, row, participants),
        "quota": quotas[0] if quotas else None,
        "has_quota": has_quota_on(connection, row.subscription, today),
        "work": list(list_work(connection, ticket).values()),
        "events": connection.execute(events).all(),
        "messages": [with_files(connection, email) for email in connection.execute(received).all()],
        "emails": [with_text(email) for email in written],
        "notes": list_notes(connection, ticket),
        "viewers": list_viewers(connection, ticket, now),
    }
    return TicketDetails.model_validate(values, from_attributes=True)


def ticket_at(row: Row[Any], now: int) -> Ticket:
    """Convert a row of `tickets` to a `Ticket`, with the state of its deadlines at `now` (ms)."""
    return Ticket.model_validate(_ticket_values(row, now))


class TicketRow:
    """Presents a row of `tickets` as a `GroupedTicket` at `now` (ms). This is far cheaper than a `Ticket`."""

    def __init__(self, row: Row[Any], now: int) -> None:
        self.row, self.sla_status, self.resolution = row, _sla_status(row, now), _resolution(row, now)
        self.severity, self.assignee = row.severity, row.assignee
        self.waiting_for_customer = waits_for_customer(row)


def _ticket_values(row: Row[Any], now: int) -> dict[str, Any]:
    states = {"sla_status": _sla_status(row, now), "resolution": _resolution(row, now)}
    waits = {"returns_at": find_return_time(row), "waiting_for_customer": waits_for_customer(row)}
    return {**row._mapping, **states, **waits}


def _resolution(ticket: Row[Any], now: int) -> ResolutionStatus | None:
    """The state of the ticket's resolution deadline, or None if it has none or was withdrawn. The state is
    derived from the times, so that a ticket that was just closed or reopened shows no outdated result."""
    if ticket.resolution_due_at is None or ticket.status == "withdrawn":
        return None
    if ticket.status == "closed":
        return "met" if ticket.closed_at <= ticket.resolution_due_at else "missed"
    if now > ticket.resolution_due_at:
        return "missed"
    return "at-risk" if now >= ticket.resolution_at_risk_at else "waiting"


def _sla_status(ticket: Row[Any], now: int) -> SlaStatus:
    """The state of the ticket's first response. It uses the clock as well as the SLA service's events,
    because the at-risk event takes a moment to arrive. A response exactly at the deadline is in time."""
    if ticket.status != "open":
        return "closed" if ticket.status == "closed" else "withdrawn"
    if ticket.responded_at is not None:
        return "answered"
    if ticket.covered is False:
        return "uncovered"
    if ticket.due_at is None:
        return "no-deadline"
    if ticket.response == "missed" or now > ticket.due_at:
        return "overdue"
    if ticket.response == "at-risk" or (ticket.at_risk_at is not None and now >= ticket.at_risk_at):
        return "at-risk"
    return "waiting"
