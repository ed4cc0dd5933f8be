"""Erases a person in the billing, status and support services, for the console and the command line."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field

from garant.client import ServiceClient
from garant.client.billing.customers import ERASE_BILLING_ADDRESSES
from garant.client.erasure import ErasedAddresses, ErasedBillingAddresses
from garant.client.status.subscribers import ERASE_SUBSCRIBER_ADDRESSES
from garant.client.support.contacts import (
    ERASE_ADDRESS,
    ERASE_CONTACT,
    FIND_MENTIONS,
    ErasedContact,
    KnownPerson,
    Mention,
)
from garant.errors import OperatorError
from shared.locales.locale import Locale

_TIMEOUT_S = 600
"""The timeout of each erasure request. It is long, because erasing rewrites a whole SQLite file."""


@dataclass
class Erasure:
    """The result of erasing a person. A service's field is None if the service was not asked or failed, and
    `failed` has the errors by service. `kept` lists (service, table, rows) that still mention the person.
    `mentions` are those of the person's name, or None if no name was searched for."""

    person: KnownPerson
    billing: ErasedBillingAddresses | None = None
    status: ErasedAddresses | None = None
    support: ErasedContact | None = None
    mentions: list[Mention] | None = None
    failed: dict[str, str] = field(default_factory=dict)
    kept: list[tuple[str, str, int]] = field(default_factory=list)
    left_on_disk: bool = False

    @property
    def has_found_nothing(self) -> bool:
        """Whether every service was asked, and none has the address. It may be mistyped, or erased before."""
        if self.person.contact or not (self.billing and self.status and self.support):
            return False
        return not (self.billing.records or self.status.records or self.kept or is_known(self.support))

    def describe_remains(self, locale: Locale) -> Iterator[str]:
        """Yields a sentence for each kind of the person's data that the erasure has left in place."""
        for address in self.person.former_addresses:
            yield locale.text("erased_former", address=address)
        for service, table, rows in self.kept:
            yield locale.text(
                "erased_rows", service=locale.text(f"service_{service}"), table=table, rows=rows
            )
        yield locale.text("erased_law")
        yield locale.text("erased_yourself")


def with_long_timeout(service: ServiceClient) -> ServiceClient:
    return service._replace(timeout_s=_TIMEOUT_S)


def is_known(erased: ErasedContact) -> bool:
    """Whether support had anything of the person."""
    return any((erased.addresses, erased.messages, erased.emails, erased.redacted, erased.mentioned))


def describe_tickets(erased: ErasedContact, locale: Locale) -> Iterator[str]:
    """Yields a line for each kind of change to tickets, worded to suit both a preview and a result."""
    kinds = {
        "erased_redacted": erased.redacted_tickets,
        "erased_withdrawn": erased.withdrawn,
        "erased_closed": erased.closed,
        "erased_left_open": erased.left_open,
    }
    return (locale.text(key, tickets=", ".join(tickets)) for key, tickets in kinds.items() if tickets)


def erase_person(
    person: KnownPerson, billing: ServiceClient, status: ServiceClient, support: ServiceClient
) -> Erasure:
    """Erases the person in every service that responds. Can be repeated with any of the person's addresses.

    Support comes last, for two reasons. Until billing and status have erased the person, they may send
    support new emails and contacts. And only support knows a contact's addresses, which a retry needs.
    """
    erasure, body = Erasure(person), person.model_dump(include={"addresses", "spared_addresses"})

    def attempt[T](service: ServiceClient, erase: Callable[[ServiceClient], T]) -> T | None:
        try:
            return erase(with_long_timeout(service))
        except OperatorError as error:
            erasure.failed[service.name] = str(error)
            return None

    def erase_in_support(service: ServiceClient) -> ErasedContact:
        if person.contact:
            return service.call(ERASE_CONTACT, person.contact)
        return service.call(ERASE_ADDRESS, body={"address": person.addresses[0]})

    if person.addresses:
        erasure.billing = attempt(billing, lambda service: service.call(ERASE_BILLING_ADDRESSES, body=body))
        erasure.status = attempt(status, lambda service: service.call(ERASE_SUBSCRIBER_ADDRESSES, body=body))
    erasure.support = attempt(support, erase_in_support)
    if erasure.support and person.name:
        with suppress(OperatorError):  # the result must be shown, and staff can search again
            query = {"name": person.name, "account": person.account}
            erasure.mentions = with_long_timeout(support).call(FIND_MENTIONS, body=query)
    for service, answer in ((billing, erasure.billing), (status, erasure.status), (support, erasure.support)):
        if answer is not None:
            erasure.kept += [(service.name, table, rows) for table, rows in answer.kept.items()]
            erasure.left_on_disk |= answer.left_on_disk
    return erasure
