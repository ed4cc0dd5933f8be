"""Support's endpoints for outages and incidents, and for the tickets that customers open during them."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time


class TicketOutage(Answer):
    """A measured outage that affected a subscription at a given time, such as when a ticket was received."""

    names: dict[Language, list[str]] = Field(
        description="The names of the components or targets, by language"
    )
    starts_at: Time
    ends_at: Time | None = Field(description="When the outage ended, or null while a target is still down")


class TicketIncident(Answer):
    """An incident that affected a subscription at a given time, such as when a ticket was received."""

    incident: str
    title: dict[Language, str] = Field(description="The incident's title in each language")
    url: dict[Language, str] = Field(
        description="The URL of the incident's public page in each language; empty if it has none"
    )
    opened_at: Time


class IncidentTicket(Answer):
    """The summary of a ticket that is shown on an incident's page."""

    ticket: str
    account: str
    subject: str | None
    first_lines: str
    severity: str
    language: str
    received_at: Time
    due_at: Time | None
    responded_at: Time | None
    status: str = Field(description="open or closed")
    obstacle: Literal["help_desk", "no_recipient"] | None = Field(
        description="Why Garant cannot send a reply to this ticket, or null if it can"
    )


class IncidentTickets(Answer):
    """The tickets that the given accounts opened in a time range, with the unanswered tickets first. The
    list's length is limited, but `count` includes all matching tickets."""

    tickets: list[IncidentTicket]
    count: int
    now: Time


class SentReplies(Answer):
    """The result of sending one reply to several tickets: which tickets were answered, and which skipped."""

    answered: list[str] = Field(description="The tickets that got the reply, now or in an earlier request")
    skipped: list[str] = Field(
        description="The tickets that were withdrawn or moved, belong to a help desk, have no recipient, or "
        "were answered by somebody else after `seen_at`"
    )


PUT_OUTAGES = Endpoint("PUT", "/outages", NoneType)
SEARCH_INCIDENT_TICKETS = Endpoint("POST", "/incident-tickets/search", IncidentTickets)
ANSWER_INCIDENT_TICKETS = Endpoint("POST", "/incident-tickets/replies", SentReplies)
