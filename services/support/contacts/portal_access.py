"""Contacts' access to the portal: sends their sign-in links, and starts and checks their sessions."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row

from garant.client.support.contacts import Contact, Recipient
from garant.client.support.portal import NewSession, SignedInContact
from garant.errors import NotFound
from services.support.contacts.contacts import find_by_address, get_contact
from services.support.installation.backups.review import note_for_review
from services.support.installation.sign_in.links import digest_of, email_link, is_link_due, use_link
from services.support.installation.sign_in.sessions import ENDED, SESSION_MS, get_session, store_session
from services.support.settings import SupportSettings
from services.support.tables import portal_sessions, sign_in_links
from shared.database import lock_name


def find_due_contact(connection: Connection, address: str, now: int) -> Contact | None:
    """The contact with this address (in lower case), if they may be sent a link at `now` (ms)."""
    if (contact := find_by_address(connection, address)) is None:
        return None
    c = sign_in_links.c
    its_links = (c.contact == contact.contact) & (c.address_digest == digest_of(address))
    return contact if is_link_due(connection, sign_in_links, its_links, now) else None


def send_link(connection: Connection, settings: SupportSettings, address: str, page: str, now: int) -> None:
    """Queues an email with a link that leads to the portal's `page`, if one is due."""
    lock_name(connection, "contacts")
    if (contact := find_due_contact(connection, address, now)) is None:
        return
    to = Recipient(address, contact.name, contact.language, contact.contact)
    row = {"contact": contact.contact, "address_digest": digest_of(address), "page": page}
    email_link(connection, settings, sign_in_links, row, to, now)


def start_session(connection: Connection, link_secret: str, now: int) -> NewSession:
    """Uses up a link. Raises NotFound where it is no good."""
    lock_name(connection, "contacts")  # or the session could outlive a removal at this moment
    if (link := use_link(connection, link_secret, now)) is None:
        raise NotFound(ENDED)
    contact = _read_contact(connection, link).contact
    note_for_review(connection, "contact.signed_in", now, contact=contact)
    secret = store_session(
        connection, portal_sessions, now, contact=contact, address_digest=link.address_digest
    )
    return NewSession(secret=secret, contact=contact, lasts_ms=SESSION_MS, page=link.page)


def check_session(connection: Connection, secret: str, now: int) -> SignedInContact:
    """Whose the session is. Raises NotFound."""
    return _read_contact(connection, get_session(connection, portal_sessions, secret, now))


def _read_contact(connection: Connection, row: Row[Any]) -> SignedInContact:
    """The contact of a link or session, who must still be one and have its address. Raises NotFound.

    `end_access` does not suffice: during an upgrade an older instance changes contacts without it."""
    try:
        contact = get_contact(connection, row.contact)
    except NotFound:
        raise NotFound(ENDED) from None
    address = next((one for one in contact.addresses if digest_of(one) == row.address_digest), None)
    if address is None:
        raise NotFound(ENDED)
    name = contact.name or address
    return SignedInContact(
        contact=contact.contact, account=contact.account, name=name, language=contact.language
    )
