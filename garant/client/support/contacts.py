"""Customers' accounts, their contacts and their support quotas."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date
from types import NoneType
from typing import Literal

from garant.choices import Language
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint

NO_CUSTOMER = "unknown"
"""The special account id for tickets that belong to no customer. No SLA covers them."""


@dataclass(frozen=True)
class Contact:
    """A contact person at a customer.

    `addresses` are the person's email addresses in lower case, and support writes to the first address.
    `notifications` says whether the person gets warnings and notices. If the account has several
    subscriptions, `subscription` is the subscription that this person's tickets belong to.
    `incident_emails` is false if the person has opted out of the emails about incidents and maintenance.
    """

    contact: str
    account: str
    addresses: tuple[str, ...]
    name: str
    language: Language
    notifications: bool = True
    subscription: str | None = None
    incident_emails: bool = True


@dataclass(frozen=True)
class Recipient:
    """The recipient of an email. `contact` is None for the vendor's staff, and for other people who are not
    contacts."""

    address: str
    name: str
    language: Language
    contact: str | None = None


class Account(Answer):
    """A customer's account, with its contacts, its current subscriptions and its number of open tickets."""

    account: str
    contacts: list[str] = Field(
        description="The names of the account's contacts, or the email address of a contact who has no name"
    )
    subscriptions: list[str] = Field(description="The ids of the account's subscriptions that have not ended")
    open_tickets: int


class CustomerDomain(Answer):
    """An email domain of a customer, in lower-case ASCII."""

    account: str
    domain: str


class CustomerDomains(Answer):
    """The email domains by which support recognises a customer's emails, and suggestions for more."""

    added: list[str] = Field(
        description="The domains from which an authenticated email opens a ticket for this customer"
    )
    shared: list[str] = Field(
        description="The domains in `added` that another customer has, too. Emails from them open tickets "
        "without a customer"
    )
    suggested: list[str] = Field(
        description="The domains of the customer's contacts that could be added. They have no effect"
    )


class RemainingQuota(Answer):
    """The support minutes that are used and left in one year of a subscription. `left_minutes` is negative if
    more work was logged than the quota includes."""

    account: str
    subscription: str
    year_starts_on: date
    year_ends_on: date = Field(description="The first date after the subscription year")
    quota_minutes: int
    used_minutes: int
    left_minutes: int
    warned_percent: int | None = Field(
        description="The highest warning threshold that is reached, whether or not its email has left"
    )


class ErasedContact(Answer):
    """The result of erasing a contact: how many records of each kind were erased, and which emails staff must
    still review by hand."""

    contact: str
    addresses: int
    messages: int
    tickets: int
    emails: int
    mentioned: list[int] = Field(
        description="The numbers of the emails that were not erased and that staff must review. Each "
        "mentions the contact, or was written by an unknown sender in one of the contact's tickets"
    )
    left_on_disk: bool = Field(
        description="Whether erased data may remain in the database's free pages, which could not be "
        "overwritten yet. If true, repeat the request"
    )
    kept: dict[str, int] = Field(
        default={},
        description="For each table, the number of rows that still name one of the person's addresses. "
        "Received emails are in `mentioned` instead",
    )
    redacted: int = Field(
        default=0, description="The number of other people's emails and notes that lost an address or a quote"
    )
    redacted_tickets: list[str] = Field(default=[], description="The tickets of those emails and notes")
    withdrawn: list[str] = Field(default=[], description="The person's unanswered tickets, now withdrawn")
    closed: list[str] = Field(default=[], description="The person's answered tickets, now closed")
    left_open: list[str] = Field(
        default=[], description="The person's tickets that stay open for a colleague, or in a help desk"
    )


class Mention(Answer):
    """A place where a name occurs. `text` is the name as written there, between `before` and `after`."""

    mention: str = Field(description="The id for removing it, which changes with the text around it")
    ticket: str | None
    message: int | None = Field(description="The number of the email, if it belongs to no ticket")
    before: str
    text: str
    after: str


class RemovedMentions(Answer):
    removed: int = Field(description="The number of the given mentions that were found and removed")
    left_on_disk: bool = Field(
        description="Whether the name may remain in the database's free pages. If true, repeat the request"
    )


class KnownPerson(Answer):
    """A person whose data is to be erased, with the email addresses that support knows for that person."""

    contact: str | None = Field(description="The person's id, or null if the person is not a contact")
    addresses: list[str] = Field(description="The person's addresses in lower case; none if already erased")
    former_addresses: list[str] = Field(
        description="The contact's earlier addresses. They may have been shared, so they are not erased"
    )
    spared_addresses: list[str] = Field(
        default=[],
        description="Other contacts' addresses that differ from the person's only by a +tag. They are not "
        "erased",
    )
    name: str = Field(default="", description="The contact's name, or else the name in the newest email")
    account: str | None = Field(default=None, description="The customer of the contact, or of that email")


class ContactOutcome(Answer):
    outcome: Literal["new", "renamed", "unchanged", "taken", "removed"] = Field(
        description="What the import does with the contact. taken: the address belongs to another account. "
        "removed: staff have removed this contact from the account. In these two cases the contact is not "
        "added"
    )
    account: str = Field(description="The account that the email address belongs to")
    name: str = Field(description="The name that the contact had before the import")
    notifications: list[str] = Field(
        description="The kinds of the account's pending notifications, which a newly added contact will "
        "receive"
    )
    was_replaced: bool = Field(
        default=False,
        description="Whether the address is new only because staff have replaced it with another address of "
        "one of the account's contacts. The import of a sheet leaves such an address out",
    )


class ImportedContacts(Answer):
    contacts: list[ContactOutcome] = Field(
        description="The outcome for each contact, in the order of the request"
    )
    others: dict[str, int] = Field(
        description="For each account, the number of its existing contacts that were not in the request"
    )


LIST_ACCOUNT_IDS = Endpoint("GET", "/account-ids", list[str])
LIST_ACCOUNTS = Endpoint("GET", "/accounts", list[Account])
LIST_QUOTAS = Endpoint("GET", "/accounts/{account}/quotas", list[RemainingQuota])
GET_DOMAINS = Endpoint("GET", "/accounts/{account}/domains", CustomerDomains)
ADD_DOMAIN = Endpoint("POST", "/accounts/{account}/domains", CustomerDomain)
REMOVE_DOMAIN = Endpoint("DELETE", "/accounts/{account}/domains/{domain}", NoneType)
LIST_CONTACTS = Endpoint("GET", "/contacts", list[Contact])
GET_CONTACT = Endpoint("GET", "/contacts/{contact}", Contact)
PUT_CONTACT = Endpoint("PUT", "/contacts/{contact}", Contact)
REMOVE_CONTACT = Endpoint("POST", "/contacts/{contact}/remove", NoneType)
ERASE_CONTACT = Endpoint("DELETE", "/contacts/{contact}", ErasedContact)
ERASE_SENDER = Endpoint("DELETE", "/senders/{address}", ErasedContact)
ERASE_ADDRESS = Endpoint("POST", "/sender-erasures", ErasedContact)
FIND_PERSON = Endpoint("POST", "/people/search", KnownPerson)
PREVIEW_ERASURE = Endpoint("POST", "/erasures/preview", ErasedContact)
FIND_MENTIONS = Endpoint("POST", "/mentions/search", list[Mention])
REMOVE_MENTIONS = Endpoint("POST", "/mention-erasures", RemovedMentions)
IMPORT_CONTACTS = Endpoint("POST", "/contact-imports", ImportedContacts)
