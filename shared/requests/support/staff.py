"""The request bodies of the routes that manage staff, their sign-in and their reply templates."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from garant.choices import Language, Role
from garant.client.support.fields import EmailAddress, Line, check_one_line
from garant.client.support.staff import TemplateText
from garant.email_address import is_valid_address
from garant.errors import InvalidValue
from shared.requests.request_body import RequestBody
from shared.requests.support.portal import Secret


class StaffName(RequestBody):
    """The display name of a staff member."""

    name: Annotated[
        str,
        StringConstraints(strip_whitespace=True, min_length=1, max_length=200),
        AfterValidator(check_one_line),
    ]


class StaffDetails(StaffName):
    """A staff member's details, which the console learns at sign-in. An omitted field keeps its value."""

    email: EmailAddress | None = None
    roles: list[Role] | None = None


class StaffChange(RequestBody):
    force: bool = Field(default=False, description="Even if no admin is left, or the address has access")


class StaffRoles(StaffChange):
    roles: list[Role] = Field(min_length=1)


def _check_address(address: str) -> str:
    """Validates an email address. Does not normalise it, because sign-in compares it with the typed one."""
    if not is_valid_address(address):
        raise InvalidValue("no email can be sent to this address; write it like anna@example.com", "email")
    return address


class Invitation(StaffRoles):
    address: Annotated[EmailAddress, AfterValidator(_check_address)]
    name: Annotated[Line, Field(max_length=200)] = ""
    language: Language | None = Field(default=None, description="Of the email; without it none is sent")


class TicketEmailSwitch(RequestBody):
    address: EmailAddress
    is_on: bool


class StaffLinkRequest(RequestBody):
    address: EmailAddress
    browser: str = Field(pattern=r"^[A-Za-z0-9_-]{43}$", description="A secret from the browser's cookie")
    language: Language


class StaffLinkUse(Secret):
    asked: StaffLinkRequest | None = Field(default=None, description="This browser's last request")
    stay_signed_in: bool = Field(default=False, description="The session lasts 14 days instead of 12 hours")


class PasskeyResponse(RequestBody):
    challenge: str = Field(pattern=r"^[A-Za-z0-9_-]{44}$", description="As it came with the options")
    response: str = Field(max_length=50_000, description="The browser's PublicKeyCredential as JSON")


class PasskeyUse(PasskeyResponse):
    stay_signed_in: bool = Field(default=False, description="The session lasts 14 days instead of 12 hours")


class NewPasskey(PasskeyResponse, Secret):
    """A new passkey, with the secret of the full session that adds it."""

    name: Annotated[Line, Field(min_length=1, max_length=100)]


class PasskeyRemoval(RequestBody):
    passkey: str | None = Field(default=None, pattern=r"^[0-9a-f]{64}$", description="Without it, all")
    kept_session: str = Field(default="", max_length=100, description="The secret of a session that goes on")


class PutReplyTemplate(RequestBody):
    """A reply template, with its text in each language in which it exists."""

    texts: dict[Language, TemplateText] = Field(min_length=1)
