"""Support's own notifications, and the emails that billing and the status service hand over to it."""

from __future__ import annotations

from typing import Literal

from garant.client.answer import Answer, ConfigDict, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

Kind = Literal["quota", "at-risk", "missed", "terms"]
State = Literal["pending", "no-recipient", "written", "cancelled"]
"""`no-recipient`: the account has nobody to write to; it is tried again. `written`: its emails are queued."""


class PendingNotification(Answer):
    """A notification whose emails are not written yet."""

    notification: str
    kind: Kind
    account: str
    ticket: str | None
    state: State = Field(description="pending, or no-recipient: the account has nobody to write to")
    recorded_at: Time
    next_attempt_at: Time
    reason: str


class NotificationState(Answer):
    """The state of a notification's email in support's outbox. "bouncing": emails to this subscriber keep
    coming back, so no more are sent."""

    id: str
    state: str


class AlertReceipt(Answer):
    """What support did with an alert."""

    model_config = ConfigDict(frozen=True)

    state: Literal["queued", "no recipient", "off"]
    emails: list[str] = Field(default=[], description="Their ids in the outbox")


class InvoiceEmailState(Answer):
    """The state of the email in support's outbox."""

    id: str
    state: str


class InvoiceEmailDelivery(InvoiceEmailState):
    """The same, with the document that the email has and the request for which it was sent."""

    number: str
    resent_at: int | None


class QueuedEmails(Answer):
    queued: int
    is_busy: bool = Field(default=False, description="Too many wait for the mail relay: ask again later")


class ErasedEmails(Answer):
    contact: str
    emails: int = Field(description="How many emails' recipient and text were erased")


LIST_PENDING_NOTIFICATIONS = Endpoint("GET", "/notifications/pending", list[PendingNotification])
QUEUE_STATUS_NOTIFICATIONS = Endpoint("POST", "/notifications", list[NotificationState])
ERASE_SUBSCRIBER_EMAILS = Endpoint("DELETE", "/contacts/status-{subscriber}", ErasedEmails)
QUEUE_STAFF_ALERT = Endpoint("POST", "/staff-alerts", AlertReceipt)
QUEUE_INVOICE_EMAIL = Endpoint("POST", "/invoice-emails", InvoiceEmailState)
LIST_INVOICE_EMAILS = Endpoint("GET", "/invoice-emails", list[InvoiceEmailDelivery])
ERASE_INVOICE_EMAILS = Endpoint("DELETE", "/accounts/{account}/invoice-emails", ErasedEmails)
QUEUE_STATEMENT_EMAIL = Endpoint("POST", "/statement-emails", QueuedEmails)
QUEUE_CREDIT_EMAIL = Endpoint("POST", "/credit-emails", QueuedEmails)
