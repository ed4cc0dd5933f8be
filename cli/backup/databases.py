"""Copies a service's database to a SQLite file and back, and keeps the rows with secrets apart."""

# ruff: noqa: S608 (SQL is built from the names of our own tables only)
from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from hashlib import sha256
from pathlib import Path

import sqlalchemy as sa
from alembic.runtime.migration import MigrationContext
from sqlalchemy.exc import DBAPIError

from services.billing.tables import BILLING_DATABASE
from services.status.settings import DATABASE as STATUS_DATABASE
from services.support.tables import SUPPORT_DATABASE
from shared import database
from shared.database import DatabaseConfig, DatabaseUnusable
from shared.database.schema import apply_migrations
from shared.restore.new_database import is_new_database

_CANCEL = "data = NULL, state = 'cancelled', next_attempt_at = NULL, reason = 'its link has expired'"
_SECRET_ROWS = (
    # Each entry: the table, the criterion for its rows with secrets, the UPDATE that blanks them (None:
    # delete them), and what people must do after a restore without secrets.
    ("signing_keys", "private_key NOTNULL", "private_key = NULL", "signing key: a new one is made"),
    ("webhook_calls", "true", None, None),
    ("webhooks", "true", None, "chat and other webhooks: add them again"),
    ("refresh_tokens", "true", None, "the mailbox's OAuth refresh token: get a new one"),
    ("outgoing_emails", "purpose = 'sign-in' AND data NOTNULL", _CANCEL, None),
)


def find_urls(home: Path) -> dict[DatabaseConfig, str]:
    """Returns each database's URL, in the order for a backup. Support is dumped last, so that its dump has
    every email that the other services have submitted to it."""
    configs = (BILLING_DATABASE, STATUS_DATABASE, SUPPORT_DATABASE)
    return {one: os.environ.get(one.setting) or f"sqlite:///{home / one.name}.db" for one in configs}


@contextmanager
def _connect(url: str | Path, config: DatabaseConfig, *, writes: bool = False) -> Iterator[sa.Connection]:
    """Opens one transaction on a database or SQLite file. Raises DatabaseUnusable."""
    url = f"sqlite:///{url}" if isinstance(url, Path) else url
    parsed = database.parsed_url(url, config)
    engine = database.open_engine(url, config) if writes else database.read_only_engine(parsed)
    try:
        with (database.write_transaction if writes else database.read_transaction)(engine) as connection:
            database.allow_long_transaction(connection)
            yield connection
    except (DBAPIError, sqlite3.Error) as error:
        reason = str(getattr(error, "orig", error)).partition("\n")[0]  # the next lines may quote a row
        advice = f"Check GARANT_HOME, {config.setting} and the free disk space."
        raise DatabaseUnusable(f"{database.redacted_url(parsed)}: {reason}. {advice}") from None
    finally:
        engine.dispose()


def read_signing_keys(file: str | Path) -> set[str]:
    with _connect(file, STATUS_DATABASE) as connection:
        has_keys = sa.inspect(connection).has_table("signing_keys")  # not before the upgrade from 0.2.0
        return set(connection.scalars(sa.text("SELECT key FROM signing_keys"))) if has_keys else set()


def read_identity(url: str, config: DatabaseConfig) -> str:
    """Returns a fingerprint by which a backup notices that the database was replaced with a new one. The
    fingerprint is a digest of the database's random key, or "" without a key. Copies have the same one.
    Raises DatabaseUnusable for an empty database that its service has not taken into use."""
    with _connect(url, config) as connection:
        if is_new_database(connection):
            raise DatabaseUnusable(
                f"The {config.name} database is empty, so its dump would only displace a good one. See "
                "docs/operations/recover.md#a-database-is-empty."
            )
        has_key = sa.inspect(connection).has_table("hash_keys")  # not before the upgrade from 0.5.0
        key = connection.scalar(sa.text("SELECT secret FROM hash_keys")) if has_key else None
    return sha256(key.encode()).hexdigest() if key else ""


