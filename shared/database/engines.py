"""Opens SQLite and PostgreSQL databases, and sets up their connections."""

from __future__ import annotations

import os
import sqlite3
import time
from pathlib import Path
from typing import Any, Final

from alembic.runtime.migration import MigrationContext
from sqlalchemy import (
    URL,
    Connection,
    Engine,
    NullPool,
    create_engine,
    event,
)
from sqlalchemy.exc import DBAPIError

from shared.database.config import DatabaseConfig, DatabaseUnusable, file_of, parsed_url
from shared.database.errors import database_unusable
from shared.database.schema import refuse_unconverted, wanted_schema
from shared.database.transactions import (
    READ_ONLY_OPTION,
    read_transaction,
)
from shared.security.private_files import make_private_file, make_private_folder

_BUSY_S = 30
"""How many seconds SQLite waits for another transaction's lock."""
_POSTGRES_TIMEOUTS: Final = {
    "connect_timeout": 10,
    "keepalives_idle": 30,
    "keepalives_interval": 10,
    "keepalives_count": 3,
    "tcp_user_timeout": 30_000,
}
"""Timeouts that keep the PostgreSQL client from waiting for minutes, or for ever, for a dead server."""


def open_engine(url: str, config: DatabaseConfig) -> Engine:
    """Opens the database at `url`: `sqlite:///PATH` or `postgresql://...`. Errors never show the values of a
    statement, which may be personal data. Raises DatabaseUnusable."""
    parsed = parsed_url(url, config)
    if parsed.get_backend_name() == "postgresql":
        return _postgres_engine(parsed, pool_pre_ping=True)
    _make_private(Path(parsed.database or ""), config)
    engine = create_engine(parsed, connect_args={"timeout": _BUSY_S}, hide_parameters=True)
    event.listen(engine, "connect", _sqlite_connected)
    event.listen(engine, "begin", _sqlite_begins)
    return engine


def open_read_only(url: str, config: DatabaseConfig) -> Engine:
    """Opens a service's database read-only, whether or not the service is running.

    Raises DatabaseUnusable if the database is missing or unreachable, or has another schema version.
    """
    parsed = parsed_url(url, config)
    if (path := file_of(parsed)) is not None and not path.is_file():
        raise DatabaseUnusable(
            f"There is no {config.name} database at {path}. Set {config.setting}, or GARANT_HOME, to "
            f"what the {config.name} service uses."
        )
    engine = read_only_engine(parsed)
    try:
        with read_transaction(engine) as connection:
            refuse_unconverted(connection, config)
            schema = MigrationContext.configure(connection).get_current_heads()
    except DBAPIError as error:
        raise database_unusable(parsed, config, error) from error
    wanted = wanted_schema(config)
    if set(schema) != wanted:
        raise DatabaseUnusable(
            f"The {config.name} database has schema {', '.join(schema) or 'none'}, this version reads "
            f"{', '.join(sorted(wanted))}. Use the version of garant that the {config.name} service "
            "runs: the service migrates its database when it starts."
        )
    return engine


def read_only_engine(parsed: URL) -> Engine:
    """Opens a database so that nothing can be written, and no file is created."""
    if (path := file_of(parsed)) is None:
        return _postgres_engine(parsed, execution_options={"postgresql_readonly": True})
    engine = create_engine(
        "sqlite://",
        creator=lambda: sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True, timeout=_BUSY_S),
        poolclass=NullPool,
    )
    event.listen(engine, "connect", _sqlite_read_only)
    event.listen(engine, "begin", _sqlite_begins)
    return engine


def _postgres_engine(parsed: URL, **options: Any) -> Engine:
    engine = create_engine(parsed, hide_parameters=True, connect_args=dict(_POSTGRES_TIMEOUTS), **options)
    event.listen(engine, "connect", _postgres_connected)
    return engine


def _postgres_connected(connection: Any, _record: object) -> None:
    if connection.execute("SELECT pg_backend_pid()").fetchone()[0] != connection.info.backend_pid:
        connection.prepare_threshold = None  # see `is_pooled`
    else:
        # The planner assumes that tables without statistics are large, and spends seconds compiling queries
        # that take milliseconds. Behind a pooler, this setting would leak to other programs.
        connection.execute("SET jit = off")
    connection.commit()


def _make_private(path: Path, config: DatabaseConfig) -> None:
    """Creates the SQLite file if needed, and makes it and its journal files private to this user."""
    try:
        make_private_folder(path.parent)
        os.close(os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600))
    except OSError as error:
        raise DatabaseUnusable(
            f"The {config.name} database {path} cannot be written: {error.strerror}. Make sure that "
            "this user may write there and that the disk is not full, or set GARANT_HOME or "
            f"{config.setting} to another place."
        ) from error
    for suffix in ("", "-wal", "-shm", "-journal"):
        make_private_file(path.with_name(path.name + suffix))


def _sqlite_read_only(connection: Any, _record: object) -> None:
    connection.isolation_level = None
    connection.execute("PRAGMA query_only=ON")


def _sqlite_connected(connection: Any, _record: object) -> None:
    # The driver's own implicit BEGIN comes too late to serialise a read followed by a write.
    connection.isolation_level = None
    cursor = connection.cursor()
    _write_ahead(cursor)
    cursor.execute("PRAGMA synchronous=FULL")
    cursor.execute("PRAGMA foreign_keys=ON")
    cursor.close()


def _write_ahead(cursor: Any) -> None:
    # A new file changes its mode under an exclusive lock, for which SQLite does not wait by itself.
    deadline = time.monotonic() + _BUSY_S
    while True:
        try:
            cursor.execute("PRAGMA journal_mode=WAL")
            return
        except sqlite3.OperationalError as error:
            if "locked" not in str(error) or time.monotonic() >= deadline:
                raise
            time.sleep(0.01)


def _sqlite_begins(connection: Connection) -> None:
    read = connection.get_execution_options().get(READ_ONLY_OPTION, False)
    connection.exec_driver_sql("BEGIN" if read else "BEGIN IMMEDIATE")
