"""Contacts' access to the portal: sends their sign-in links, and starts and checks their sessions."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row

from garant.client.support.contacts import Contact, Recipient
from garant.client.support.portal import NewSession, SignedInContact
from garant.errors import NotFound
from services.support.installation.backups.review import note_for_review
from services.support.people.contacts.contacts import find_by_address, get_contact
from services.support.people.sign_in.links import digest_of, email_link, is_link_due, use_link
from services.support.people.sign_in.sessions import ENDED, SESSION_MS, get_session, store_session
from services.support.settings import SupportSettings
from services.support.tables import portal_sessions, sign_in_links
from shared.database import lock_name


def find_due_contact(connection: Connection, address: str, now: int) -> Contact | None:
    """Returns the contact with this lower-case address if a sign-in link may be sent at `now` (ms). Returns
    None if there is no such contact, or if links are paused or rate-limited."""
    if (contact := find_by_address(connection, address)) is None:
        return None
    c = sign_in_links.c
    its_links = (c.contact == contact.contact) & (c.address_digest == digest_of(address))
    return contact if is_link_due(connection, sign_in_links, its_links, now) else None


def send_link(connection: Connection, settings: SupportSettings, address: str, page: str, now: int) -> None:
    """Queues an email with a sign-in link to the portal's `page`, if `find_due_contact` allows a link."""
    lock_name(connection, "contacts")
    if (contact := find_due_contact(connection, address, now)) is None:
        return
    to = Recipient(address, contact.name, contact.language, contact.contact)
    row = {"contact": contact.contact, "address_digest": digest_of(address), "page": page}
    email_link(connection, settings, sign_in_links, row, to, now)


def start_session(connection: Connection, link_secret: str, now: int) -> NewSession:
    """Exchanges a single-use sign-in link for a portal session. Raises NotFound if the link is invalid."""
    lock_name(connection, "contacts")  # otherwise a concurrent removal of the contact could miss the session
    if (link := use_link(connection, link_secret, now)) is None:
        raise NotFound(ENDED)
    contact = _read_contact(connection, link).contact
    note_for_review(connection, "contact.signed_in", now, contact=contact)
    secret = store_session(
        connection, portal_sessions, now, contact=contact, address_digest=link.address_digest
    )
    return NewSession(secret=secret, contact=contact, lasts_ms=SESSION_MS, page=link.page)


def check_session(connection: Connection, secret: str, now: int) -> SignedInContact:
    """Returns the contact who is signed in with this session secret. Raises NotFound if the session ended."""
    return _read_contact(connection, get_session(connection, portal_sessions, secret, now))


def _read_contact(connection: Connection, row: Row[Any]) -> SignedInContact:
    """Returns the contact of a sign-in link or session. Raises NotFound if the contact was removed or erased,
    or no longer has the address that the link was sent to."""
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