def read_size(url: str, config: DatabaseConfig) -> int:
    """Returns the size of a database in bytes."""
    with _connect(url, config) as connection:
        if connection.dialect.name == "postgresql":
            return int(connection.scalar(sa.func.pg_database_size(sa.func.current_database())))
        return int(
            connection.scalar(
                sa.text("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
            )
        )


def is_empty(url: str, config: DatabaseConfig) -> bool:
    if (file := database.file_of(database.parsed_url(url, config))) and not file.exists():
        return True
    with _connect(url, config) as connection:
        return not sa.inspect(connection).get_table_names()


def delete_unused_file(url: str, config: DatabaseConfig) -> None:
    """Deletes what a lost SQLite database has left behind, and the empty file of a service that waits."""
    if not (file := database.file_of(database.parsed_url(url, config))):
        return
    if not is_empty(url, config):
        with _connect(url, config) as connection:
            if not is_new_database(connection):
                return
    for ending in ("-wal", "-shm", ""):
        Path(f"{file}{ending}").unlink(missing_ok=True)


def copy_database(source: str | Path, target: str | Path, config: DatabaseConfig) -> None:
    """Fills the empty `target` in one transaction, with the schema and rows of `source` at one instant."""
    with _connect(source, config) as old, _connect(target, config, writes=True) as new:
        database.refuse_newer(old, config)
        if not (revision := MigrationContext.configure(old).get_current_revision()):
            raise DatabaseUnusable(f"The {config.name} database is empty. Check {config.setting}.")
        if old.dialect.name == new.dialect.name:
            new.commit()  # SQLite copies pages only outside a transaction
            old.connection.backup(new.connection.driver_connection)
            return
        apply_migrations(new, config, revision)
        # Read the schema from PostgreSQL, because SQLite spreads its text search over several tables.
        postgres, schema = old if old.dialect.name == "postgresql" else new, sa.MetaData()
        ours = sa.inspect(new).get_table_names()
        schema.reflect(postgres, only=lambda name, _: name in ours)
        # Triggers add to billing's change log while the other tables are filled, so it is replaced last.
        if postgres is new:
            new.execute(sa.text("SET CONSTRAINTS ALL IMMEDIATE"))
        for table in sorted(schema.sorted_tables, key=lambda one: one.name == "change_log"):
            _copy_rows(old, new, table)
            if (key := table.autoincrement_column) is not None:
                _copy_sequence(old, new, table.name, key)


def _copy_rows(old: sa.Connection, new: sa.Connection, table: sa.Table) -> None:
    # JSON is copied as text, which keeps its null and SQL's NULL apart.
    texts = {one.name for one in table.c if isinstance(one.type, sa.JSON)}
    rows = sa.select(*(one.cast(sa.Text) if one.name in texts else one for one in table.c))
    columns = [sa.column(one.name, None if one.name in texts else one.type) for one in table.c]
    insert = sa.table(table.name, *columns).insert()
    if new.execute(rows.limit(1)).first():  # a migration has added defaults
        new.execute(table.delete())
    at_once = 10 if any(isinstance(one.type, sa.LargeBinary) for one in table.c) else 500
    with old.execute(rows.order_by(*table.primary_key).execution_options(yield_per=at_once)) as result:
        for batch in result.mappings().partitions():
            new.execute(insert, list(map(dict, batch)))


def _copy_sequence(old: sa.Connection, new: sa.Connection, table: str, key: sa.Column[int]) -> None:
    """Makes the new `key` column continue after the last number that was issued, even if its row is gone."""
    sequence = sa.func.pg_get_serial_sequence(table, key.name)
    counters = sa.table("sqlite_sequence", sa.column("name"), sa.column("seq"))
    has_counters = any(sa.inspect(one).has_table(counters.name) for one in (old, new))
    its_own = counters.c.name == table
    if new.dialect.name == "postgresql":
        last = old.scalar(sa.select(counters.c.seq).where(its_own)) if has_counters else None
        new.execute(sa.select(sa.func.setval(sequence, sa.func.greatest(last, sa.func.max(key)))))
    elif has_counters and (last := old.scalar(sa.func.pg_sequence_last_value(sequence))):
        new.execute(counters.delete().where(its_own))
        new.execute(counters.insert().values(name=table, seq=last))


def split_secrets(file: Path, secrets: Path) -> Iterator[str]:
    """Moves the secrets in a SQLite file to the new file `secrets`. Yields a description of each kind."""
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        db.execute("ATTACH ? AS secrets", (str(secrets),))
        for table, rows, rest, advice in _SECRET_ROWS:
            if db.execute(f"PRAGMA main.table_info({table})").fetchall():
                db.execute(f"CREATE TABLE secrets.{table} AS SELECT * FROM main.{table} WHERE {rows}")
                change = f"UPDATE main.{table} SET {rest}" if rest else f"DELETE FROM main.{table}"
                if db.execute(f"{change} WHERE {rows}").rowcount and advice:
                    yield advice
        db.execute("PRAGMA main.journal_mode = DELETE").fetchall()
        db.execute("VACUUM")  # free pages still hold what was deleted, now or long ago


def prepare_dump(file: Path, secrets: Path, config: DatabaseConfig) -> None:
    """Undoes `split_secrets`, if the file `secrets` exists, and migrates the dump to this version."""
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        db.execute("ATTACH ? AS secrets", (str(secrets),))
        for (table,) in db.execute("SELECT name FROM secrets.sqlite_master").fetchall():
            db.execute(f"REPLACE INTO main.{table} SELECT * FROM secrets.{table}")
    with _connect(file, config, writes=True) as connection:
        database.refuse_newer(connection, config)
        apply_migrations(connection, config)
