"""The status service's endpoints for the people who subscribe to the status page by email."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.erasure import ErasedAddresses

SkipReason = Literal[
    "unreadable", "channel", "quarantined", "unconfirmed", "inactive", "components", "left", "repeated"
]
"""Why a row of a file is skipped. "quarantined" is Statuspage's word for an address whose emails bounce."""


class Subscriber(Answer):
    subscriber: str
    address: str
    language: Language
    components: list[str] | None = Field(description="The ids of the chosen components, or null for all")
    subscribed_at: str
    position: str = Field(description="Pass this as `after` to list the subscribers who follow")


class SubscriberFile(Answer):
    csv: str = Field(description="A file with the columns email, language, components and subscribed_at")


class SkippedSubscriber(Answer):
    line: int
    address: str
    reason: SkipReason = Field(
        description="Why the row was skipped. channel: it is for SMS, a chat or a webhook. inactive: its "
        "state is not active, or it follows only one incident. components: a chosen component is not on the "
        "page. left: the person unsubscribed here, was removed or erased, or emails bounced. repeated: an "
        "earlier row has the address"
    )
    detail: str = Field(description="The value or problem that caused the row to be skipped, or empty")


class ImportedSubscribers(Answer):
    """The result of importing subscribers. For a dry run, it is the result that the import would have."""

    added: int
    known: int = Field(description="The number of rows of existing subscribers, whose choices are kept")
    skipped: list[SkippedSubscriber]
    language: Language = Field(description="The language given to rows that name no supported language")
    unknown_components: list[str] = Field(description="The file's components that the page does not have")
    ignored_columns: list[str]
    still_subscribed: list[str] = Field(
        default=[], description="The subscribers whom the file marks as inactive. An import removes nobody"
    )
    undecided_columns: dict[str, list[str]] = Field(
        default={},
        description="Sample values of each unclear column, by header. No row is read until `columns` maps "
        "them",
    )
    undecided_rows: list[int] = Field(
        default=[],
        description="The numbers of the hidden and struck-through rows. No row is read without `hidden_rows`",
    )


LIST_SUBSCRIBERS = Endpoint("GET", "/subscribers", list[Subscriber])
SEARCH_SUBSCRIBERS = Endpoint("POST", "/subscribers/search", list[Subscriber])
REMOVE_SUBSCRIBER = Endpoint("DELETE", "/subscribers/{subscriber}", NoneType)
EXPORT_SUBSCRIBERS = Endpoint("POST", "/subscriber-exports", SubscriberFile)
IMPORT_SUBSCRIBERS = Endpoint("POST", "/subscriber-imports", ImportedSubscribers)
ERASE_SUBSCRIBER_ADDRESSES = Endpoint("POST", "/subscriber-erasures", ErasedAddresses)
