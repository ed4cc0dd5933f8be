"""Request bodies for support's endpoints about outages, and about the tickets opened during them."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from garant.choices import Language
from garant.client.fields import Id
from garant.client.support.fields import RequestTime
from garant.client.support.outages import TicketIncident
from shared.requests.request_body import RequestBody
from shared.requests.support.tickets import LongText

MAX_INCIDENT_TICKETS = 500


class Downtime(RequestBody):
    """An outage of a target from `starts_at` until `ends_at` (ms; null while it lasts). A ticket belongs to
    the outage if it was received in one of the `spans`: (start, end) pairs that leave out maintenance."""

    starts_at: int
    ends_at: int | None
    spans: list[tuple[int, int]]


class DownTarget(RequestBody):
    """A target with its recent outages. `names` are what customers call it, by language."""

    names: dict[Language, str]
    subscriptions: list[str]
    outages: list[Downtime]


class RecentIncident(RequestBody):
    """A recent incident. A ticket belongs to the incident if the ticket is for one of the `subscriptions` and
    was received within `span`, a (start, end) pair in ms."""

    about: TicketIncident
    subscriptions: list[str]
    span: tuple[int, int]


class RecentOutages(RequestBody):
    """All outages and incidents from `since` (ms) until now."""

    since: int
    targets: list[DownTarget] = Field(default=[])
    incidents: list[RecentIncident] = Field(default=[])


class IncidentTicketQuery(RequestBody):
    """Selects the tickets that the `accounts` opened between `since` and `until`."""

    accounts: list[str]
    since: RequestTime
    until: RequestTime


class IncidentReply(RequestBody):
    """One reply to several tickets."""

    tickets: Annotated[list[Id], Field(min_length=1, max_length=MAX_INCIDENT_TICKETS)]
    texts: dict[Language, LongText] = Field(
        min_length=1, description="The text by language. A ticket in another language gets the first text"
    )
    close: bool = False
    personal: bool = Field(default=False, description="As for the response to a single ticket")
    seen_at: RequestTime | None = Field(
        default=None,
        description="When the tickets were listed. One in which a colleague or the customer wrote later is "
        "skipped",
    )
