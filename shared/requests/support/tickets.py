"""The bodies and queries about tickets."""

from __future__ import annotations

from binascii import a2b_base64
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated, Literal

from pydantic import (
    AfterValidator,
    Base64Bytes,
    BaseModel,
    Field,
    StringConstraints,
    WrapValidator,
    model_validator,
)

from garant import events
from garant.client.fields import Id
from garant.client.support.fields import EmailAddress, Line, RequestTime, StaffId
from garant.errors import InvalidValue
from shared.requests.request_body import RequestBody
from shared.user_input.encoded_words import sanitize_header

Minutes = Annotated[int, Field(ge=0, le=100_000, strict=True)]
_Count = Annotated[int, Field(ge=0, le=1_000_000_000)]


def _check_not_blank(text: str) -> str:
    if not text.strip():
        raise InvalidValue("there is no text; leave the field out where there is nothing to say", "required")
    return text


LongText = Annotated[
    str, StringConstraints(max_length=100_000, pattern=r"^[^\x00]*$"), AfterValidator(_check_not_blank)
]


def _decode_file(value: object, validate: Callable[[object], bytes]) -> bytes:
    """Decodes valid base64 without the copy that pydantic would make first, and leaves errors to pydantic."""
    if isinstance(value, str):
        with suppress(ValueError):
            return a2b_base64(value)
    return validate(value)


class NewAttachment(RequestBody):
    """A file to attach. The extension of `name` determines its type."""

    name: Annotated[str, StringConstraints(min_length=1, max_length=300), AfterValidator(sanitize_header)]
    content: Annotated[Base64Bytes, WrapValidator(_decode_file)]


Attachments = Annotated[list[NewAttachment], Field(max_length=100)]


class OpenTicket(RequestBody):
    """A ticket to open for a request that did not come by email."""

    account: Id
    subscription: Id | None = Field(
        default=None, description="By default the contact's, or the active one that began first"
    )
    severity: events.Severity
    kind: events.TicketKind = "unclassified"
    received_at: RequestTime | None = Field(default=None, description="When it reached you; by default now")
    contact: Id | None = Field(default=None, description="Who asks; needed to answer in writing")
    subject: Line | None = None
    text: LongText | None = Field(default=None, description="What was said, as a note")
    attachments: Attachments = Field(default=[], description="Files to keep with that note")
    ticket: Id | None = Field(default=None, description="An id of your own; by default the next number")
    acknowledge: bool = Field(
        default=True, description="Email the contact when the first response is due, once that is known"
    )


class ChangeTicket(RequestBody):
    """A change to a ticket. `at` is when the change happened, by default now."""

    at: RequestTime | None = None


class ClassifyTicket(ChangeTicket):
    """What kind of ticket it is: only work on tickets of the kind `account` counts towards the quota."""

    kind: events.TicketKind


class ChangeSeverity(ChangeTicket):
    """The ticket's severity from `at` on. Raising the severity can only make the deadline earlier, and
    lowering it can only make the deadline later."""

    severity: events.Severity


class Seen(RequestBody):
    """What the sender of a request has seen of a ticket. A field that is left out is not compared."""

    replies: _Count | None = Field(default=None, description="How many `emails` had the purpose reply")
    received: _Count | None = Field(
        default=None, description="How many `messages` were opened, joined or released, without notes"
    )
    recipient: Line | None = Field(default=None, description="The address of the ticket's `recipient`")


class Respond(ChangeTicket):
    """A response by a staff member. If there is a `text`, it is emailed to the customer now. Otherwise the
    request only records that somebody responded at `at`."""

    text: LongText | None = None
    attachments: Attachments = Field(default=[], description="Files to send with it")
    copies_to: list[EmailAddress] | None = Field(
        default=None,
        max_length=50,
        description="Exactly who else gets the text; by default the ticket's `copies_to`",
    )
    personal: bool = Field(
        default=False,
        description="Send it as the console does: one email that names everybody in To and Cc, with the "
        "author's signature and a quote. Otherwise each recipient gets an email of their own",
    )
    keep_open: bool = Field(default=False, description="The ticket then waits for us, not for the customer")
    seen: Seen | None = Field(default=None, description="The text is not sent if the ticket has changed")

    @model_validator(mode="after")
    def _text_is_sent_now(self) -> Respond:
        if self.text is not None and self.at is not None:
            raise ValueError(
                "a text goes out now: leave `at` out, or leave the text out if you answered before"
            )
        if self.text is None and (self.attachments or self.copies_to or self.seen):
            raise ValueError("attachments, copies and `seen` need a text that goes out")
        return self


