"""Refuses a service's writes once its database may have been restored under it.

A service compares its database with Kafka only when it starts. So each write transaction first checks that
the database is still the one of that start, and that none of its counters has gone back. If the check fails,
the service exits, and its next start compares again.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future, InvalidStateError
from contextlib import contextmanager, suppress
from pathlib import Path

from msgspec import DecodeError, json
from sqlalchemy import Connection, Engine, Table, event, literal_column, null, or_, select

from garant.errors import Unavailable
from shared.database.counters import DRAWN_NUMBERS
from shared.database.outbox_check import DatabaseBehind
from shared.database.schema import log
from shared.database.transactions import BEGIN_OPTION, read_transaction
from shared.security.private_files import write_atomically

_POSTGRES_IDENTITY = (
    "concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), pg_relation_filenode('counters'),"
    " (SELECT oid FROM pg_database WHERE datname = current_database()))"
)
"""SQL for a text that changes when the server is restarted or replaced, or the database or its tables are
created again. Unlike a session's state, it is the same for all connections behind a pooler."""


class DatabaseReplaced(DatabaseBehind, Unavailable):
    """The database may have been restored since the service started. An HTTP API responds with 503."""


class WriteGuard:
    """Checks each `write_transaction` on `engine` with one query, which raises DatabaseReplaced.

    `prefixes` are the beginnings of the names of those `counters` that never fall. `file` carries their last
    numbers from a process that fails to the next one, because Kafka may not have them yet. `has_lost_numbers`
    says whether the database lacked any of the file's numbers when the guard was created.
    """

    def __init__(self, engine: Engine, counters: Table, prefixes: Sequence[str], file: Path) -> None:
        self._engine, self._prefixes, self._file = engine, tuple(prefixes), file
        self._lock, self._refusal = threading.Lock(), Future[None]()
        self._refusal.set_running_or_notify_cancel()  # so that cancelling `watch` leaves it usable
        self._numbers = select(counters).where(or_(*map(counters.c.name.startswith, prefixes)))
        self._with_identity = self._numbers.union_all(select(literal_column(_POSTGRES_IDENTITY), null()))
        with read_transaction(engine) as connection:
            self._identity, self._seen = self._read(connection)
        self.has_lost_numbers = False
        with suppress(OSError, DecodeError):
            self.has_lost_numbers = _is_behind(
                self._seen, json.decode(file.read_bytes(), type=dict[str, int])
            )
        event.listen(engine, "rollback", _forget_drawn)
        event.listen(engine, "rollback_savepoint", _forget_drawn)
        engine.update_execution_options(**{BEGIN_OPTION: self._begin})

    async def watch(self) -> None:
        """Raises DatabaseReplaced once a write was refused, so that the service exits."""
        await asyncio.wrap_future(self._refusal)

    def save_numbers(self) -> None:
        """Leaves the last numbers in the file for the next start, unless a loss is still to be recorded."""
        try:
            if not self.has_lost_numbers:
                write_atomically(self._file, json.encode(self._seen))
        except OSError as error:
            log.warning("database.numbers.not-saved", reason=error.strerror)

    def forget_saved_numbers(self) -> None:
        """Deletes the file. Call this once the service has acted on `has_lost_numbers`."""
        self.has_lost_numbers = False
        with suppress(OSError):
            self._file.unlink()

    @contextmanager
    def _begin(self) -> Iterator[Connection]:
        seen = self._seen  # before the query, since other threads may commit higher numbers after it
        with self._engine.begin() as connection:
            # On PostgreSQL the query locks `counters`, so `pg_restore` cannot replace the tables after it.
            identity, numbers = self._read(connection)
            if self._refusal.done() or identity != self._identity or _is_behind(numbers, seen):
                error = DatabaseReplaced(
                    "The database was restarted, replaced or restored while in use, so this change was not "
                    "made. The service exits, and compares the database with Kafka when it starts again."
                )
                with suppress(InvalidStateError):
                    self._refusal.set_exception(error)
                raise error
            self._remember(numbers)
            drawn = connection.info[DRAWN_NUMBERS] = dict[str, int]()
            yield connection
            drawn = dict(drawn)  # the connection's next user may roll back
        self._remember({name: last for name, last in drawn.items() if name.startswith(self._prefixes)})

    def _read(self, connection: Connection) -> tuple[object, dict[str, int]]:
        """Returns what identifies the database, and the last number of each counter."""
        if connection.dialect.name == "postgresql":
            rows = connection.execute(self._with_identity).all()
            (identity,) = (name for name, last in rows if last is None)
            return identity, {name: last for name, last in rows if last is not None}
        try:
            file = Path(self._engine.url.database or "").stat()
        except FileNotFoundError:
            return None, {}
        if connection.info.get("modified") != file.st_mtime_ns:
            connection.info["modified"] = file.st_mtime_ns
            connection.exec_driver_sql("PRAGMA shrink_memory")  # cached pages would hide an overwritten file
        return file.st_ino, dict(connection.execute(self._numbers).all())

    def _remember(self, numbers: Mapping[str, int]) -> None:
        with self._lock:
            higher = {name: last for name, last in numbers.items() if last > self._seen.get(name, 0)}
            self._seen = self._seen | higher  # a new dictionary, since other threads read the old one


def _is_behind(numbers: Mapping[str, int], seen: Mapping[str, int]) -> bool:
    return any(numbers.get(name, 0) < last for name, last in seen.items())


def _forget_drawn(connection: Connection, *_: object) -> None:
    """Forgets the numbers that the transaction has drawn, because a rollback gives them back."""
    if not connection.invalidated:
        connection.info.get(DRAWN_NUMBERS, {}).clear()
