"""Stores and finds contacts, who are the people at our customers, with their email addresses."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from itertools import groupby
from typing import Any

from sqlalchemy import Connection, Row, delete, insert, select, true, update

from garant.client.author import current_author
from garant.client.support.contacts import Contact
from garant.email_address import InvalidAddress, normalize_address
from garant.errors import Conflict, InvalidRequest, NotFound
from services.support.installation.backups.review import is_own_database_restored
from services.support.mail.sending.outbox import cancel_waiting
from services.support.mail.sending.sending_limits import is_held
from services.support.people.contacts.opt_outs import record_opt_out
from services.support.people.sign_in.sessions import end_access
from services.support.tables import ERASURES, OPT_OUTS, addresses, contacts, outgoing_emails
from shared.database import Clock, lock_name, upsert
from shared.database.long_lists import in_parts

IS_CONTACT = contacts.c.erased_at.is_(None) & contacts.c.removed_at.is_(None)
"""The SQL criterion that selects the contacts who were neither removed nor erased."""


def put_contact(connection: Connection, wanted: Contact, clock: Clock, *, keep_opt_out: bool = False) -> bool:
    """Create or replace a contact, including its addresses, and return whether it is new. `keep_opt_out`
    leaves `incident_emails` unchanged. Previously erased addresses are accepted, although imports skip them.

    Raises InvalidRequest for an invalid address. Raises Conflict if an address belongs to another contact, or
    if the contact belongs to another account or was erased.
    """
    try:
        normalized = dict.fromkeys(normalize_address(one).lower() for one in wanted.addresses)
    except InvalidAddress as error:
        raise InvalidRequest(f"that is not a valid email address: {error}") from None
    contact = replace(wanted, addresses=tuple(normalized))
    lock_name(connection, "contacts")
    existing = connection.execute(select(contacts).where(contacts.c.contact == contact.contact)).one_or_none()
    if existing is not None and existing.erased_at is not None:
        raise Conflict(f"contact {contact.contact} was erased; choose another id")
    if existing is not None and existing.account != contact.account:
        raise Conflict(
            f"contact {contact.contact} belongs to account {existing.account}; choose another id for account "
            f"{contact.account}, tickets keep their account"
        )
    _refuse_addresses_of_others(connection, contact)
    row = {
        "contact": contact.contact,
        "account": contact.account,
        "subscription": contact.subscription,
        "name": contact.name,
        "language": contact.language,
        "notifications": contact.notifications,
        "created_at": clock() if existing is None else existing.created_at,
        "removed_at": None,
        "former_addresses": _former_addresses(connection, contact, existing),
        "author": current_author(),
    }
    names = [contact.contact, *contact.addresses]
    if existing is None and is_own_database_restored(connection) and OPT_OUTS.find(connection, names):
        # Staff are re-entering a contact that a restore has lost, and cannot know of the earlier opt-out.
        contact, keep_opt_out = replace(contact, incident_emails=False), False
    if not keep_opt_out:
        row["incident_emails"] = contact.incident_emails
    upsert(connection, contacts, row)
    replaced = (addresses.c.contact == contact.contact) | addresses.c.address.in_(contact.addresses)
    connection.execute(delete(addresses).where(replaced))
    for place, address in enumerate(contact.addresses):
        connection.execute(insert(addresses).values(address=address, contact=contact.contact, place=place))
    if not (keep_opt_out or contact.incident_emails) and (existing is None or existing.incident_emails):
        record_opt_out(connection, contact.contact, clock())
    ERASURES.cancel(connection, names, clock())
    if row.get("incident_emails", existing is None or existing.incident_emails):
        OPT_OUTS.cancel(connection, names, clock())
    if existing is not None:
        end_access(connection, contact.contact, contact.addresses if existing.removed_at is None else ())
    return existing is None


def _former_addresses(connection: Connection, contact: Contact, existing: Row[Any] | None) -> str:
    """The new value of the column `former_addresses`: all earlier addresses that `contact` no longer has."""
    before, c = existing.former_addresses if existing else None, addresses.c
    present = connection.execute(select(c.address).where(c.contact == contact.contact)).scalars()
    return " ".join(sorted({*(before or "").split(), *present} - set(contact.addresses)))


def remove_contact(connection: Connection, contact: str, clock: Clock) -> None:
    """Removes somebody who has left the customer: this person gets no more emails, can open no more
    tickets, and is signed out of the portal. Earlier tickets and emails stay. Raises NotFound."""
    lock_name(connection, "contacts")
    get_contact(connection, contact)
    end_access(connection, contact)
    cancel_waiting(
        connection, outgoing_emails.c.contact == contact, is_held(), reason="the contact was removed"
    )
    removed = {"removed_at": clock(), "author": current_author()}
    connection.execute(update(contacts).where(contacts.c.contact == contact).values(removed))


def get_contact(connection: Connection, contact: str) -> Contact:
    """The contact with this id. Raises NotFound if the contact is unknown, removed or erased."""
    for one in _select_contacts(connection, contacts.c.contact == contact):
        return one
    raise NotFound(f"no contact {contact}; `garant contact list` lists them")


def find_by_address(connection: Connection, email_address: str) -> Contact | None:
    """The contact who has this email address (ignoring case), or None."""
    owner = select(addresses.c.contact).where(addresses.c.address == email_address.lower())
    return next(iter(_select_contacts(connection, contacts.c.contact.in_(owner))), None)


def list_contacts(connection: Connection, account: str | None = None) -> list[Contact]:
    """All contacts, or the contacts of `account`, sorted by id. Removed and erased contacts are left out."""
    return _select_contacts(connection, contacts.c.account == account if account is not None else true())


def list_notified_contacts(connection: Connection, account: str) -> list[Contact]:
    """The account's contacts who get warnings and notices and have an email address, sorted by id."""
    return [one for one in list_contacts(connection, account) if is_notified(one)]


def is_notified(contact: Contact) -> bool:
    """Whether the contact gets warnings and notices and has an address."""
    return contact.notifications and bool(contact.addresses)


def list_contacts_of(connection: Connection, accounts: Iterable[str]) -> list[Contact]:
    """The contacts of all these accounts, without those who were removed or erased."""
    parts = (_select_contacts(connection, contacts.c.account.in_(part)) for part in in_parts(accounts))
    return [contact for part in parts for contact in part]


def _select_contacts(connection: Connection, criterion: Any) -> list[Contact]:
    """The contacts that meet the SQL `criterion` and were neither removed nor erased, sorted by id."""
    rows = connection.execute(
        select(contacts, addresses.c.address)
        .outerjoin(addresses)
        .where(IS_CONTACT, criterion)
        .order_by(contacts.c.contact, addresses.c.place)
    )
    return [
        Contact(
            first.contact,
            first.account,
            tuple(row.address for row in (first, *others) if row.address is not None),
            first.name or "",
            first.language,
            first.notifications,
            first.subscription,
            first.incident_emails,
        )
        for _, (first, *others) in groupby(rows, key=lambda row: row.contact)
    ]


def _refuse_addresses_of_others(connection: Connection, wanted: Contact) -> None:
    c = addresses.c
    taken = (
        select(c.contact)
        .join(contacts)
        .where(c.address.in_(wanted.addresses), c.contact != wanted.contact, IS_CONTACT)
    )
    owner = connection.execute(taken).scalar()
    if owner is not None:
        raise Conflict(f"an address already belongs to contact {owner}; remove it there first")