class SetReminder(RequestBody):
    """When the ticket returns to the work list. Without `at`, the reminder is removed."""

    at: RequestTime | None = None
    seen: Seen | None = Field(default=None, description="No reminder is set if the ticket has changed")


class PutSignature(RequestBody):
    """The plain-text signature below a staff member's replies. An empty text removes the signature."""

    text: Annotated[str, StringConstraints(strip_whitespace=True, max_length=1_000, pattern=r"^[^\x00]*$")]


class ChooseParticipant(RequestBody):
    """Sets whether `address`, one of the ticket's other participants (`others`), gets future replies."""

    address: EmailAddress
    gets_replies: bool


class ChangeRequester(RequestBody):
    """The address of the ticket's new requester, who is one of its `possible_requesters`."""

    address: EmailAddress


class LogWork(ChangeTicket):
    """Logs `minutes` of work done at `at`. `entry` is an id that you choose, by default the next number."""

    entry: Id | None = None
    minutes: Minutes
    description: Line | None = Field(default=None, description="What was done. The customer reads it")
    kind: events.TicketKind | None = Field(default=None, description="Also sets the ticket's kind")


class CorrectWork(ChangeTicket):
    """New values for an existing work entry. Without `at`, the entry keeps its date."""

    entry: Id
    minutes: Minutes
    description: Line | None = Field(
        default=None,
        description="What was done. Without this field it stays. An empty text or null removes it",
    )


class ReassignTicket(RequestBody):
    """The account that the ticket really belongs to."""

    account: Id
    subscription: Id | None = Field(
        default=None,
        description="By default the one that the ticket had there before, the contact's, or the active one "
        "that began first. If it was not in service on the ticket's day, another is taken, or else the "
        "answer is 422",
    )
    contact: Id | None = None


class PreviewedChange(RequestBody):
    """A change that can take away a miss or a credit."""

    dry_run: bool = Field(default=False, description="Changes nothing, and answers with a `preview`")
    previewed: Line | None = Field(
        default=None, description="The `digest` of a preview. If the outcome differs now, the answer is 409"
    )


class WithdrawTicket(ChangeTicket, PreviewedChange):
    """Why a ticket needs no response: by default, because the customer no longer needs help."""

    spam: bool = Field(default=False, description="It was no request, so it loses its misses and its credit")


class MergeTickets(PreviewedChange):
    """The ticket to merge with: another ticket of the same customer, about the same matter."""

    ticket: Id


class AddNote(ChangeTicket):
    """An internal note on a ticket: a text, files, or both. `at` is when the noted event happened."""

    text: LongText | None = None
    attachments: Attachments = Field(default=[])

    @model_validator(mode="after")
    def _check_not_empty(self) -> AddNote:
        if self.text is None and not self.attachments:
            raise InvalidValue("write a text, or attach a file", "text")
        return self


class ReportViewer(RequestBody):
    """Reports that a staff member is viewing a ticket, and whether they are typing a reply."""

    is_typing: bool = False


class AssignTicket(RequestBody):
    """The staff member who takes care of the ticket, or null to leave it unassigned."""

    assignee: StaffId | None = None


class TicketFilter(BaseModel):
    """Filters for the list of tickets. A ticket must match all the filters that are given."""

    status: Literal["open", "closed", "withdrawn"] | None = None
    account: Id | None = None
    subscription: Id | None = None
    severity: events.Severity | None = None
    kind: events.TicketKind | None = None
    assignee: StaffId | None = Field(default=None, description="Who takes care of it")
    assigned: bool | None = Field(default=None, description="Whether anybody takes care of it")
    overdue: bool | None = Field(
        default=None, description="Whether it is open, and its first response is late and still missing"
    )
    waiting_for_customer: bool | None = Field(
        default=None, description="Whether it is open, and the customer is to write next"
    )
    set_aside: bool | None = Field(default=None, description="Whether a reminder keeps it off the work list")
    moved: bool | None = Field(default=None, description="Whether it was moved, or merged into another")
    q: Annotated[str, StringConstraints(max_length=200, pattern=r"^[^\x00]*$")] = Field(
        default="",
        description="Words, or parts of words, that all stand in the ticket: in its id, account, subject, "
        "emails or notes, or in the name or address of somebody who wrote",
    )
    before: Id | None = Field(default=None, description="The last ticket of the page before")
    limit: Annotated[int, Field(ge=1, le=1_000)] = 100
