"""The bodies and queries that the customer portal sends."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from garant.client.support.fields import EmailAddress, Line
from garant.events import Severity
from shared.requests.request_body import RequestBody
from shared.requests.support.tickets import LongText
from shared.web.api import AnyId
from shared.web.paging import PageByNumber


class LinkRequest(RequestBody):
    """A request for a sign-in link: the email address that was typed, and the portal page to open."""

    address: EmailAddress
    page: Annotated[str, Field(max_length=1_000, pattern=r"^/[!-~]*$")] = "/"


class Secret(RequestBody):
    """The secret of a sign-in link or of a session."""

    secret: Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{1,100}$")]


class OpenOwnTicket(Secret):
    """A ticket that a signed-in contact opens in the portal. `secret` identifies the contact's session."""

    contact: AnyId
    key: str = Field(max_length=200, description="The same form with the same key opens one ticket")
    subject: Annotated[Line, Field(min_length=1)]
    text: LongText
    severity: Severity
    subscription: AnyId | None = Field(default=None, description="By default the same as for an email")


class OwnTicketQuery(PageByNumber):
    after: int = Field(default=0, ge=0, lt=2**63, description="`next` of the page before")
    ticket: list[AnyId] = Field(default=[], max_length=200, description="Only these; may be repeated")
