"""Tickets, with their events, work and notes."""

from __future__ import annotations

import json
from typing import Annotated, Any, Literal

from garant.client.answer import Answer, BeforeValidator, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.contacts import Recipient, RemainingQuota
from garant.client.support.inbox import Attachment, MessageWithFiles
from garant.client.support.outbox import EmailWithText

SlaStatus = Literal[
    "overdue", "at-risk", "waiting", "no-deadline", "uncovered", "answered", "closed", "withdrawn"
]
ResolutionStatus = Literal["waiting", "at-risk", "met", "missed"]


class Ticket(Answer):
    """The current state of a support ticket."""

    ticket: str
    account: str
    subscription: str | None
    contact: str | None
    subject: str | None
    severity: str
    kind: str
    status: str = Field(description="open, closed or withdrawn")
    sla_status: SlaStatus = Field(
        description="How the ticket stands with its first response. no-deadline: not worked out yet; "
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
    waiting_for_customer: bool = Field(description="We wrote last, and did not keep it open or hand it over")
    assignee: str | None = Field(description="The staff id of whoever takes care of it")
    assigned_at: Time | None
    assigned_by: str | None
    moved_to: str | None = Field(description="The ticket that has its emails, notes and work now")
    resolution_due_at: Time | None = Field(default=None, description="By when it has to be closed")
    resolution: ResolutionStatus | None = Field(
        default=None, description="How it stands against that deadline; null: it has none, or was withdrawn"
    )


class RecordedEvent(Answer):
    """An event in a ticket's history. `published_at` is the time at which Kafka acknowledged the event, or
    null if Kafka has not done so yet."""

    sequence: int
    recorded_at: Time
    published_at: Time | None
    author: str | None = Field(description="The staff id of whoever caused it; null for a program")
    event: Annotated[
        dict[str, Any],
        BeforeValidator(lambda event: json.loads(event) if isinstance(event, str | bytes) else event),
    ]


class WorkEntry(Answer):
    """An entry of work that was logged on a ticket. `minutes` includes any later correction."""

    entry: str
    minutes: int
    at: Time


class Note(Answer):
    """An internal note that staff wrote on a ticket. Customers never see it."""

    note: str
    at: Time
    author: str | None
    text: str | None = Field(description="null where it was erased")
    attachments: list[Attachment]


class Viewer(Answer):
    """A member of staff who is viewing a ticket right now. `person` is the staff id."""

    person: str
    is_typing: bool


class TicketDetails(Ticket):
    """A ticket with its work, events, notes and emails. `messages` are the incoming emails, and `emails` are
    the outgoing emails."""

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


class LoggedWork(Ticket):
    """The response to logging or correcting work: the updated ticket, and the id of the work entry."""

    entry: str
    has_quota: bool = Field(
        default=True, description="Whether the terms give a quota in the year of the work"
    )


class Limits(Answer):
    """The size limits that the support service applies to requests."""

    max_attachment_bytes: int = Field(description="How large the files of an answer or a note may be in all")


class TicketCounts(Answer):
    """The number of tickets that match each common filter, such as open, unassigned or overdue."""

    open: int
    unassigned: int = Field(description="Open, and nobody takes care of them")
    mine: int = Field(description="Open, and assigned to whoever asks (the header Garant-Author)")
    overdue: int
    waiting_for_customer: int
    quarantined: int = Field(description="Emails that wait for a decision by staff")


LIST_TICKETS = Endpoint("GET", "/tickets", list[Ticket])
COUNT_TICKETS = Endpoint("GET", "/ticket-counts", TicketCounts)
GET_TICKET = Endpoint("GET", "/tickets/{ticket}", TicketDetails)
GET_TICKET_SUBJECTS = Endpoint("GET", "/accounts/{account}/ticket-subjects", dict[str, str])
GET_LIMITS = Endpoint("GET", "/limits", Limits)
OPEN_TICKET = Endpoint("POST", "/tickets", Ticket)
RESPOND = Endpoint("POST", "/tickets/{ticket}/response", Ticket)
CHOOSE_PARTICIPANT = Endpoint("POST", "/tickets/{ticket}/participants", TicketDetails)
CLASSIFY_TICKET = Endpoint("POST", "/tickets/{ticket}/kind", Ticket)
CHANGE_SEVERITY = Endpoint("POST", "/tickets/{ticket}/severity", Ticket)
CHANGE_STATUS = Endpoint("POST", "/tickets/{ticket}/{change}", Ticket)
REASSIGN_TICKET = Endpoint("POST", "/tickets/{ticket}/assign", Ticket)
MERGE_TICKETS = Endpoint("POST", "/tickets/{ticket}/merge", Ticket)
ASSIGN_TICKET = Endpoint("POST", "/tickets/{ticket}/assignee", Ticket)
ADD_NOTE = Endpoint("POST", "/tickets/{ticket}/notes", Ticket)
REPORT_VIEWER = Endpoint("POST", "/tickets/{ticket}/viewers", list[Viewer])
LOG_WORK = Endpoint("POST", "/tickets/{ticket}/work", LoggedWork)
CORRECT_WORK = Endpoint("POST", "/tickets/{ticket}/work/corrections", LoggedWork)
SPLIT_EMAIL = Endpoint("POST", "/messages/{message}/split", Ticket)
