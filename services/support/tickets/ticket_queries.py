"""Read tickets as staff see them: one as it stands, or with everything about it."""

from __future__ import annotations

from typing import Any, Literal

from pydantic import BaseModel, Field, Json
from sqlalchemy import Connection, Row, select

from services.support.api_fields import Time
from services.support.contacts.contacts import Recipient
from services.support.email.outbox import EmailWithText, with_text
from services.support.inbox.message_queries import MessageWithFiles, with_files
from services.support.settings import SupportSettings
from services.support.tables import messages, outbox, outgoing_emails, ticket_events, work_entries
from services.support.tickets.notes import Note, list_notes
from services.support.tickets.participants import read_participants
from services.support.tickets.remaining_quota import RemainingQuota, list_remaining_quotas
from services.support.tickets.ticket_events import get_ticket
from services.support.tickets.viewers import Viewer, list_viewers

SlaStatus = Literal[
    "overdue", "at-risk", "waiting", "no-deadline", "uncovered", "answered", "closed", "withdrawn"
]


class Ticket(BaseModel):
    """A ticket as it is now."""

    ticket: str
    account: str
    subscription: str | None
    contact: str | None
    subject: str | None
    severity: str
    kind: str
    status: str = Field(description="open, closed or withdrawn")
    sla_status: SlaStatus = Field(
        description="How the ticket stands against its deadline. no-deadline: it is not worked out yet; "
        "uncovered: no response time is promised"
    )
    received_at: Time
    due_at: Time | None
    responded_at: Time | None
    language: str
    origin: str
    covered: bool | None = Field(description="Whether a first response is promised; null: not known yet")
    without_support: bool = Field(
        default=False,
        description="Its subscription is active and its work counts, but its terms promise no response time",
    )
    deadline_revision: int = Field(
        description="How many deadlines the SLA service has worked out for it; 0: none yet"
    )
    at_risk_at: Time | None
    response: str = Field(description="waiting, at-risk, met, missed or late, as the SLA service says")
    late_by_ms: int | None = Field(
        description="Open time after the due instant; elapsed time where its severity is always open"
    )
    waiting_for_customer: bool = Field(description="Whether we wrote last")
    assignee: str | None = Field(description="The staff id of whoever takes care of it")
    assigned_at: Time | None
    assigned_by: str | None
    moved_to: str | None = Field(description="The ticket that has its emails, notes and work now")


class RecordedEvent(BaseModel):
    """An event, when it was recorded and when Kafka acknowledged it (null: not yet)."""

    sequence: int
    recorded_at: Time
    published_at: Time | None
    author: str | None = Field(description="The staff id of whoever caused it; null for a program")
    event: Json[dict[str, Any]]


class WorkEntry(BaseModel):
    """Minutes of work as they stand after corrections."""

    entry: str
    minutes: int
    at: Time


class TicketDetails(Ticket):
    """A ticket with everything about it: `messages` came in, `emails` are ours."""

    recipient: Recipient | None = Field(description="null: nobody is known, so no answer can be emailed")
    others: list[str] = Field(description="Who else is in the thread on the customer's side")
    copies_to: list[str] = Field(default=[], description="Those of `others` who get replies, too")
    quota: RemainingQuota | None = Field(description="What is left of its subscription's support quota")
    work: list[WorkEntry]
    events: list[RecordedEvent]
    messages: list[MessageWithFiles]
    emails: list[EmailWithText]
    notes: list[Note]
    viewers: list[Viewer] = Field(description="Who of our staff looks at it now")


def read_ticket(connection: Connection, ticket: str, now: int) -> Ticket:
    """The ticket at `now` (ms). Raises NotFound."""
    return ticket_at(get_ticket(connection, ticket), now)


def read_ticket_details(
    connection: Connection, settings: SupportSettings, ticket: str, now: int
) -> TicketDetails:
    """The ticket with its work, events and emails, each in order. Raises NotFound."""
    row = get_ticket(connection, ticket)
    people = read_participants(connection, settings, row)
    work = (
        select(work_entries)
        .where(work_entries.c.ticket == ticket)
        .order_by(work_entries.c.at, work_entries.c.entry)
    )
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
    written = (
        select(outgoing_emails)
        .where(outgoing_emails.c.ticket == ticket)
        .order_by(outgoing_emails.c.created_at, outgoing_emails.c.id)
        .execution_options(yield_per=2)  # each may hold large files: never all of them in memory
    )
    values = {
        **_ticket_values(row, now),
        "recipient": people.recipient,
        "others": people.others if people.recipient else [],
        "copies_to": people.copies if people.recipient else [],
        "quota": next(iter(_list_quotas(connection, row, now)), None),
        "work": connection.execute(work).all(),
        "events": connection.execute(events).all(),
        "messages": [with_files(connection, email) for email in connection.execute(received).all()],
        "emails": [with_text(email) for email in connection.execute(written)],
        "notes": list_notes(connection, ticket),
        "viewers": list_viewers(connection, ticket, now),
    }
    return TicketDetails.model_validate(values, from_attributes=True)


def _list_quotas(connection: Connection, row: Row[Any], now: int) -> list[RemainingQuota]:
    if row.subscription is None:
        return []
    return list_remaining_quotas(connection, now, account=row.account, subscription=row.subscription)


def ticket_at(row: Row[Any], now: int) -> Ticket:
    """The ticket in a row of `tickets`, at `now` (ms)."""
    return Ticket.model_validate(_ticket_values(row, now))


def _ticket_values(row: Row[Any], now: int) -> dict[str, Any]:
    return {**row._mapping, "sla_status": _sla_status(row, now)}


def _sla_status(ticket: Row[Any], now: int) -> SlaStatus:
    """How the ticket stands, by what the SLA service said and by the clock: the event that a response is at
    risk takes a moment to arrive. A response at the very instant when it is due is in time."""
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
