"""For whom a ticket is opened: the account, the contact who asked, and the subscription that covers it."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, select

from garant.client.support.contacts import Contact
from garant.errors import InvalidRequest, NotFound
from services.support.contacts.contacts import get_contact
from services.support.installation.profile.store import apply_profile
from services.support.settings import SupportSettings
from services.support.subscriptions.accepted_terms import local_zone
from services.support.tables import subscriptions
from shared.calendar import local_date

UNKNOWN_ACCOUNT = "unknown"
"""The account of a ticket whose requester belongs to none: it is accepted, and uncovered."""


class Requester(Struct, frozen=True):
    """`contact` is None for somebody who is not a contact; `language` is the one that we answer in; without a
    `subscription` no response time is promised."""

    account: str
    contact: str | None
    language: str
    subscription: str | None


def contact_of_account(connection: Connection, account: str, contact: str | None) -> Contact | None:
    """The contact with this id. Raises InvalidRequest for one who is unknown or belongs to another
    account."""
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
    """Who asked on behalf of `account` at `received_at` (ms), with the subscription that was active then:
    the one that the contact writes about, or `preferred` where there is no contact."""
    its_subscriptions = select(subscriptions).where(subscriptions.c.account == account)
    zone = local_zone(connection, settings)
    if contact is not None:
        preferred = contact.subscription
    return Requester(
        account,
        contact.contact if contact else None,
        contact.language if contact else apply_profile(connection, settings).default_language,
        choose_subscription(
            preferred, connection.execute(its_subscriptions).all(), local_date(received_at, zone)
        ),
    )


def choose_subscription(preferred: str | None, rows: Sequence[Row[Any]], day: date) -> str | None:
    """The subscription, of those in `rows`, that covers what is asked on `day`: the preferred one if it is
    active then, else the active one that began first, else the one that ended last, else the next to
    begin."""
    active = [one for one in rows if one.starts_on <= day and (one.ends_on is None or day < one.ends_on)]
    if active:
        active.sort(key=lambda one: (one.subscription != preferred, one.starts_on, one.subscription))
        return str(active[0].subscription)
    ended = [(one.ends_on, one.subscription) for one in rows if one.ends_on and one.ends_on <= day]
    if ended:
        return str(max(ended)[1])
    return min(((one.starts_on, one.subscription) for one in rows), default=(day, None))[1]
