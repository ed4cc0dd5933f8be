"""The emails that support receives, including those that were quarantined or skipped."""

from __future__ import annotations

from datetime import date
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

MessageState = Literal[
    "opened",
    "joined",
    "staff",
    "repeat",
    "automatic",
    "bounce",
    "sent-by-us",
    "quarantined",
    "released",
    "discarded",
]
"""How support handled an incoming email. The description of `Message.state` explains each value."""
SkipReason = Literal["answered", "read", "old"]


class Attachment(Answer):
    """A file that is attached to an email. `number` is its position among the attachments, starting at 1."""

    number: int
    name: str = Field(description="The file name that the sender gave, which may be empty")
    kind: str = Field(description="The media type that the sender claims, such as image/png")
    size: int = Field(description="The approximate size in bytes")


class Message(Answer):
    """An incoming email, and how support handled it. Fields whose personal data has been erased are null."""

    message: int
    received_at: Time
    state: str = Field(
        description="How support handled the email: opened (it opened a ticket), joined (it was added to a "
        "ticket), staff (a reply or note by staff), automatic (an automatic reply or report), bounce, "
        "sent-by-us (a copy of an email that support sent), repeat (a duplicate), quarantined, released "
        "(from quarantine) or discarded"
    )
    reason: str
    automatic: str | None = Field(
        description="The kind of automatic email: auto-reply, auto-generated, bounce, report, list or bulk. "
        "Null if a person probably wrote the email"
    )
    ticket: str | None
    contact: str | None
    message_id: str | None
    sender: str | None
    sender_name: str | None
    subject: str | None
    size: int
    attachment_count: int
    decided_at: Time | None = Field(
        description="When staff released the email from quarantine or discarded it"
    )
    decided_by: str | None = Field(
        description="The staff id of the person who released or discarded the email"
    )
    is_note: bool = Field(
        default=False,
        description="Whether the email is an internal note, which the customer has not received",
    )


class MessageWithText(Message):
    """An incoming email, including the text of its body."""

    text: str | None


class MessageWithFiles(MessageWithText):
    """An incoming email, including its text and its attachments. An erased email has no attachments."""

    attachments: list[Attachment]
    forwarded_sender: str | None = Field(
        default=None,
        description="The original sender of an email that a member of staff forwarded. It is read from the "
        "email's text and is not verified",
    )


class QuarantinedAccount(Answer):
    account: str
    at: Time = Field(
        description="When the latest quarantined email from the address of one of the account's contacts "
        "arrived"
    )


class DiscardedEmails(Answer):
    discarded: int


class ErasedMessage(Answer):
    message: int
    left_on_disk: bool


class SkippedEmails(Answer):
    reason: SkipReason = Field(
        description="Why the emails were skipped when the mailbox was connected: they were already "
        "`answered`, already `read`, or unread but too `old`"
    )
    emails: int
    oldest: date
    newest: date


class ImportedEmails(Answer):
    emails: int


LIST_MESSAGES = Endpoint("GET", "/messages", list[Message])
GET_MESSAGE = Endpoint("GET", "/messages/{message}", MessageWithFiles)
ERASE_MESSAGE = Endpoint("DELETE", "/messages/{message}", ErasedMessage)
LIST_QUARANTINE = Endpoint("GET", "/quarantine", list[MessageWithText])
LIST_QUARANTINED_ACCOUNTS = Endpoint("GET", "/quarantine/accounts", list[QuarantinedAccount])
RELEASE_EMAIL = Endpoint("POST", "/quarantine/{message}/release", MessageWithText)
DISCARD_EMAIL = Endpoint("POST", "/quarantine/{message}/discard", MessageWithText)
DISCARD_SENDER = Endpoint("POST", "/quarantine/discard", DiscardedEmails)
COUNT_SKIPPED_EMAILS = Endpoint("GET", "/skipped-emails", list[SkippedEmails])
IMPORT_EMAILS = Endpoint("POST", "/skipped-emails/import", ImportedEmails)
