"""Ends a contact's access to the portal for good: it does not come back with the contact or the address."""

from __future__ import annotations

from collections.abc import Iterable

from sqlalchemy import Connection, delete

from services.support.email.sending.link_secrets import digest_of
from services.support.tables import portal_sessions, sign_in_links


def end_access(connection: Connection, contact: str, kept_addresses: Iterable[str] = ()) -> None:
    """Deletes the contact's links and sessions, except those of the `kept_addresses`. The caller holds the
    lock "contacts"."""
    kept = [digest_of(address) for address in kept_addresses]
    for table in (sign_in_links, portal_sessions):
        connection.execute(
            delete(table).where(table.c.contact == contact, table.c.address_digest.not_in(kept))
        )
