"""The bodies and queries about received emails."""

from __future__ import annotations

from datetime import date
from typing import Annotated

from pydantic import AfterValidator, BaseModel, Field, StringConstraints

from garant.client.fields import Id
from garant.client.support.fields import EmailAddress, RequestTime, check_one_line
from garant.client.support.inbox import MessageState
from garant.events import Severity
from shared.requests.request_body import RequestBody


class MessageFilter(BaseModel):
    """Which emails to list: those that match everything given."""

    state: MessageState | None = None
    contact: Id | None = None
    sender: Annotated[str, StringConstraints(max_length=254, pattern=r"^[!-~]+$")] | None = Field(
        default=None, description="An address, in any case"
    )
    ticket: Id | None = None
    message_id: Annotated[str, StringConstraints(max_length=300, pattern=r"^[!-~]+$")] | None = None
    since: RequestTime | None = Field(default=None, description="Received then or later")
    until: RequestTime | None = Field(default=None, description="Received before")
    before: Annotated[int, Field(ge=1, le=2**53)] | None = Field(
        default=None, description="The number of the last email of the page before"
    )
    limit: Annotated[int, Field(ge=1, le=1_000)] = 100


class ReleaseEmail(RequestBody):
    """Whose email it is. What is left out is found by the sender's address; with `ticket` the email joins
    that ticket instead of opening one."""

    contact: Id | None = None
    account: Id | None = None
    subscription: Id | None = None
    severity: Severity | None = None
    ticket: Id | None = None


class SplitEmail(RequestBody):
    """The email gets a ticket of its own. By default the severity is the one in its subject, else the usual
    one."""

    severity: Severity | None = None


class DiscardEmail(RequestBody):
    """Why nobody answers this email; no names."""

    reason: Annotated[
        str,
        StringConstraints(strip_whitespace=True, min_length=3, max_length=1_000),
        AfterValidator(check_one_line),
    ]


class DiscardSender(DiscardEmail):
    """The same for everything in quarantine from one address."""

    sender: EmailAddress


class ImportEmails(RequestBody):
    """Which skipped emails to ingest: the unread ones that came on the day `since` or later, and if asked
    for also the read and the answered ones."""

    since: date
    read: bool = False
    answered: bool = False
    dry_run: bool = False
