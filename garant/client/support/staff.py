"""Support's endpoints for the vendor's staff, their sign-in and their reply templates."""

from __future__ import annotations

from types import NoneType
from typing import Annotated, Any

from garant.choices import Language
from garant.client.answer import Answer, ConfigDict, StringConstraints
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.client.support.fields import Line


class StaffMember(Answer):
    """A person who works for the vendor, with their email address and their access to the console."""

    person: str
    name: str
    email: str | None = None
    roles: list[str] | None = None
    """The person's roles. None means that the roles are unknown, and an empty list means that the person was
    removed."""
    invited: bool = False
    """Whether the person was invited, and may therefore sign in to the console with a sign-in link."""


class SignedInStaff(StaffMember):
    """The person who owns a session."""

    is_full: bool = False
    """Whether the session began with a passkey or an unemailed link, and not with an emailed link."""


class Passkey(Answer):
    """A passkey with which a staff member signs in to the console."""

    passkey: str
    person: str
    name: str
    host: str
    is_usable: bool
    """Whether `host`, the only host name at which the passkey works, is still the console's."""
    created_at: Time
    used_at: Time


class PasskeyOptions(Answer):
    """The WebAuthn options for a browser, and their challenge. The caller must keep the challenge where the
    browser cannot change it, and send it back with the browser's response."""

    challenge: str
    options: dict[str, Any]


class TicketEmails(Answer):
    """The setting that says whether a staff address gets emails about new tickets and customers' replies."""

    address: str
    is_on: bool
    is_support: bool
    """Whether the address is on the support team. Other staff are emailed only replies in their tickets."""


class StaffLink(Answer):
    url: str


class StaffSession(Answer):
    secret: str
    member: SignedInStaff
    lasts_ms: int | None = None
    """The length of the session if the person chose to stay signed in. None means the usual 12 hours."""


class TemplateText(Answer):
    """A reply template in one language. In `text`, {name} is replaced by the name of the person who opened
    the ticket, and {ticket} by the ticket's id."""

    model_config = ConfigDict(extra="forbid")

    title: Annotated[Line, StringConstraints(min_length=1, max_length=100)]
    text: Annotated[str, StringConstraints(min_length=1, max_length=20_000, pattern=r"^[^\x00]*$")]


class ReplyTemplate(Answer):
    """A prepared text that staff can use as the starting point for a reply to a ticket."""

    template: str
    texts: dict[Language, TemplateText]


LIST_STAFF = Endpoint("GET", "/staff", list[StaffMember])
PUT_STAFF_MEMBER = Endpoint("PUT", "/staff/{person}", StaffMember)
ERASE_STAFF_MEMBER = Endpoint("DELETE", "/staff/{person}", NoneType)
INVITE_STAFF_MEMBER = Endpoint("POST", "/staff", StaffMember)
SET_STAFF_ROLES = Endpoint("POST", "/staff/{person}/roles", NoneType)
REMOVE_STAFF_MEMBER = Endpoint("POST", "/staff/{person}/remove", NoneType)
MAKE_STAFF_LINK = Endpoint("POST", "/staff/{person}/link", StaffLink)
REQUEST_STAFF_LINK = Endpoint("POST", "/staff/sign-in-links", NoneType)
START_STAFF_SESSION = Endpoint("POST", "/staff/sessions", StaffSession)
CHECK_STAFF_SESSION = Endpoint("POST", "/staff/sessions/check", SignedInStaff)
END_STAFF_SESSION = Endpoint("POST", "/staff/sessions/end", NoneType)
BEGIN_PASSKEY_SIGN_IN = Endpoint("POST", "/staff/sessions/options", PasskeyOptions)
START_PASSKEY_SESSION = Endpoint("POST", "/staff/sessions/passkey", StaffSession)
LIST_PASSKEYS = Endpoint("GET", "/staff/passkeys", list[Passkey])
BEGIN_PASSKEY_REGISTRATION = Endpoint("POST", "/staff/{person}/passkey-options", PasskeyOptions)
ADD_PASSKEY = Endpoint("POST", "/staff/{person}/passkeys", NoneType)
REMOVE_PASSKEYS = Endpoint("POST", "/staff/{person}/remove-passkeys", NoneType)
LIST_TICKET_EMAILS = Endpoint("GET", "/ticket-emails", list[TicketEmails])
SWITCH_TICKET_EMAILS = Endpoint("PUT", "/ticket-emails", NoneType)
LIST_REPLY_TEMPLATES = Endpoint("GET", "/reply-templates", list[ReplyTemplate])
PUT_REPLY_TEMPLATE = Endpoint("PUT", "/reply-templates/{template}", ReplyTemplate)
DELETE_REPLY_TEMPLATE = Endpoint("DELETE", "/reply-templates/{template}", NoneType)
