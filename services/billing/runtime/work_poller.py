"""Asks the database once a second whether any task has work, in one statement for all of them.

If each task polled on its own, every poll would need the event loop, a thread and a transaction. That would
be most of an idle billing service's load.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import closing, suppress
from functools import partial
from typing import Any

from sqlalchemy import ColumnElement, Engine, func, select
from sqlalchemy.exc import SQLAlchemyError

from shared.database import WriteWatch

_POLL_EVERY_S = 1.0
_LONGEST_WAIT_S = 10.0
"""Seconds after which a waiting task checks for work anyway, and so reports to the liveness check."""


class WorkPoller:
    """Wakes tasks when the database has rows for them to process, whichever process wrote those rows."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._questions: list[ColumnElement[bool]] = []
        self._watches: list[WriteWatch] = []

    def watch(self, key: ColumnElement[Any], *criteria: ColumnElement[bool]) -> Callable[[], Awaitable[None]]:
        """Returns a function that waits for work: a row that meets the `criteria`. The wait also ends when
        this process writes to the database, and may end early. Each poll selects `min(key)` of the matching
        rows, so an index must cover that query. Call `watch` before `run`."""
        # For EXISTS PostgreSQL would read the whole table, in the hope of an early match.
        self._questions.append(select(func.min(key)).where(*criteria).scalar_subquery().is_not(None))
        self._watches.append(WriteWatch(self._engine))
        return partial(self._watches[-1].wait, _LONGEST_WAIT_S)

    async def run(self) -> None:
        """Polls until the task is cancelled. It survives database errors, and raises any other error."""
        stop, ended = threading.Event(), Future[None]()
        ended.set_running_or_notify_cancel()

        def poll() -> None:
            try:
                self._poll(stop)
            except Exception as error:
                ended.set_exception(error)

        # A daemon, so that a database which does not answer cannot keep the process from ending.
        threading.Thread(target=poll, name="work poller", daemon=True).start()
        try:
            await asyncio.wrap_future(ended)
        finally:
            stop.set()

    def _poll(self, stop: threading.Event) -> None:
        dialect = self._engine.dialect
        statement = str(
            select(*self._questions).compile(dialect=dialect, compile_kwargs={"literal_binds": True})
        )
        while not stop.wait(_POLL_EVERY_S):
            with (
                suppress(SQLAlchemyError, dialect.loaded_dbapi.Error),
                closing(self._connect()) as connection,
            ):
                while not stop.is_set():
                    self._wake(connection.execute(statement).fetchall()[0])
                    stop.wait(_POLL_EVERY_S)
            # After a database error, wake all tasks, so that each detects and reports it.
            self._wake([True] * len(self._watches))

    def _connect(self) -> Any:
        """Returns a raw driver connection that is detached from the pool, and begins no transactions."""
        pooled = self._engine.raw_connection()
        connection: Any = pooled.driver_connection
        pooled.detach()
        if self._engine.dialect.name == "postgresql":
            connection.autocommit = True
        return connection

    def _wake(self, has_work: Sequence[object]) -> None:
        for watch, answer in zip(self._watches, has_work, strict=True):
            if answer:
                watch.notify()
