"""The emails that support sends."""

from __future__ import annotations

from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.inbox import Attachment

DeliveryState = Literal["waiting", "accepted", "refused", "bounced", "cancelled"]
"""The delivery state of an outgoing email:

- `waiting`: the mail relay has not accepted the email yet.
- `accepted`: the mail relay has accepted the email.
- `refused`: the mail relay has rejected the email permanently.
- `bounced`: the email was returned as undeliverable.
- `cancelled`: the email was no longer needed, staff gave up on it, or its recipient was erased.
"""


class ListedEmail(Answer):
    """An outgoing email in a list, without its subject and text."""

    id: str
    purpose: str
    account: str | None
    ticket: str | None
    contact: str | None
    recipient: str | None = Field(description="The recipient's email address, or null if it was erased")
    state: DeliveryState
    attempts: int
    created_at: Time
    sent_at: Time | None
    next_attempt_at: Time | None
    bounced_at: Time | None
    reason: str | None = Field(
        description="The message from the mail relay, or from a bounce, about the delivery of the email"
    )
    author: str | None = Field(
        description="The staff id of the person who wrote the email, or null if a program wrote it"
    )


class EmailWithText(ListedEmail):
    """An outgoing email, including its text. The text is null if it was erased, or if it contains a sign-in
    link."""

    subject: str | None
    text: str | None
    attachments: list[Attachment]


LIST_SENT_EMAILS = Endpoint("GET", "/outbox", list[ListedEmail])
GET_SENT_EMAIL = Endpoint("GET", "/outbox/{email}", EmailWithText)
RESEND_EMAIL = Endpoint("POST", "/outbox/{email}/resend", EmailWithText)
GIVE_UP_EMAIL = Endpoint("POST", "/outbox/{email}/give-up", EmailWithText)
