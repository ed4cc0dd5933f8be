"""The emails that support sends."""

from __future__ import annotations

from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.inbox import Attachment

DeliveryState = Literal["waiting", "accepted", "refused", "bounced", "cancelled"]
"""`accepted`: our relay has it. `refused`: our relay will never take it. `bounced`: it came back.
`cancelled`: there was no reason any more to send it, staff gave it up, or its recipient was erased."""


class ListedEmail(Answer):
    """An email that we send, without its text."""

    id: str
    purpose: str
    account: str | None
    ticket: str | None
    contact: str | None
    recipient: str | None = Field(description="null where it was erased")
    state: DeliveryState
    attempts: int
    created_at: Time
    sent_at: Time | None
    next_attempt_at: Time | None
    bounced_at: Time | None
    reason: str | None = Field(description="What our mail relay or a bounce says")
    author: str | None = Field(description="The staff id of whoever wrote it; null for a program")


class EmailWithText(ListedEmail):
    """An email that we send, with its text; null where it was erased, or is a link to sign in."""

    subject: str | None
    text: str | None
    attachments: list[Attachment]


LIST_SENT_EMAILS = Endpoint("GET", "/outbox", list[ListedEmail])
GET_SENT_EMAIL = Endpoint("GET", "/outbox/{email}", EmailWithText)
RESEND_EMAIL = Endpoint("POST", "/outbox/{email}/resend", EmailWithText)
GIVE_UP_EMAIL = Endpoint("POST", "/outbox/{email}/give-up", EmailWithText)
