"""The customer portal's sessions, and the tickets that a customer may read."""

from __future__ import annotations

from types import NoneType

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.inbox import Attachment
from garant.client.support.profile import Brand, SeverityTexts


class Vendor(Answer):
    """The vendor that runs the customer portal: its name, support address, time zone and branding."""

    name: str
    address: str = Field(description="The address that customers write to")
    zone: str
    brand: Brand | None = None
    links_paused: bool = Field(default=False, description="Whether sign-in waits for staff after a restore")
    severities: SeverityTexts = Field(
        default={}, description="Each `name` and `definition` in the terms in force, by language and severity"
    )


class SignedInContact(Answer):
    """The customer's contact who is signed in to a portal session."""

    contact: str
    account: str
    name: str = Field(description="The address, if the contact has no name")
    language: Language


class NewSession(Answer):
    """A portal session that has just been created, with the secret that identifies it."""

    secret: str
    contact: str
    lasts_ms: int
    page: str = Field(description="The page of the portal that was asked for with the link")


class OwnTicket(Answer):
    ticket: str
    subscription: str | None
    subject: str | None = Field(description="null also where another customer's ticket gave it")
    severity: str
    status: str = Field(description="open or closed")
    received_at: Time
    due_at: Time | None = Field(description="When the first response is due")
    responded_at: Time | None
    response: str = Field(description="waiting, met, missed or late")
    waiting_for_customer: bool
    resolution_due_at: Time | None = None
    resolution: str | None = Field(default=None, description="waiting, met or missed; null: no deadline")


class HowToWrite(Answer):
    address: str
    reopen_days: int
    keywords: dict[str, dict[str, str]] = Field(description="What sets each severity, by language")


class OwnTickets(Answer):
    tickets: list[OwnTicket]
    next: int | None = Field(description="The `after` of the next page")
    write_to: HowToWrite
    can_open: bool = Field(default=False, description="Whether tickets can be opened in the portal")
    subscriptions: dict[str, str | None] = Field(default={}, description="The active ones, with their plans")


class OpenedTicket(Answer):
    ticket: str


class OwnEmail(Answer):
    id: str
    at: Time
    is_ours: bool
    author: str | None = Field(description="null for ours")
    text: str
    attachments: list[Attachment]


class OwnThread(OwnTicket):
    closed_at: Time | None
    tag: str | None = Field(description="What leads an email here from its subject; null: only a reply does")
    emails: list[OwnEmail] = Field(description="The oldest first")
    left_out: int = Field(description="How many earlier ones there are")
    write_to: HowToWrite


GET_VENDOR = Endpoint("GET", "/portal/vendor", Vendor)
REQUEST_SIGN_IN_LINK = Endpoint("POST", "/portal/sign-in-links", NoneType)
START_SESSION = Endpoint("POST", "/portal/sessions", NewSession)
CHECK_SESSION = Endpoint("POST", "/portal/sessions/check", SignedInContact)
END_SESSION = Endpoint("POST", "/portal/sessions/end", NoneType)
LIST_OWN_TICKETS = Endpoint("GET", "/portal/accounts/{account}/tickets", OwnTickets)
GET_OWN_TICKET = Endpoint("GET", "/portal/accounts/{account}/tickets/{ticket}", OwnThread)
OPEN_OWN_TICKET = Endpoint("POST", "/portal/accounts/{account}/tickets", OpenedTicket)
