"""The sessions that sign-in links start. The portal and the console check the session on each request."""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Table, delete, func, insert, select

from garant.errors import NotFound
from garant.time import DAY, HOUR
from services.support.people.sign_in.links import digest_of
from services.support.tables import portal_sessions, sign_in_links

SESSION_MS = 12 * HOUR
LASTING_SESSION_MS = 14 * DAY
"""The length of a session of staff who chose to stay signed in. Using the session does not extend it."""
ENDED = "this link or session is unknown or has ended; ask for a new link"


def _has_ended(table: Table, now: int) -> ColumnElement[bool]:
    if "ends_at" in table.c:  # only staff can stay signed in
        return func.coalesce(table.c.ends_at, table.c.created_at + SESSION_MS) <= now
    return table.c.created_at <= now - SESSION_MS


def store_session(connection: Connection, table: Table, now: int, **columns: str | int | None) -> str:
    """Stores a new session, and returns its secret. Sessions that have ended are deleted."""
    secret = secrets.token_urlsafe(32)
    connection.execute(delete(table).where(_has_ended(table, now)))
    connection.execute(insert(table).values(**columns, digest=digest_of(secret), created_at=now))
    return secret


def get_session(connection: Connection, table: Table, secret: str, now: int) -> Row[Any]:
    """The row of a session. Raises NotFound once it has ended."""
    running = (table.c.digest == digest_of(secret)) & ~_has_ended(table, now)
    if (session := connection.execute(select(table).where(running)).one_or_none()) is None:
        raise NotFound(ENDED)
    return session


def end_session(connection: Connection, secret: str, table: Table = portal_sessions) -> None:
    connection.execute(delete(table).where(table.c.digest == digest_of(secret)))


def end_access(connection: Connection, contact: str, kept_addresses: Iterable[str] = ()) -> None:
    """Deletes the contact's sign-in links and sessions, except those of `kept_addresses`. Adding the contact
    or address back later thus cannot revive them. The caller must hold the lock "contacts"."""
    kept = [digest_of(address) for address in kept_addresses]
    for table in (sign_in_links, portal_sessions):
        connection.execute(
            delete(table).where(table.c.contact == contact, table.c.address_digest.not_in(kept))
        )
