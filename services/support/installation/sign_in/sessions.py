"""The sessions that links start. The portal and the console ask about them at each request."""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from typing import Any

from sqlalchemy import Connection, Row, Table, delete, insert, select

from garant.errors import NotFound
from garant.time import HOUR
from services.support.installation.sign_in.links import digest_of
from services.support.tables import portal_sessions, sign_in_links

SESSION_MS = 12 * HOUR
ENDED = "this link or session is unknown or has ended; ask for a new link"


def store_session(connection: Connection, table: Table, now: int, **owner: str) -> str:
    """Stores a new session, and returns its secret."""
    secret = secrets.token_urlsafe(32)
    connection.execute(delete(table).where(table.c.created_at <= now - SESSION_MS))
    connection.execute(insert(table).values(**owner, digest=digest_of(secret), created_at=now))
    return secret


def get_session(connection: Connection, table: Table, secret: str, now: int) -> Row[Any]:
    """The row of a session. Raises NotFound once it has ended."""
    running = (table.c.digest == digest_of(secret)) & (table.c.created_at > now - SESSION_MS)
    if (session := connection.execute(select(table).where(running)).one_or_none()) is None:
        raise NotFound(ENDED)
    return session


def end_session(connection: Connection, secret: str, table: Table = portal_sessions) -> None:
    connection.execute(delete(table).where(table.c.digest == digest_of(secret)))


def end_access(connection: Connection, contact: str, kept_addresses: Iterable[str] = ()) -> None:
    """Deletes the contact's links and sessions, except those of the `kept_addresses`, so that access does not
    come back with the contact or the address. The caller holds the lock "contacts"."""
    kept = [digest_of(address) for address in kept_addresses]
    for table in (sign_in_links, portal_sessions):
        connection.execute(
            delete(table).where(table.c.contact == contact, table.c.address_digest.not_in(kept))
        )
