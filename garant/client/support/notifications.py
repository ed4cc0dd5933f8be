"""Endpoints for support's own notifications, and for the emails that support sends on behalf of billing and
the status service."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.client.answer import Answer, ConfigDict, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time, TimeText

Kind = Literal["quota", "at-risk", "missed", "terms"]
State = Literal["pending", "no-recipient", "written", "cancelled"]
"""The state of a notification. `no-recipient` means that the account has no contact to email, so support
retries later. `written` means that the notification's emails are queued in the outbox."""


class PendingNotification(Answer):
    """A notification whose emails have not been queued in the outbox yet."""

    notification: str
    kind: Kind
    account: str
    ticket: str | None
    state: State = Field(description="pending, or no-recipient if the account has no contact to email")
    recorded_at: Time
    next_attempt_at: Time
    reason: str


class NotificationState(Answer):
    """The state of a status page notification in support's outbox. The state "bouncing" means that emails to
    this subscriber keep bouncing, so the address is paused. "opted_out" means that the subscriber is a
    contact who wants no such emails. In both cases nothing is sent."""

    id: str
    state: str


class AlertReceipt(Answer):
    """Support's response to a staff alert: whether support queued emails for the alert, and the ids of those
    emails."""

    model_config = ConfigDict(frozen=True)

    state: Literal["queued", "no recipient", "off"]
    emails: list[str] = Field(default=[], description="The ids of the alert's emails in the outbox")


class InvoiceEmailState(Answer):
    """The delivery state of an invoice email in support's outbox."""

    id: str
    state: str


class InvoiceEmailDelivery(InvoiceEmailState):
    """The delivery state of an email with an invoice or credit note.

    `number` is the number of that document. `resent_at` is the time (ms) at which staff asked to send the
    document again, or null for the first email.
    """

    number: str
    resent_at: int | None


class QueuedEmails(Answer):
    queued: int
    is_busy: bool = Field(
        default=False,
        description="Whether nothing was queued because too many emails are waiting for the mail relay. If "
        "true, retry later",
    )


class ErasedEmails(Answer):
    contact: str
    emails: int = Field(description="The number of emails whose recipient and text were erased")


class ToldContact(Answer):
    """The latest email that one contact was sent about an incident, and that email's delivery state."""

    account: str
    contact: str
    name: str | None
    update: str
    state: str = Field(description="The state of the email in the outbox")
    at: TimeText = Field(description="When the email was queued")


class IncidentEmails(Answer):
    """The contacts who were emailed about an incident, and the number of emails for each of its updates."""

    contacts: list[ToldContact] = Field(description="The emailed contacts, even if emailed as subscribers")
    updates: dict[str, dict[str, int]] = Field(
        description="For the id of each update, the number of emails in each state, subscribers' included"
    )


class CustomerRecipients(Answer):
    """A preview of which contacts of the given accounts would be emailed about an incident or maintenance."""

    contacts: list[list[str]] = Field(description="The email addresses of each contact who would be emailed")
    unreachable: dict[str, str] = Field(description="For each account where nobody would be emailed, why")
    has_mail_server: bool = Field(description="Whether a mail relay other than the demo's is configured")
    paused: list[str] = Field(default=[], description="The paused addresses of all subscribers and contacts")


class PausedAddress(Answer):
    """An address that gets no emails about incidents and the status page, because emails to it bounce."""

    address: str
    reason: str = Field(description="What the recipient's mail server last answered")
    until: Time = Field(description="When the pause ends, unless staff resume the address earlier")


class OptedOutAddress(Answer):
    """An address of a contact who wants no emails about incidents and maintenance."""

    address: str
    at: Time = Field(description="When the contact opted out; the start of 1970 if that is not known")


GET_INCIDENT_EMAILS = Endpoint("GET", "/incident-emails/{incident}", IncidentEmails)
CANCEL_INCIDENT_EMAILS = Endpoint("DELETE", "/incident-emails/{incident}", NoneType)
LIST_PENDING_NOTIFICATIONS = Endpoint("GET", "/notifications/pending", list[PendingNotification])
QUEUE_STATUS_NOTIFICATIONS = Endpoint("POST", "/notifications", list[NotificationState])
QUEUE_CUSTOMER_NOTIFICATIONS = Endpoint("POST", "/notifications/customers", QueuedEmails)
PREVIEW_CUSTOMER_NOTIFICATIONS = Endpoint("POST", "/notifications/customers/preview", CustomerRecipients)
OPT_OUT_CONTACT = Endpoint("POST", "/notifications/opt-outs", NoneType)
LIST_OPT_OUTS = Endpoint("GET", "/notifications/opt-outs", list[OptedOutAddress])
LIST_PAUSED_ADDRESSES = Endpoint("GET", "/paused-addresses", list[PausedAddress])
RESUME_ADDRESS = Endpoint("POST", "/paused-addresses/resume", NoneType)
ERASE_SUBSCRIBER_EMAILS = Endpoint("DELETE", "/contacts/status-{subscriber}", ErasedEmails)
QUEUE_STAFF_ALERT = Endpoint("POST", "/staff-alerts", AlertReceipt)
QUEUE_INVOICE_EMAIL = Endpoint("POST", "/invoice-emails", InvoiceEmailState)
LIST_INVOICE_EMAILS = Endpoint("GET", "/invoice-emails", list[InvoiceEmailDelivery])
ERASE_INVOICE_EMAILS = Endpoint("DELETE", "/accounts/{account}/invoice-emails", ErasedEmails)
QUEUE_STATEMENT_EMAIL = Endpoint("POST", "/statement-emails", QueuedEmails)
QUEUE_STATEMENT_CORRECTION = Endpoint("POST", "/statement-corrections", QueuedEmails)
QUEUE_CREDIT_EMAIL = Endpoint("POST", "/credit-emails", QueuedEmails)
FIND_CUSTOMER_NAMES = Endpoint("GET", "/customer-names", dict[str, str])
PUT_CUSTOMER_NAMES = Endpoint("PUT", "/customer-names", NoneType)
