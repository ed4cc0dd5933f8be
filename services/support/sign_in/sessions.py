"""Contacts' sessions in the portal, which asks about them at each request."""

from __future__ import annotations

import secrets
from typing import Any

from sqlalchemy import Connection, Row, delete, insert, select

from services.support.contacts.contacts import get_contact
from services.support.sign_in.links import use_link
from services.support.sign_in.secret_values import digest_of
from services.support.tables import portal_sessions
from shared.contracts.support.portal import NewSession, SignedInContact
from shared.database import lock_name
from shared.errors import NotFound
from shared.time import HOUR

SESSION_MS = 12 * HOUR
_ENDED = "this link or session is unknown or has ended; ask for a new link"
_c = portal_sessions.c


def start_session(connection: Connection, link_secret: str, now: int) -> NewSession:
    """Uses up a link. Raises NotFound where it is no good."""
    lock_name(connection, "contacts")  # or the session could outlive a removal at this moment
    if (link := use_link(connection, link_secret, now)) is None:
        raise NotFound(_ENDED)
    contact, secret = _read_contact(connection, link).contact, secrets.token_urlsafe(32)
    connection.execute(delete(portal_sessions).where(_c.created_at <= now - SESSION_MS))
    row = {"digest": digest_of(secret), "contact": contact, "address_digest": link.address_digest}
    connection.execute(insert(portal_sessions).values(**row, created_at=now))
    return NewSession(secret=secret, contact=contact, lasts_ms=SESSION_MS, page=link.page)


def check_session(connection: Connection, secret: str, now: int) -> SignedInContact:
    """Whose the session is. Raises NotFound."""
    running = (_c.digest == digest_of(secret)) & (_c.created_at > now - SESSION_MS)
    if (session := connection.execute(select(portal_sessions).where(running)).one_or_none()) is None:
        raise NotFound(_ENDED)
    return _read_contact(connection, session)


def end_session(connection: Connection, secret: str) -> None:
    connection.execute(delete(portal_sessions).where(_c.digest == digest_of(secret)))


def _read_contact(connection: Connection, row: Row[Any]) -> SignedInContact:
    """The contact of a link or session, who must still be one and have its address. Raises NotFound.

    `end_access` does not suffice: during an upgrade an older instance changes contacts without it."""
    try:
        contact = get_contact(connection, row.contact)
    except NotFound:
        raise NotFound(_ENDED) from None
    address = next((one for one in contact.addresses if digest_of(one) == row.address_digest), None)
    if address is None:
        raise NotFound(_ENDED)
    name = contact.name or address
    return SignedInContact(
        contact=contact.contact, account=contact.account, name=name, language=contact.language
    )
