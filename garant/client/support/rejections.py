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
    kind: RejectionKind = Field(description="rejected: by the SLA service; unreadable: a dead letter")
    rejected_at: Time
    reason: str
    type: str | None
    account: str | None
    subscription: str | None
    ticket: str | None
    target: str | None
    version: str | None = Field(description="Of terms")
    topic: str | None = Field(description="Where the event is; null if it was imported into the journal")
    partition: int | None
    offset: int | None
    resolved_at: Time | None
    resolved_by: str | None = Field(description="A staff id; null for a program")


LIST_REJECTIONS = Endpoint("GET", "/rejections", list[Rejection])
RESOLVE_REJECTIONS = Endpoint("POST", "/rejections/resolve", list[Rejection])
