"""Keyed hashes of email addresses, which let a service recognise a former subscriber without the address."""

from __future__ import annotations

import hmac
import secrets
from collections.abc import Callable

from sqlalchemy import Column, Connection, MetaData, String, Table, select

from shared.database import insert_missing
from shared.database.recovery import PRIMARY


def hash_key_table(metadata: MetaData) -> Table:
    """The table with the random hash key, in hex. A migration creates the key, so every dump has it."""
    purpose = Column("purpose", String(20), primary_key=True)
    return Table("hash_keys", metadata, purpose, Column("secret", String(64), nullable=False), info=PRIMARY)


def load_hasher(connection: Connection, keys: Table) -> Callable[[str], str]:
    """Returns a function that computes the HMAC-SHA256 of an address, ignoring its case."""
    if (secret := connection.scalar(select(keys.c.secret))) is None:
        insert_missing(connection, keys, [{"purpose": "subscribers", "secret": secrets.token_hex(32)}])
        secret = connection.execute(select(keys.c.secret)).scalar_one()
    key = bytes.fromhex(secret)
    return lambda address: hmac.digest(key, address.lower().encode(), "sha256").hex()
