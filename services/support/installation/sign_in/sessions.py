"""The sessions that links start. The portal and the console ask about them at each request."""

from __future__ import annotations

import secrets
from typing import Any

from sqlalchemy import Connection, Row, Table, delete, insert, select

from services.support.contacts.contacts import get_contact
from services.support.email.sending.link_secrets import digest_of
from services.support.installation.backups.review import note_for_review
from services.support.installation.sign_in.links import use_link
from services.support.tables import portal_sessions
from shared.contracts.support.portal import NewSession, SignedInContact
from shared.database import lock_name
from shared.errors import NotFound
from shared.time import HOUR

SESSION_MS = 12 * HOUR
_ENDED = "this link or session is unknown or has ended; ask for a new link"


def start_session(connection: Connection, link_secret: str, now: int) -> NewSession:
    """Uses up a link. Raises NotFound where it is no good."""
    lock_name(connection, "contacts")  # or the session could outlive a removal at this moment
    if (link := use_link(connection, link_secret, now)) is None:
        raise NotFound(_ENDED)
    contact = _read_contact(connection, link).contact
    note_for_review(connection, "contact.signed_in", now, contact=contact)
    secret = store_session(
        connection, portal_sessions, now, contact=contact, address_digest=link.address_digest
    )
    return NewSession(secret=secret, contact=contact, lasts_ms=SESSION_MS, page=link.page)


def store_session(connection: Connection, table: Table, now: int, **owner: str) -> str:
    """Stores a new session, and returns its secret."""
    secret = secrets.token_urlsafe(32)
    connection.execute(delete(table).where(table.c.created_at <= now - SESSION_MS))
    connection.execute(insert(table).values(**owner, digest=digest_of(secret), created_at=now))
    return secret


def check_session(connection: Connection, secret: str, now: int) -> SignedInContact:
    """Whose the session is. Raises NotFound."""
    return _read_contact(connection, get_session(connection, portal_sessions, secret, now))


def get_session(connection: Connection, table: Table, secret: str, now: int) -> Row[Any]:
    """The row of a session. Raises NotFound once it has ended."""
    running = (table.c.digest == digest_of(secret)) & (table.c.created_at > now - SESSION_MS)
    if (session := connection.execute(select(table).where(running)).one_or_none()) is None:
        raise NotFound(_ENDED)
    return session


def end_session(connection: Connection, secret: str, table: Table = portal_sessions) -> None:
    connection.execute(delete(table).where(table.c.digest == digest_of(secret)))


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
