"""Determines a ticket's requester: the account, the contact who asked, and the subscription that applies."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, select

from garant.choices import LANGUAGES
from garant.client.support.contacts import NO_CUSTOMER, Contact
from garant.errors import InvalidRequest, NotFound
from services.support.installation.profile.store import apply_profile
from services.support.people.contacts.contacts import get_contact
from services.support.settings import SupportSettings
from services.support.tables import subscriptions
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.subscriptions.successors import FollowSuccessors, read_successors
from shared.calendar import local_date


class Requester(Struct, frozen=True):
    """The person for whom a ticket is opened. `contact` is None if the person is not a contact. Replies are
    written in `language`. Without a `subscription`, no response time is promised."""

    account: str
    contact: str | None
    language: str
    subscription: str | None


def contact_of_account(connection: Connection, account: str, contact: str | None) -> Contact | None:
    """Look up a contact by id; None if `contact` is None. Raises InvalidRequest if the contact is unknown or
    belongs to another account."""
    if contact is None:
        return None
    try:
        found = get_contact(connection, contact)
    except NotFound as error:
        raise InvalidRequest(str(error)) from None
    if found.account != account:
        raise InvalidRequest(f"contact {contact} belongs to account {found.account}, not to {account}")
    return found


def find_requester(
    connection: Connection,
    settings: SupportSettings,
    account: str,
    contact: Contact | None,
    received_at: int,
    preferred: str | None = None,
) -> Requester:
    """Build the requester of a ticket that `account` opened at `received_at` (ms). Among the subscriptions
    active then, the contact's own is preferred, or `preferred` if there is no contact. Somebody who is not a
    contact is answered in the language of the chosen subscription."""
    rows = connection.execute(select(subscriptions).where(subscriptions.c.account == account)).all()
    zone = local_zone(connection, settings)
    if contact is not None:
        preferred = contact.subscription
    day = local_date(received_at, zone)
    follow = read_successors(connection, subscriptions.c.account == account, subscriptions.c.ends_on <= day)
    subscription = choose_subscription(preferred, rows, day, follow)
    if contact is not None:
        return Requester(account, contact.contact, contact.language, subscription)
    language = next((row.language[:2].lower() for row in rows if row.subscription == subscription), "")
    if language not in LANGUAGES:
        language = apply_profile(connection, settings).default_language
    return Requester(account, None, language, subscription)


def choose_account(contact: Contact | None, domain_accounts: Sequence[str]) -> str:
    """Return the account of a sender's new ticket: the contact's account, or else the only account that has
    the sender's domain. If several have the domain, the ticket has no customer until staff choose."""
    if contact is not None:
        return contact.account
    return domain_accounts[0] if len(domain_accounts) == 1 else NO_CUSTOMER


def choose_subscription(
    preferred: str | None, rows: Sequence[Row[Any]], day: date, follow: FollowSuccessors
) -> str | None:
    """Choose from `rows` the subscription for a ticket received on `day`, or None if there are no rows. The
    order of choice is: `preferred` if it is active that day, the active one that began first, the one that
    ended last, the next to begin. A successor has the place of the subscription that it continues."""
    active = {one.subscription for one in rows if one.starts_on <= day < (one.ends_on or date.max)}
    for row in sorted(rows, key=lambda one: (one.subscription != preferred, one.starts_on, one.subscription)):
        if (current := follow(row.subscription, day)) in active:
            return current
    ended = [(one.ends_on, one.subscription) for one in rows if one.ends_on and one.ends_on <= day]
    if ended:
        return str(max(ended)[1])
    return min(((one.starts_on, one.subscription) for one in rows), default=(day, None))[1]
