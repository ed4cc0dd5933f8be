"""Locks on a name, on a whole database, and on a SQLite file."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from hashlib import sha256
from typing import Any

from sqlalchemy import (
    Connection,
    Engine,
    func,
    select,
    text,
)

from shared.database.config import DatabaseConfig, DatabaseUnusable
from shared.database.errors import translate_database_errors

MIGRATING, PUBLISHING, SENDING, WATCHING, CALLING_WEBHOOKS = 1, 2, 3, 4, 5
PUBLISHING_CREDITS, TRANSFERRING_CREDITS = 6, 7
SYNCING_STRIPE = 9
POLLING_HELP_DESKS = 10
LOGGING_CHANGES = 11  # taken by the triggers of billing's `change_log`
TELLING_CUSTOMERS = 12
"""The `try_lock` key for sending status posts to customers. The numbers above are the other keys."""
LOCK_NAMESPACE = 0x6761_7261
"""The namespace of our locks in PostgreSQL."""
_LOCK_KEYS = text("SELECT pg_advisory_xact_lock(key) FROM unnest(CAST(:keys AS bigint[])) AS key")


def is_pooled(connection: Connection) -> bool:
    """Whether the connection goes through a pooler, in any pool mode. A pooler gives each new connection an
    invented process id, which differs from the id that the PostgreSQL server reports."""
    if connection.dialect.name != "postgresql":
        return False
    driver: Any = connection.connection.driver_connection
    return bool(connection.execute(select(func.pg_backend_pid())).scalar_one() != driver.info.backend_pid)


def allow_long_transaction(connection: Connection) -> None:
    """Exempts this transaction from the server's time limits, because it is open only to hold a lock."""
    if connection.dialect.name == "postgresql":
        statement = text(
            "SELECT set_config(name, '0', true) FROM pg_settings"  # only those that this version has
            " WHERE name IN ('idle_in_transaction_session_timeout', 'transaction_timeout')"
        )
        connection.execute(statement)


def lock_name(connection: Connection, name: str) -> None:
    """Waits until no other transaction holds the lock `name` (such as the id of a subscription), and holds it
    until this transaction ends."""
    lock_names(connection, [name])


def lock_names(connection: Connection, names: Iterable[str]) -> None:
    """Like `lock_name` for several names, in one statement. The locks are taken in sorted order, so that two
    transactions cannot deadlock on them."""
    if connection.dialect.name == "postgresql" and (ordered := sorted(set(names))):
        keys = [int.from_bytes(sha256(one.encode()).digest()[:8], "big", signed=True) for one in ordered]
        connection.execute(_LOCK_KEYS, {"keys": keys})


def try_lock(connection: Connection, purpose: int) -> bool:
    """Tries to take the database-wide lock for `purpose`, and returns whether this connection holds it. The
    lock lasts until the connection closes, or behind a pooler (see `is_pooled`) until the transaction ends.

    Always True on SQLite, whose file belongs to one process (see `lock_database_file`).
    """
    if connection.dialect.name != "postgresql":
        return True
    take = func.pg_try_advisory_xact_lock if is_pooled(connection) else func.pg_try_advisory_lock
    return bool(connection.execute(select(take(LOCK_NAMESPACE, purpose))).scalar_one())


@contextmanager
def lock_database_file(engine: Engine, config: DatabaseConfig) -> Iterator[None]:
    """Locks a SQLite file for the block, since only one process may use it at a time. The kernel releases the
    lock however the process ends. PostgreSQL needs no lock. Each service starts and runs in this block.

    Raises DatabaseUnusable if another process holds the lock, or if any database fails inside the block.
    """
    if engine.dialect.name != "sqlite" or engine.url.database is None:
        with translate_database_errors(config):
            yield
        return
    lock: Any = os.open(f"{engine.url.database}.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(lock)
        raise DatabaseUnusable(
            f"Another {config.name} service uses {engine.url.database}. Stop it, or give this one its "
            f"own GARANT_HOME; several instances share PostgreSQL ({config.setting})."
        ) from None
    try:
        with translate_database_errors(config):
            yield
    finally:
        os.close(lock)
