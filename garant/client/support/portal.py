"""The customer portal's sessions, and the tickets that a customer may read."""

from __future__ import annotations

from types import NoneType

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.inbox import Attachment
from garant.client.support.outages import TicketOutage
from garant.client.support.profile import Brand, SeverityTexts


class Vendor(Answer):
    """The vendor that runs the customer portal: its name, support address, time zone and branding."""

    name: str
    address: str = Field(description="The address that customers write to")
    zone: str
    brand: Brand
    links_paused: bool = Field(
        default=False,
        description="Whether sign-in links are paused after a restore, until staff have confirmed the review",
    )
    severities: SeverityTexts = Field(
        default={},
        description="The `name` and `definition` of each severity in the current terms, indexed like "
        'severities["name"]["en"]["down"]',
    )
    features: list[str] = Field(description="The features in use, as in `GET /features`")


class SignedInContact(Answer):
    """The customer's contact who is signed in to a portal session."""

    contact: str
    account: str
    name: str = Field(description="The contact's name, or the email address if the contact has no name")
    language: Language


class NewSession(Answer):
    """A portal session that has just been created, with the secret that identifies it."""

    secret: str
    contact: str
    lasts_ms: int
    page: str = Field(
        description="The portal page that the contact wanted to open when requesting the sign-in link"
    )


class OwnTicket(Answer):
    ticket: str
    subscription: str | None
    subject: str | None = Field(
        description="The ticket's subject. It is null if there is none, and also if it came from another "
        "customer's ticket"
    )
    severity: str
    status: str = Field(description="open or closed")
    received_at: Time
    due_at: Time | None = Field(description="When the first response is due")
    responded_at: Time | None
    response: str = Field(
        description="The status of the first response: waiting, met, missed (overdue and not sent yet) or "
        "late (sent after the deadline)"
    )
    waiting_for_customer: bool
    resolution_due_at: Time | None = None
    resolution: str | None = Field(
        default=None,
        description="The status of the resolution deadline: waiting, met or missed. Null if the ticket has "
        "no resolution deadline",
    )


class HowToWrite(Answer):
    address: str
    reopen_days: int
    keywords: dict[str, dict[str, str]] = Field(
        description="For each language, the keyword that sets each severity in the subject of an email"
    )


class OwnTickets(Answer):
    tickets: list[OwnTicket]
    next: int | None = Field(
        description="The value to pass as `after` to get the next page, or null on the last page"
    )
    write_to: HowToWrite
    can_open: bool = Field(default=False, description="Whether tickets can be opened in the portal")
    subscriptions: dict[str, str | None] = Field(
        default={},
        description="Maps each of the account's active subscriptions to its plan, or to null if it has no "
        "plan",
    )
    outages: dict[str, TicketOutage] = Field(
        default={},
        description="The ongoing outage of each subscription, so that the form for a new ticket can propose "
        "the severity `down`",
    )


class OpenedTicket(Answer):
    ticket: str


class OwnEmail(Answer):
    id: str
    at: Time
    is_ours: bool
    author: str | None = Field(
        description="The sender's name or address, or null for an email from the vendor"
    )
    text: str
    attachments: list[Attachment]
    passages: list[tuple[str, bool]] = Field(
        default=[],
        description="The parts of `text` in order, each with a flag that is true if the part only quotes "
        "earlier emails. Empty if `text` is to be shown as it is",
    )


class OwnThread(OwnTicket):
    closed_at: Time | None
    tag: str | None = Field(
        description="The text to put in an email's subject so that the email is added to this ticket. Null "
        "if only replies to the ticket's emails are added"
    )
    emails: list[OwnEmail] = Field(description="The ticket's latest emails, the oldest first")
    left_out: int = Field(description="The number of earlier emails that are not included in `emails`")
    write_to: HowToWrite


GET_VENDOR = Endpoint("GET", "/portal/vendor", Vendor)
REQUEST_SIGN_IN_LINK = Endpoint("POST", "/portal/sign-in-links", NoneType)
START_SESSION = Endpoint("POST", "/portal/sessions", NewSession)
CHECK_SESSION = Endpoint("POST", "/portal/sessions/check", SignedInContact)
END_SESSION = Endpoint("POST", "/portal/sessions/end", NoneType)
LIST_OWN_TICKETS = Endpoint("GET", "/portal/accounts/{account}/tickets", OwnTickets)
GET_OWN_TICKET = Endpoint("GET", "/portal/accounts/{account}/tickets/{ticket}", OwnThread)
OPEN_OWN_TICKET = Endpoint("POST", "/portal/accounts/{account}/tickets", OpenedTicket)
