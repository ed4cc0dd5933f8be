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
    waiting: list[Ticket] = Field(description="The open tickets that have no first response yet")
    waiting_count: int
    answered: list[Ticket] = Field(
        description="The open tickets that have a first response. Tickets that wait for staff come first"
    )
    answered_count: int


class Worklist(OpenTickets):
    """Everything that needs the attention of support staff: open tickets, support quotas, unclassified work,
    quarantined emails and undelivered emails."""

    quotas: list[RemainingQuota] = Field(description="The subscriptions' support quotas, the most used first")
    unclassified: list[UnclassifiedWork]
    unclassified_count: int
    unclassified_minutes: int
    quarantined: int
    quarantined_automatic: int = Field(description="How many of the quarantined emails are automatic emails")
    quarantined_since: Time | None
    without_deadline: int
    without_deadline_since: Time | None
    emails: list[ListedEmail] = Field(
        description="The outgoing emails that may not have reached their recipients"
    )
    emails_count: int


class TicketGroup(Answer):
    first: list[Ticket]
    count: int


GET_WORKLIST = Endpoint("GET", "/worklist", Worklist)
GET_OPEN_TICKETS = Endpoint("GET", "/worklist/tickets", OpenTickets)
GET_TICKET_GROUPS = Endpoint("GET", "/worklist/ticket-groups", dict[str, TicketGroup])
GET_NEXT_TICKET = Endpoint("GET", "/worklist/next-ticket", Ticket)
LIST_UNDELIVERED_EMAILS = Endpoint("GET", "/worklist/emails", list[ListedEmail])
