"""A service's database, which is a SQLite file by default or PostgreSQL by URL: connections, transactions,
migrations and locks.

What must not happen twice at the same time is done in a `write_transaction` after `lock_name`. SQLite has one
writer at a time anyway; PostgreSQL takes an advisory lock.

Behind a connection pooler, such as PgBouncer, each transaction may get another session of the server. So
nothing may outlast a transaction there: no lock, no SET, no LISTEN, no prepared statement.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import sqlite3
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any, Final
from weakref import WeakKeyDictionary

import structlog
from alembic import command
from alembic.config import Config
from alembic.runtime.migration import MigrationContext
from alembic.script import ScriptDirectory
from msgspec import Struct
from sqlalchemy import (
    URL,
    ColumnElement,
    Connection,
    Engine,
    Executable,
    NullPool,
    Table,
    create_engine,
    event,
    func,
    make_url,
    select,
    text,
)
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.exc import ArgumentError, DBAPIError, OperationalError

from shared.errors import OperatorError
from shared.private_files import make_private_file, make_private_folder
from shared.time import Instant

log = structlog.get_logger()

Clock = Callable[[], Instant]

MIGRATING, PUBLISHING, SENDING, WATCHING, CALLING_WEBHOOKS = 1, 2, 3, 4, 5
PUBLISHING_CREDITS, TRANSFERRING_CREDITS = 6, 7
"""The purposes of locks on a whole database, see `try_lock`."""
_LOCKS = 0x6761_7261
"""The namespace of our locks in PostgreSQL."""
_LOCK_KEYS = text("SELECT pg_advisory_xact_lock(key) FROM unnest(CAST(:keys AS bigint[])) AS key")
_READ_ONLY = "garant_read"
_BUSY_S = 30
"""How long SQLite waits for another transaction."""
_POSTGRES_TIMEOUTS: Final = {
    "connect_timeout": 10,
    "keepalives_idle": 30,
    "keepalives_interval": 10,
    "keepalives_count": 3,
    "tcp_user_timeout": 30_000,
}
"""Without these PostgreSQL's client would wait for minutes, or for ever, for a server whose machine is
gone."""
POOL_SIZE = 10
"""How many transactions at once a pooler must allow on a database: each leader keeps one open."""
_POOLER_ADVICE: Final = {
    "statement pooling": "Set PgBouncer's pool_mode to transaction or session.",
    "unsupported startup parameter": (
        "PgBouncer does not pass that on: take it out of the URL, and set it with ALTER ROLE ... SET."
    ),
    "query_wait_timeout": (
        f"Make sure that PgBouncer reaches the server, and that its pool_size is at least {POOL_SIZE}."
    ),
}
"""What to do, by a part of PgBouncer's message."""
_RETRY_S = 0.5
_GATHER_S = 0.1


class DatabaseConfig(Struct, frozen=True):
    """The database of the service `name`: the environment variable (`setting`) that holds its URL, the folder
    of its `migrations`, and its `contents` in words, for messages ("subscriptions and invoices")."""

    name: str
    setting: str
    migrations: Path
    contents: str


class DatabaseUnusable(OperatorError):
    """The database cannot be reached or its URL is wrong; the message says what to set."""


