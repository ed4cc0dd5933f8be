"""Events that had no effect, because they were rejected or could not be read."""

from __future__ import annotations

from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

RejectionKind = Literal["rejected", "unreadable"]
RejectionState = Literal["open", "resolved"]


class Rejection(Answer):
    """An event that had no effect, because it was rejected or unreadable. The type and the ids are null if
    the event does not contain them."""

    rejection: int
    kind: RejectionKind = Field(
        description="rejected: the SLA service rejected the event. unreadable: the record could not be read "
        "and became a dead letter"
    )
    rejected_at: Time
    reason: str
    type: str | None
    account: str | None
    subscription: str | None
    ticket: str | None
    target: str | None
    version: str | None = Field(description="The version of the terms, if the event published terms")
    topic: str | None = Field(
        description="The Kafka topic that holds the event, or null if the event was imported directly into "
        "the journal"
    )
    partition: int | None
    offset: int | None
    resolved_at: Time | None
    resolved_by: str | None = Field(
        description="The staff id of the person who marked the rejection as resolved, or null if a program "
        "did"
    )


LIST_REJECTIONS = Endpoint("GET", "/rejections", list[Rejection])
RESOLVE_REJECTIONS = Endpoint("POST", "/rejections/resolve", list[Rejection])
