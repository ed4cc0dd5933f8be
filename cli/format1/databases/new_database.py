"""Fills a new database in one transaction: first the schema of release 0.1.0, which never changes, then the
released migrations."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice

from sqlalchemy import JSON, Connection, MetaData, Table, func, select

from cli.format1.databases.old_database import OldDatabase, Values, rows_per_batch
from cli.format1.databases.old_schema import OLD_TABLES
from cli.format1.events import convert_event
from shared.database import DatabaseConfig
from shared.database.schema import apply_migrations
from shared.runtime.failpoints import failpoint

FIRST_REVISION = "0001"


class NewDatabase:
    """Migrates and fills one new database, inside the open transaction of `connection`."""

    def __init__(self, connection: Connection, config: DatabaseConfig) -> None:
        self.connection, self._config, self._schema = connection, config, MetaData()

    def migrate(self, revision: str = "head") -> None:
        apply_migrations(self.connection, self._config, revision)
        self._schema.clear()

    def copy(self, old: OldDatabase, table: str, change: Callable[[Values], Values] = lambda _: {}) -> None:
        """Copies an old table to its successor. `change` gets each row with today's names, and returns the
        values that are different or new."""
        rows = (old.rename(table, row) for row in old.rows(table))
        self.insert(str(OLD_TABLES[old.service][table].successor), (row | change(row) for row in rows))

    def insert(self, name: str, rows: Iterable[Values]) -> None:
        """Inserts rows that all have the same columns."""
        table, remaining = Table(name, self._schema, autoload_with=self.connection), iter(rows)
        for column in table.c:
            if isinstance(column.type, JSON):
                column.type.none_as_null = True
        at_once = rows_per_batch(table.c)
        while batch := list(islice(remaining, at_once)):
            self.connection.execute(table.insert(), batch)
        if self.connection.dialect.name == "postgresql" and (key := table.autoincrement_column) is not None:
            # Advance the sequence, which does not notice rows that are inserted with explicit ids.
            sequence = func.pg_get_serial_sequence(name, key.name)
            self.connection.execute(select(func.setval(sequence, func.max(key))))
        failpoint("upgrade.database.copying")


def convert_stored_event(row: Values) -> Values:
    """Returns a row's `event` column in today's format. It must equal the event's copy in Kafka exactly."""
    return {"event": convert_event(row["event"].encode()).decode()}
