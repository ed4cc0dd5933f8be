"""Models of the responses of Zendesk's API, with only the fields that Garant uses."""

from __future__ import annotations

from datetime import datetime
from typing import Annotated, Any

from msgspec import Meta, Struct

ZendeskTime = Annotated[datetime, Meta(tz=True)]


class Via(Struct):
    """How a ticket or a change came about."""

    channel: str | int | None = None
    source: dict[str, Any] | None = None

    @property
    def relation(self) -> object:
        """How the ticket or change relates to its source, such as "merge" or "follow_up"."""
        return (self.source or {}).get("rel")


class ZendeskTicket(Struct):
    """A Zendesk ticket's current state. In the incremental export, its status can also be "deleted"."""

    id: int
    created_at: ZendeskTime
    updated_at: ZendeskTime
    status: str
    subject: str | None = None
    priority: str | None = None
    tags: list[str] | None = None
    requester_id: int | None = None
    organization_id: int | None = None
    from_messaging_channel: bool | None = None
    via: Via | None = None
    assignee_id: int | None = None
    collaborator_ids: list[int] | None = None
    email_cc_ids: list[int] | None = None
    support_type: str | None = None


class ExportPage(Struct):
    """A page of the incremental export."""

    tickets: list[ZendeskTicket]
    end_of_stream: bool
    after_cursor: str | None = None


class AuditEvent(Struct):
    """A comment or a field change within an audit. `via` is set only if it differs from the audit's."""

    type: str
    field_name: str | int | None = None
    value: Any = None
    previous_value: Any = None
    author_id: int | None = None
    public: bool | None = None
    via: Via | None = None


class Audit(Struct):
    """One update of a ticket."""

    id: int
    created_at: ZendeskTime
    events: list[AuditEvent]
    via: Via | None = None


class ConversationEvent(Struct):
    """An entry of a ticket's conversation log. Unlike audits, this log lists each chat message separately."""

    type: str
    created_at: ZendeskTime
    author: dict[str, Any]

    @property
    def author_id(self) -> int | None:
        """The author's id among Zendesk's users, if the entry has it."""
        text = str(self.author.get("zen:support:user_id"))
        return int(text) if text.removeprefix("-").isdecimal() else None


class ZendeskUser(Struct):
    """A Zendesk end user, agent or admin, as of today. `has_assigned_tickets` needs a separate request."""

    id: int
    role: str
    email: str | None = None
    organization_id: int | None = None
    updated_at: ZendeskTime | None = None
    has_assigned_tickets: bool = False


class ZendeskOrganization(Struct):
    id: int
    name: str
    external_id: str | None = None


class TicketField(Struct):
    """A field of tickets. Audits name a custom field by its id."""

    id: int
    title: str
    active: bool = True
