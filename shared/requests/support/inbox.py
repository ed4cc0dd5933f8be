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
    """Filters for the list of received emails. An email must match all the filters that are given."""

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
    """Releases an email from quarantine, and says whom it belongs to. Omitted fields are looked up by the
    sender's address. With `ticket`, the email joins that ticket instead of opening a new one."""

    contact: Id | None = None
    account: Id | None = None
    subscription: Id | None = None
    severity: Severity | None = None
    ticket: Id | None = None


class SplitEmail(RequestBody):
    """Moves an email into a new ticket. Without `severity`, the ticket gets the severity in the email's
    subject, or else the default severity."""

    severity: Severity | None = None


class DiscardEmail(RequestBody):
    """The reason for discarding an email without an answer. Do not put people's names in it."""

    reason: Annotated[
        str,
        StringConstraints(strip_whitespace=True, min_length=3, max_length=1_000),
        AfterValidator(check_one_line),
    ]


class DiscardSender(DiscardEmail):
    """Discards all quarantined emails from one address, for the given reason."""

    sender: EmailAddress


class ImportEmails(RequestBody):
    """Selects the skipped emails to ingest: the unread ones that arrived on or after the day `since`. Set
    `read` or `answered` to include emails that were already read or answered."""

    since: date
    read: bool = False
    answered: bool = False
    dry_run: bool = False
