"""The work list: everything that support staff have to look at."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.contacts import RemainingQuota
from garant.client.support.outbox import ListedEmail
from garant.client.support.tickets import Ticket


class UnclassifiedWork(Answer):
    """Work that does not count towards a quota until somebody classifies its ticket."""

    ticket: str
    account: str
    subject: str | None
    status: str
    minutes: int


class OpenTickets(Answer):
    """The open tickets, split into unanswered (`waiting`) and `answered`. Each list holds at most the first
    200 tickets, but the counts include all tickets."""

    now: Time
    waiting: list[Ticket] = Field(description="Without a first response")
    waiting_count: int
    answered: list[Ticket] = Field(description="Answered, and still open; first those that wait for us")
    answered_count: int


class Worklist(OpenTickets):
    """Everything that needs the attention of support staff: open tickets, support quotas, unclassified work,
    quarantined emails and undelivered emails."""

    quotas: list[RemainingQuota] = Field(description="The fullest first")
    unclassified: list[UnclassifiedWork]
    unclassified_count: int
    unclassified_minutes: int
    quarantined: int
    quarantined_automatic: int = Field(description="How many of them are automatic")
    quarantined_since: Time | None
    without_deadline: int
    without_deadline_since: Time | None
    emails: list[ListedEmail] = Field(description="Ours that may not have arrived")
    emails_count: int


class TicketGroup(Answer):
    first: list[Ticket]
    count: int


GET_WORKLIST = Endpoint("GET", "/worklist", Worklist)
GET_OPEN_TICKETS = Endpoint("GET", "/worklist/tickets", OpenTickets)
GET_TICKET_GROUPS = Endpoint("GET", "/worklist/ticket-groups", dict[str, TicketGroup])
LIST_UNDELIVERED_EMAILS = Endpoint("GET", "/worklist/emails", list[ListedEmail])
