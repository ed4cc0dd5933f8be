"""Tickets, with their events, work and notes."""

from __future__ import annotations

import json
from typing import Annotated, Any, Literal

from garant.client.answer import Answer, BeforeValidator, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.contacts import Contact, Recipient, RemainingQuota
from garant.client.support.inbox import Attachment, MessageWithFiles
from garant.client.support.outages import TicketIncident, TicketOutage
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
        description="The ticket's status with respect to its first-response deadline. no-deadline: the "
        "deadline has not been calculated yet. uncovered: no response time is promised"
    )
    received_at: Time
    due_at: Time | None
    responded_at: Time | None
    language: str
    origin: str
    covered: bool | None = Field(description="Whether a first response is promised, or null if not known yet")
    without_support: bool = Field(
        default=False,
        description="Whether the ticket's subscription is active but its terms promise no response time. "
        "Work on the ticket still counts towards the support quota",
    )
    deadline_revision: int = Field(
        description="How many times the SLA service has calculated a deadline for the ticket, or 0 if it "
        "has not done so yet"
    )
    at_risk_at: Time | None
    response: str = Field(
        description="The status of the first response according to the SLA service: waiting, at-risk, met, "
        "missed (overdue and not sent yet) or late (sent after the deadline)"
    )
    late_by_ms: int | None = Field(
        description="How late the first response was. Only support hours count, unless the deadline runs "
        "around the clock"
    )
    waiting_for_customer: bool = Field(
        description="Whether staff wrote last, and did not keep the ticket open for further work or hand it "
        "over. False while the ticket has a `reply_problem`"
    )
    reply_problem: Literal["waiting", "failed"] | None = Field(
        default=None,
        description="Why the customer does not have the last reply. waiting: the mail relay has not accepted "
        "it within five minutes. failed: it was refused or has bounced",
    )
    assignee: str | None = Field(description="The staff id of the person to whom the ticket is assigned")
    assigned_at: Time | None
    assigned_by: str | None
    moved_to: str | None = Field(
        description="If the ticket was moved, the id of the ticket that now has its emails, notes and work"
    )
    resolution_due_at: Time | None = Field(
        default=None, description="The deadline for closing the ticket, if it has one"
    )
    resolution: ResolutionStatus | None = Field(
        default=None,
        description="The ticket's status with respect to its resolution deadline. Null if the ticket has no "
        "such deadline or was withdrawn",
    )
    remind_at: Time | None = Field(default=None, description="The time that staff chose for a reminder")
    returns_at: Time | None = Field(
        default=None,
        description="When a ticket with a reminder returns or returned to the work list: at `remind_at`, or "
        "earlier if one of its deadlines is at risk",
    )


class LiftedMiss(Answer):
    """A missed deadline that a merge or a withdrawal takes away. The customer sees that as a late fact."""

    ticket: str
    deadline: Literal["response", "resolution", "delay"] = Field(
        description="delay: the first response stays late, but by less"
    )
    credit: str | None = Field(description="The id of the credit for the late response, if there is one")


class WithdrawalPreview(Answer):
    """What a merge or a withdrawal would do. From `stays` on, the fields describe the merged ticket."""

    withdrawn: str
    is_void: bool = Field(description="Whether the withdrawn ticket then counts in no figure")
    lifted: list[LiftedMiss]
    stays: str | None = None
    due_at: Time | None = None
    responded_at: Time | None = None
    response: Literal["waiting", "met", "missed", "late"] | None = None
    digest: str = Field(default="", description="Send this as `previewed` to get this outcome or a 409")


class PreviewedTicket(Ticket):
    """A ticket after a merge or a withdrawal. In a dry run it is unchanged."""

    preview: WithdrawalPreview | None = Field(
        default=None, description="Only in a dry run, and null if the change was made before"
    )


class RecordedEvent(Answer):
    """An event in a ticket's history. `published_at` is the time at which Kafka acknowledged the event, or
    null if Kafka has not done so yet."""

    sequence: int
    recorded_at: Time
    published_at: Time | None
    author: str | None = Field(
        description="The staff id of the person who caused the event, or null if a program caused it"
    )
    event: Annotated[
        dict[str, Any],
        BeforeValidator(lambda event: json.loads(event) if isinstance(event, str | bytes) else event),
    ]


class WorkEntry(Answer):
    """An entry of work that was logged on a ticket. `minutes` includes any later correction."""

    entry: str
    minutes: int
    at: Time
    description: str | None = Field(default=None, description="The work done, as shown to the customer")


class Note(Answer):
    """An internal note that staff wrote on a ticket. Customers never see it."""

    note: str
    at: Time
    author: str | None
    text: str | None = Field(description="The text of the note, or null if it was erased")
    attachments: list[Attachment]


class Viewer(Answer):
    """A member of staff who is viewing a ticket right now. `person` is the staff id."""

    person: str
    is_typing: bool


class TicketDetails(Ticket):
    """A ticket with its work, events, notes and emails. `messages` are the incoming emails, and `emails` are
    the outgoing emails."""

    recipient: Recipient | None = Field(
        description="The person to whom the next reply is emailed. Null if no recipient is known, so that no "
        "reply can be emailed"
    )
    others: list[str] = Field(
        description="The email addresses of the other people on the customer's side who are in the email "
        "thread"
    )
    copies_to: list[str] = Field(
        default=[], description="The addresses in `others` that get a copy of the next reply"
    )
    possible_requesters: list[Recipient] = Field(
        default=[], description="Who else can become the requester. Those who wrote last come first"
    )
    quota: RemainingQuota | None = Field(
        description="The remaining support quota of the ticket's subscription"
    )
    has_quota: bool = Field(default=False, description="Whether a support quota applies to work done today")
    work: list[WorkEntry]
    events: list[RecordedEvent]
    messages: list[MessageWithFiles]
    emails: list[EmailWithText]
    notes: list[Note]
    viewers: list[Viewer] = Field(description="The staff who are viewing the ticket now")
    outage: TicketOutage | None = Field(default=None, description="The outage when the ticket was received")
    incident: TicketIncident | None = Field(
        default=None, description="The incident affecting the subscription when the ticket was received"
    )


