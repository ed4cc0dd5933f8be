"""The email domains of customers.

An authenticated email from a customer's domain opens a ticket of that customer. Its sender does not become a
contact, because contacts see invoices and other people's tickets. Only the domains that staff have added
count: a contact's domain may belong to a public provider that Garant does not know.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress

from sqlalchemy import Connection, delete, select

from garant.client.author import current_author
from garant.client.support.contacts import NO_CUSTOMER, CustomerDomains
from garant.email_address import domain_of
from garant.errors import Conflict, InvalidRequest
from services.support.mail.reading.own_addresses import is_public_domain
from services.support.people.contacts.contacts import list_contacts
from services.support.people.contacts.tagged_addresses import find_erased, read_owners
from services.support.settings import SupportSettings
from services.support.tables import customer_domains, staff
from shared.database import insert_missing
from shared.user_input.errors import UnreadableValue
from shared.user_input.urls import read_url

_BEFORE_DOMAIN = re.compile(r"^[^@/]*@")
_DOMAIN = re.compile(r"([a-z0-9_-]+\.)+[a-z][a-z0-9-]+")


def normalize_domain(typed: str) -> str:
    """Extract the domain from input such as "@Muster.ch", "Eva <eva@muster.ch>" or "https://www.muster.ch/",
    in lower-case ASCII. Raises InvalidRequest unless the input names exactly one domain."""
    with suppress(UnreadableValue):
        host = read_url(_BEFORE_DOMAIN.sub("", typed).strip().removesuffix(">")).host
        if _DOMAIN.fullmatch(domain := host.removeprefix("www.").removesuffix(".")):
            return domain
    raise InvalidRequest("enter one email domain, such as example.com")


def keep_company_domains(
    connection: Connection, settings: SupportSettings, domains: Iterable[str]
) -> list[str]:
    """Return the domains that can be a customer's, sorted. The vendor's own domains and those of known public
    providers are left out."""
    members = connection.execute(select(staff.c.email, staff.c.roles))
    emails = [member.email for member in members if member.email and member.roles != []]
    ours = (settings.address, *settings.aliases, *settings.staff, *emails)
    others = set(domains) - {domain_of(address).lower() for address in ours}
    return sorted(domain for domain in others if not is_public_domain(domain))


def add_domain(connection: Connection, settings: SupportSettings, account: str, domain: str) -> bool:
    """Add a normalised domain to a customer, and return whether it is new. Raises Conflict for the vendor's
    or a public provider's domain, and InvalidRequest for the account of tickets without a customer."""
    if account == NO_CUSTOMER:
        raise InvalidRequest(f"the account {account} is not a customer; choose a customer's account")
    if not keep_company_domains(connection, settings, [domain]):
        raise Conflict("this domain is your own or a public provider's; add the person as a contact instead")
    row = {"domain": domain, "account": account, "author": current_author()}
    return bool(insert_missing(connection, customer_domains, [row]))


def remove_domain(connection: Connection, account: str, domain: str) -> None:
    """Remove a domain from a customer. Existing tickets keep their customer."""
    connection.execute(delete(customer_domains).filter_by(account=account, domain=domain))


def list_domains(connection: Connection, account: str) -> list[str]:
    """Return the domains that staff have added to a customer, sorted."""
    return sorted(connection.scalars(select(customer_domains.c.domain).filter_by(account=account)))


def describe_domains(connection: Connection, settings: SupportSettings, account: str) -> CustomerDomains:
    """Return a customer's domains, and the domains of its contacts that staff could add."""
    added = list_domains(connection, account)
    used = {domain_of(one) for contact in list_contacts(connection, account) for one in contact.addresses}
    return CustomerDomains(
        added=added,
        shared=[domain for domain in added if len(list_domain_accounts(connection, domain)) > 1],
        suggested=keep_company_domains(connection, settings, used.difference(added)),
    )


def list_domain_accounts(connection: Connection, domain: str) -> list[str]:
    """Return the accounts to which staff have added exactly this domain, sorted."""
    return sorted(connection.scalars(select(customer_domains.c.account).filter_by(domain=domain)))


def match_domain(connection: Connection, sender: str) -> tuple[str, ...]:
    """Return the accounts that have the domain of a sender who is not a contact. The caller checks that the
    sender is authenticated.

    A removed or erased person matches no account, because staff have decided that this person no longer
    writes for the customer.
    """
    sender = sender.lower()
    accounts = list_domain_accounts(connection, domain_of(sender))
    is_stranger = accounts and not (read_owners(connection, [sender]) or find_erased(connection, [sender]))
    return tuple(accounts) if is_stranger else ()
