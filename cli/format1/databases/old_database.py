"""Reads a database of format 1 without changing a byte of it, or of the files beside it."""

from __future__ import annotations

import fcntl
import shutil
import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from alembic.runtime.migration import MigrationContext
from sqlalchemy import URL, Column, Connection, LargeBinary, MetaData, NullPool, create_engine, select, text
from sqlalchemy.exc import DBAPIError

from cli.format1.databases.old_schema import OLD_REVISIONS, OLD_TABLES
from cli.format1.old_topics import NotConverted
from shared.database import (
    DatabaseConfig,
    allow_long_transaction,
    database_message,
    file_of,
    parsed_url,
    read_only_engine,
    read_transaction,
    redacted_url,
)

Values = dict[str, Any]
"""A database row, as a dictionary from column name to value."""

_LEADERS = text(
    "SELECT count(*) FROM pg_locks l JOIN pg_database d ON d.oid = l.database"
    " WHERE d.datname = current_database() AND locktype = 'advisory' AND classid = x'67617261'::int"
)
"""Counts the PostgreSQL advisory locks that the old services hold for as long as they run."""


def rows_per_batch(columns: Iterable[Column[Any]]) -> int:
    """Returns how many rows to handle at once: few if a binary column may hold a whole email."""
    return 10 if any(isinstance(one.type, LargeBinary) for one in columns) else 500


class OldDatabase:
    """A read-only snapshot of an old service's database. It has no rows if the service never ran."""

    def __init__(self, service: str, connection: Connection | None = None) -> None:
        self.service, self._connection, self._schema = service, connection, MetaData()
        if connection is not None:
            self._schema.reflect(connection)

    @property
    def exists(self) -> bool:
        return bool(self._schema.tables)

    def rows(self, table: str, *columns: str) -> Iterator[Values]:
        """Yields the rows in the order of their primary key, with all columns unless some are named."""
        if self._connection is None or not self.exists:
            return
        source = self._schema.tables[table]
        chosen = [source.c[name] for name in columns or sorted(source.c.keys())]
        at_once = rows_per_batch(chosen)
        query = select(*chosen).order_by(*source.primary_key).execution_options(yield_per=at_once)
        with self._connection.execute(query) as result:
            yield from map(dict, result.mappings())

    def rename(self, table: str, row: Values) -> Values:
        """Returns a row of `table` with today's names, and without the columns that were dropped."""
        return {new: row[old] for old, new in OLD_TABLES[self.service][table].new_names.items()}

    def query(self, statement: str) -> list[Any]:
        if self._connection is None or not self.exists:
            return []
        return list(self._connection.execute(text(statement)))

    def digest(self) -> str:
        """Returns a digest of all rows. It sums their hashes, since row order depends on the collation."""
        rows = (ascii((table, row)) for table in OLD_TABLES[self.service] for row in self.rows(table))
        return f"{sum(int.from_bytes(sha256(row.encode()).digest()) for row in rows) % 2**256:064x}"

    def find_difference(self) -> str | None:
        """Describes how the schema differs from format 1's, or returns None if it does not. Later releases
        reused the schema revision numbers, so the columns are compared too."""
        if self._connection is None or not self.exists:
            return None
        revision = ", ".join(MigrationContext.configure(self._connection).get_current_heads())
        if revision != OLD_REVISIONS[self.service]:
            return f"it has schema {revision or 'none'}, not {OLD_REVISIONS[self.service]}"
        wanted = {
            f"{name}.{one}" for name, table in OLD_TABLES[self.service].items() for one in table.columns
        }
        present = {f"{name}.{one.name}" for name, table in self._schema.tables.items() for one in table.c}
        if missing := wanted - present:
            return f"it has no column {min(missing)}"
        if unknown := present - wanted - {"alembic_version.version_num"}:
            return f"it has a column {min(unknown)}, which would be lost"
        return None


def parse_old_url(service: str, url: str) -> URL:
    """Parses the URL of an old service's database. Raises DatabaseUnusable if the URL is invalid."""
    return parsed_url(url, DatabaseConfig(service, f"the old {service} database's URL", Path(), "its data"))


@contextmanager
def open_old_databases(urls: Mapping[str, str]) -> Iterator[dict[str, OldDatabase]]:
    """Yields all four old databases by service name. Raises NotConverted if a database cannot be read, is in
    use, or has another schema."""
    if unknown := urls.keys() - OLD_TABLES.keys():
        raise NotConverted(f"Format 1 has no database {min(unknown)}; name {', '.join(OLD_TABLES)}.")
    with ExitStack() as stack:
        yield {
            name: _open(stack, name, parse_old_url(name, urls[name])) if name in urls else OldDatabase(name)
            for name in OLD_TABLES
        }


def _open(stack: ExitStack, service: str, url: URL) -> OldDatabase:
    which, path = f"The old {service} database {redacted_url(url)}", file_of(url)
    try:
        connection = _connect_postgres(stack, url) if path is None else _connect_sqlite(stack, path.resolve())
        is_in_use = connection.scalar(_LEADERS) if path is None else _is_locked(path)
        database = OldDatabase(service, connection)
        difference = database.find_difference()
    except (DBAPIError, OSError) as error:
        reason = database_message(error) if isinstance(error, DBAPIError) else str(error)
        raise NotConverted(
            f"{which} cannot be read: {reason}. Check that it is the one that the old {service} service used."
        ) from error
    if difference:
        raise NotConverted(
            f"{which} is not a {service} database of format 1: {difference}. Name the one that release "
            "06bff0f3 used, as it left it. The database of a later release needs no conversion."
        )
    if is_in_use:
        raise NotConverted(f"{which} is in use. Stop every instance of the old {service} service first.")
    return database


def _connect_postgres(stack: ExitStack, url: URL) -> Connection:
    engine = read_only_engine(url)
    stack.callback(engine.dispose)
    connection = stack.enter_context(read_transaction(engine))
    allow_long_transaction(connection)
    return connection


def _connect_sqlite(stack: ExitStack, path: Path) -> Connection:
    """Opens a SQLite file as immutable, because even a read-only connection writes files beside it. That mode
    ignores the write-ahead log, so if a killed service left transactions there, a copy is opened instead."""
    log = Path(f"{path}-wal")
    if not log.exists() or not log.stat().st_size:
        return _connect_uri(stack, f"{path.as_uri()}?mode=ro&immutable=1")
    # The open files outlive their folder, so a kill leaves no personal data behind.
    with TemporaryDirectory(prefix="garant-upgrade-") as folder:
        for file in (path, log):
            shutil.copyfile(file, Path(folder, file.name))
        return _connect_uri(stack, f"{Path(folder, path.name).as_uri()}?mode=ro")


def _connect_uri(stack: ExitStack, uri: str) -> Connection:
    engine = create_engine("sqlite://", creator=lambda: sqlite3.connect(uri, uri=True), poolclass=NullPool)
    connection = stack.enter_context(engine.connect())
    connection.exec_driver_sql("BEGIN")
    connection.exec_driver_sql("SELECT count(*) FROM sqlite_master").all()  # the first read opens the log
    return connection


def _is_locked(path: Path) -> bool:
    with suppress(FileNotFoundError), Path(f"{path}.lock").open("rb") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False