class LikelyCustomer(Answer):
    """A customer that the sender of a ticket may belong to."""

    account: str
    reason: Literal["contact", "removed_contact", "domain", "ticket", "contact_domain"] = Field(
        description="Why the customer is suggested. contact, removed_contact: the sender is or was its "
        "contact. domain: the customer has the sender's domain. ticket: the sender wrote or was copied in "
        "one of its tickets. contact_domain: one of its contacts has an address in the sender's domain"
    )
    ticket: str | None = Field(description="If `reason` is ticket, the newest ticket involving the sender")


class TicketSender(Answer):
    """Somebody who opened a ticket by email without being a contact."""

    address: str
    is_verified: bool = Field(
        description="Whether our mail server verified the address. It cannot verify the address in a "
        "forwarded email or a web form"
    )
    can_become_contact: bool = Field(description="Whether the address is verified and no contact has it")
    addable_domain: str | None = Field(
        description="The domain of the sender's verified address, if it can be added to a customer and no "
        "customer has it yet"
    )
    likely_customers: list[LikelyCustomer] = Field(
        description="The sender's possible customers, the likeliest first. Empty if the ticket has a customer"
    )


class LoggedWork(Ticket):
    """The response to logging or correcting work: the updated ticket, and the id of the work entry."""

    entry: str
    has_quota: bool = Field(
        default=True,
        description="Whether a support quota applies on the day of the work",
    )


class Signature(Answer):
    """The signature that is added to a staff member's replies from the console. It is empty if not set."""

    text: str


class Limits(Answer):
    """The size limits that the support service applies to requests."""

    max_attachment_bytes: int = Field(
        description="The maximum total size of the files that are attached to one reply or note"
    )


class TicketCounts(Answer):
    """The number of tickets that match each common filter, such as open, unassigned or overdue."""

    open: int
    unassigned: int = Field(description="The number of open tickets that are not assigned to anybody")
    mine: int = Field(
        description="The number of open tickets that are assigned to the person in the request's header "
        "Garant-Author"
    )
    overdue: int
    waiting_for_customer: int
    set_aside: int = Field(
        default=0, description="The number of tickets that a reminder hides. The other numbers leave them out"
    )
    quarantined: int = Field(
        description="The number of quarantined emails that staff must release or discard"
    )


LIST_TICKETS = Endpoint("GET", "/tickets", list[Ticket])
COUNT_TICKETS = Endpoint("GET", "/ticket-counts", TicketCounts)
GET_TICKET = Endpoint("GET", "/tickets/{ticket}", TicketDetails)
GET_TICKET_SUBJECTS = Endpoint("GET", "/accounts/{account}/ticket-subjects", dict[str, str])
GET_LIMITS = Endpoint("GET", "/limits", Limits)
OPEN_TICKET = Endpoint("POST", "/tickets", Ticket)
RESPOND = Endpoint("POST", "/tickets/{ticket}/response", Ticket)
CHOOSE_PARTICIPANT = Endpoint("POST", "/tickets/{ticket}/participants", TicketDetails)
CHANGE_REQUESTER = Endpoint("POST", "/tickets/{ticket}/requester", TicketDetails)
CLASSIFY_TICKET = Endpoint("POST", "/tickets/{ticket}/kind", Ticket)
CHANGE_SEVERITY = Endpoint("POST", "/tickets/{ticket}/severity", Ticket)
CHANGE_STATUS = Endpoint("POST", "/tickets/{ticket}/{change}", Ticket)
REASSIGN_TICKET = Endpoint("POST", "/tickets/{ticket}/assign", Ticket)
GET_TICKET_SENDER = Endpoint("GET", "/tickets/{ticket}/sender", TicketSender)
ADD_SENDER_AS_CONTACT = Endpoint("POST", "/tickets/{ticket}/contact", Contact)
MERGE_TICKETS = Endpoint("POST", "/tickets/{ticket}/merge", PreviewedTicket)
WITHDRAW_TICKET = Endpoint("POST", "/tickets/{ticket}/withdraw", PreviewedTicket)
ASSIGN_TICKET = Endpoint("POST", "/tickets/{ticket}/assignee", Ticket)
ADD_NOTE = Endpoint("POST", "/tickets/{ticket}/notes", Ticket)
REPORT_VIEWER = Endpoint("POST", "/tickets/{ticket}/viewers", list[Viewer])
LOG_WORK = Endpoint("POST", "/tickets/{ticket}/work", LoggedWork)
CORRECT_WORK = Endpoint("POST", "/tickets/{ticket}/work/corrections", LoggedWork)
SPLIT_EMAIL = Endpoint("POST", "/messages/{message}/split", Ticket)
SET_REMINDER = Endpoint("POST", "/tickets/{ticket}/reminder", Ticket)
GET_SIGNATURE = Endpoint("GET", "/signatures/{person}", Signature)
PUT_SIGNATURE = Endpoint("PUT", "/signatures/{person}", Signature)