def wall_clock() -> Instant:
    """Now, in ms since the epoch."""
    return Instant(time.time_ns() // 1_000_000)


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
    """Opens the database of a service to read it, whether the service runs or not.

    Raises DatabaseUnusable, also where there is no such database or its schema is of another version.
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


def file_of(parsed: URL) -> Path | None:
    """The file of a SQLite database; None for PostgreSQL."""
    sqlite = parsed.get_backend_name() == "sqlite"
    return Path(parsed.database or "").absolute() if sqlite else None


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
    connection.rollback()


def is_pooled(connection: Connection) -> bool:
    """Whether a pooler stands before PostgreSQL, in whatever mode. A pooler makes up the process id that it
    tells a new connection, because no process of the server belongs to that."""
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


def _make_private(path: Path, config: DatabaseConfig) -> None:
    """Creates the file, or closes the one that exists to other users. SQLite gives its journals the same
    mode."""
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


def parsed_url(url: str, config: DatabaseConfig) -> URL:
    """Parses `url` and sets the driver that we use. Raises DatabaseUnusable, whose message quotes nothing of
    the URL, since any part of a wrong one may be the password."""
    try:
        parsed = make_url(url.strip())
        for host in (parsed.host or "").split(","):
            host.encode("idna")
    except (ArgumentError, ValueError):  # a ValueError is that of a port or of a host
        parsed = URL.create("")
    kind = parsed.get_backend_name()
    if kind == "sqlite" and parsed.database and parsed.database != ":memory:" and not parsed.query:
        return parsed.set(drivername="sqlite")
    if kind in ("postgresql", "postgres") and url.count("@") == bool(parsed.username):
        return parsed.set(drivername="postgresql+psycopg")
    raise DatabaseUnusable(
        f"{config.name} keeps {config.contents} in PostgreSQL or in a SQLite file; set {config.setting} to "
        f"sqlite:////path/{config.name}.db or postgresql://user:password@host/name. In user and password "
        "write %40 for @, %3A for :, %2F for /, %25 for %."
    )


def redacted_url(url: URL) -> str:
    """The URL for messages: without the password, and without parameters, which may hold one too."""
    return url.set(drivername=url.get_backend_name(), query={}).render_as_string(hide_password=True)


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
    read = connection.get_execution_options().get(_READ_ONLY, False)
    connection.exec_driver_sql("BEGIN" if read else "BEGIN IMMEDIATE")


@contextmanager
def write_transaction(engine: Engine) -> Iterator[Connection]:
    """A transaction that is committed at the end of the block, and rolled back by an exception."""
    with engine.begin() as connection:
        yield connection
    for watch in _watches.get(engine, ()):
        watch.notify()


class WriteWatch:
    """Wakes a task when this process has written to a database, so that the task need not look all the time.
    What other instances write can only be found by looking now and then."""

    def __init__(self, engine: Engine) -> None:
        self._loop, self._written = asyncio.get_running_loop(), asyncio.Event()
        _watches.setdefault(engine, []).append(self)

    def notify(self) -> None:
        """Ends `wait`. It may be called in any thread."""
        with suppress(RuntimeError):  # the task's event loop has ended
            self._loop.call_soon_threadsafe(self._written.set)

    async def wait(self, longest_s: float) -> None:
        """Returns once a `write_transaction` was committed since the last call, or after `longest_s`. Writes
        that follow each other closely end it together."""
        await asyncio.sleep(min(_GATHER_S, longest_s))
        with suppress(TimeoutError):
            async with asyncio.timeout(longest_s):
                await self._written.wait()
        self._written.clear()


_watches: WeakKeyDictionary[Engine, list[WriteWatch]] = WeakKeyDictionary()


@contextmanager
def read_transaction(engine: Engine) -> Iterator[Connection]:
    """A transaction that only reads, and sees the same state of the database for the whole block."""
    isolation = {} if engine.dialect.name == "sqlite" else {"isolation_level": "REPEATABLE READ"}
    with engine.connect().execution_options(**{_READ_ONLY: True}, **isolation) as connection:
        yield connection


def lock_name(connection: Connection, name: str) -> None:
    """Waits until no other transaction holds the lock `name` (such as the id of a subscription), and holds it
    until this transaction ends."""
    lock_names(connection, [name])


def lock_names(connection: Connection, names: Iterable[str]) -> None:
    """`lock_name` for each of `names`, in one statement. They are taken in sorted order, so that two
    transactions that each want several do not wait for one another."""
    if connection.dialect.name == "postgresql" and (ordered := sorted(set(names))):
        keys = [int.from_bytes(sha256(one.encode()).digest()[:8], "big", signed=True) for one in ordered]
        connection.execute(_LOCK_KEYS, {"keys": keys})


def try_lock(connection: Connection, purpose: int) -> bool:
    """Takes the lock of the whole database for `purpose`, unless another connection holds it. Returns whether
    this connection holds it now; it does so until it is closed, and behind a pooler (see `is_pooled`) only
    until this transaction ends.

    Always True on SQLite, whose file belongs to one process (see `lock_database_file`).
    """
    if connection.dialect.name != "postgresql":
        return True
    take = func.pg_try_advisory_xact_lock if is_pooled(connection) else func.pg_try_advisory_lock
    return bool(connection.execute(select(take(_LOCKS, purpose))).scalar_one())


def insert_missing(
    connection: Connection,
    table: Table,
    rows: Sequence[Mapping[str, Any]],
    unique: Sequence[str] | None = None,
) -> list[Any]:
    """Inserts the rows whose key `table` does not have yet, and leaves those that it has as they are.

    The key is the primary key, or the columns `unique`, which must have a unique index. Returns the first
    column of the primary key of each row that was inserted.
    """
    if not rows:
        return []
    key = list(table.primary_key.columns)
    statement = _insert(connection.dialect.name, table).on_conflict_do_nothing(
        index_elements=unique or [column.name for column in key]
    )
    return list(connection.execute(statement.returning(key[0]), [dict(row) for row in rows]).scalars())


def upsert(
    connection: Connection,
    table: Table,
    values: Mapping[str, Any],
    only_if: ColumnElement[bool] | None = None,
) -> bool:
    """Inserts a row, or updates the row that has the same primary key; with `only_if`, only where that
    condition is true of the row as it was. Returns whether anything was written."""
    key = [column.name for column in table.primary_key.columns]
    statement = (
        _insert(connection.dialect.name, table)
        .values(**values)
        .on_conflict_do_update(
            index_elements=key,
            set_={name: value for name, value in values.items() if name not in key},
            where=only_if,
        )
    )
    return connection.execute(statement.returning(*table.primary_key.columns)).one_or_none() is not None


def insert_all(connection: Connection, table: Table, rows: Sequence[Mapping[str, Any]]) -> None:
    """Inserts `rows` in their order, without waiting for the server after each. All have the same columns."""
    if rows:
        connection.execute(table.insert(), rows)


def upsert_all(
    connection: Connection, table: Table, rows: Sequence[Mapping[str, Any]], rising: str | None = None
) -> None:
    """`upsert` for each of `rows` in their order, without waiting for the server after each. All have the
    same columns. With `rising`, a row is updated only where the value of that column grows."""
    if rows:
        connection.execute(_build_upsert(connection.dialect.name, table, tuple(rows[0]), rising), rows)


@cache  # building it takes longer than running it
def _build_upsert(dialect: str, table: Table, columns: tuple[str, ...], rising: str | None) -> Executable:
    key = [column.name for column in table.primary_key.columns]
    statement = _insert(dialect, table)
    new = statement.excluded
    changes = {name: new[name] for name in columns if name not in key}
    only_if = None if rising is None else table.c[rising] < new[rising]
    return statement.on_conflict_do_update(index_elements=key, set_=changes, where=only_if)


def _insert(dialect: str, table: Table) -> postgresql.Insert | sqlite.Insert:
    if dialect == "postgresql":
        return postgresql.insert(table)
    return sqlite.insert(table)


def next_number(connection: Connection, counter: str) -> int:
    """Returns the next number of `counter`, beginning with 1. Numbers have no gaps and follow the order of
    commits, since other transactions wait for this one, and a rollback gives the number back."""
    return next_numbers(connection, counter, 1)[0]


def next_numbers(connection: Connection, counter: str, count: int) -> range:
    """Returns the next `count` numbers of `counter`, see `next_number`."""
    statement = text(
        "INSERT INTO counters (name, last) VALUES (:name, :count)"
        " ON CONFLICT (name) DO UPDATE SET last = counters.last + excluded.last RETURNING last"
    )
    last = int(connection.execute(statement, {"name": counter, "count": count}).scalar_one())
    return range(last - count + 1, last + 1)


def migrate(engine: Engine, config: DatabaseConfig, wait_s: float = 0) -> None:
    """Migrates the schema to this version. Instances that start together wait for one another.

    Raises DatabaseUnusable where the database cannot be reached within `wait_s`, and where a newer version
    has changed it.
    """
    _wait(engine, config, wait_s)
    alembic = Config()
    alembic.set_main_option("script_location", str(config.migrations).replace("%", "%%"))
    try:
        with engine.begin() as connection:
            if connection.dialect.name == "postgresql":
                connection.execute(select(func.pg_advisory_xact_lock(_LOCKS, MIGRATING)))
            refuse_newer(connection, config)
            alembic.attributes["connection"] = connection
            command.upgrade(alembic, "head")
    except DBAPIError as error:
        raise database_unusable(engine.url, config, error) from error


def _wait(engine: Engine, config: DatabaseConfig, wait_s: float) -> None:
    """Returns once the database accepts connections, or `wait_s` is over; then the next use of it raises
    why."""
    deadline, logged = time.monotonic() + wait_s, False
    while time.monotonic() < deadline:
        try:
            engine.connect().close()
            return
        except OperationalError as error:
            if _pooler_advice(error):
                return
            if not logged:
                logged = True
                log.warning(f"{config.name}.database.waiting", error=database_message(error), up_to_s=wait_s)
        except DBAPIError:
            return
        time.sleep(_RETRY_S)


def refuse_newer(connection: Connection, config: DatabaseConfig) -> None:
    """Raises DatabaseUnusable where a newer version has changed the schema."""
    present = set(MigrationContext.configure(connection).get_current_heads())
    known = {one.revision for one in ScriptDirectory(str(config.migrations)).walk_revisions()}
    if unknown := present - known:
        where = redacted_url(connection.engine.url)
        raise DatabaseUnusable(
            f"The {config.name} database {where} has schema {', '.join(sorted(unknown))}, which this "
            "version does not know: a newer one has used it. Nothing was changed. Start that version again, "
            f"or set {config.setting} to a backup from before the upgrade."
        )


def wanted_schema(config: DatabaseConfig) -> set[str]:
    """The schema that this version of the service needs."""
    return set(ScriptDirectory(str(config.migrations)).get_heads())


@contextmanager
def translate_database_errors(config: DatabaseConfig) -> Iterator[None]:
    """Turns the failure of a database inside the block (it was killed, its disk is full) into
    DatabaseUnusable, whose message is for an operator."""
    try:
        yield
    except OperationalError as error:
        if advice := _pooler_advice(error):
            failure = f"The {config.name} database failed ({database_message(error)})."
            raise DatabaseUnusable(f"{failure} Nothing is lost. {advice}") from error
        raise DatabaseUnusable(
            f"The {config.name} database failed ({database_message(error)}). Nothing is lost: make sure "
            f"that it runs and that its disk is not full, then start {config.name} again; it continues where "
            "it stopped."
        ) from error


def database_unusable(url: URL, config: DatabaseConfig, error: DBAPIError) -> DatabaseUnusable:
    """The error for a database that refuses connections: why, and what to do about it."""
    reason = database_message(error)
    advice = _pooler_advice(error) or f"Start it, or set {config.setting} to its address."
    if "certificate" in reason or "does not support SSL" in reason:
        advice = (
            "It must offer TLS with a certificate for the host of that URL, of an authority in the file that "
            "PGSSLROOTCERT names (where the chart mounts the Secret of database.caSecret)."
        )
    where = redacted_url(url)
    return DatabaseUnusable(f"The {config.name} database {where} cannot be used: {reason}. {advice}")


def _pooler_advice(error: DBAPIError) -> str | None:
    return next((advice for part, advice in _POOLER_ADVICE.items() if part in str(error.orig)), None)


def database_message(error: DBAPIError) -> str:
    """The database's own message, on one line, for the middle of a sentence."""
    return " ".join(str(error.orig).split()).rstrip(".?")


@contextmanager
def lock_database_file(engine: Engine, config: DatabaseConfig) -> Iterator[None]:
    """Holds the lock of a SQLite file, which one process may use at a time. The kernel releases it when the
    process ends, however it ends. Does nothing for PostgreSQL.

    Raises DatabaseUnusable where another process holds it.
    """
    if engine.dialect.name != "sqlite" or engine.url.database is None:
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
        yield
    finally:
        os.close(lock)
