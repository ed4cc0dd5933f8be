"""The bodies and queries about accounts and contacts."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from garant.choices import Language
from garant.client.fields import Id
from garant.client.support.fields import EmailAddress, Line
from garant.email_address import normalize_address
from shared.requests.request_body import RequestBody
from shared.web.api import Text
from shared.web.paging import PageById


class PutContact(RequestBody):
    """A contact at a customer. The contact may write from any of the `addresses`; we write to the first."""

    account: Id
    addresses: Annotated[
        tuple[Annotated[str, StringConstraints(max_length=254)], ...], Field(max_length=50)
    ] = ()
    name: Line = ""
    language: Language
    notifications: bool = Field(default=True, description="Whether warnings and notices go to this person")
    subscription: Id | None = Field(default=None, description="The one this person writes about, of several")
    incident_emails: bool | None = Field(
        default=None,
        description="Whether the notices include emails about incidents and maintenance. If it is left out, "
        "it stays as it is, and is true for a new contact",
    )


class AddDomain(RequestBody):
    """An email domain to add to a customer."""

    domain: Line = Field(description="A domain such as example.com, or an email address or URL in it")


class AccountQuery(PageById):
    """The customers to list."""

    search: Text = Field(
        default="", description="A part of the account, of a subscription, or of a person's name or address"
    )
    account: list[Text] = Field(default=[], max_length=1_000, description="Only these accounts")
    also: list[Text] = Field(
        default=[],
        max_length=1_000,
        description="With `search`: accounts to list, too, such as those that billing has found by name",
    )


class ImportedContact(RequestBody):
    """A contact to import. For an existing contact, `language` is ignored, and so is an empty `name`."""

    account: Id
    address: Annotated[EmailAddress, AfterValidator(lambda text: normalize_address(text).lower())]
    name: Line = ""
    language: Language = "en"


class ImportContacts(RequestBody):
    """The contacts to add. With `dry_run` nothing changes."""

    contacts: list[ImportedContact] = Field(max_length=50_000)
    dry_run: bool = False
