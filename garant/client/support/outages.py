"""What support knows of outages and incidents, and the tickets that customers open during them."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time


class TicketOutage(Answer):
    """What was down for a subscription at some time, according to the probes."""

    names: dict[Language, list[str]] = Field(
        description="The names of the components or targets, by language"
    )
    starts_at: Time
    ends_at: Time | None = Field(description="Null while something is still down")


class TicketIncident(Answer):
    """The incident that concerned a subscription at some time."""

    incident: str
    title: dict[Language, str] = Field(description="By language")
    url: dict[Language, str] = Field(description="Its public page by language; empty if it has none")
    opened_at: Time


class IncidentTicket(Answer):
    """A ticket as an incident's page lists it."""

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
        description="Why no reply can be sent from here; null if one can"
    )


class IncidentTickets(Answer):
    """Tickets of some accounts, the unanswered ones first. `count` includes those that did not fit."""

    tickets: list[IncidentTicket]
    count: int
    now: Time


class SentReplies(Answer):
    """What became of a reply to several tickets."""

    answered: list[str] = Field(description="The tickets that have the reply now")
    skipped: list[str] = Field(
        description="The tickets that were withdrawn or moved, belong to a help desk, have no recipient, or "
        "were answered by somebody else after `seen_at`"
    )


PUT_OUTAGES = Endpoint("PUT", "/outages", NoneType)
SEARCH_INCIDENT_TICKETS = Endpoint("POST", "/incident-tickets/search", IncidentTickets)
ANSWER_INCIDENT_TICKETS = Endpoint("POST", "/incident-tickets/replies", SentReplies)
