"""Read and write transactions, and waiting for the next write."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from weakref import WeakKeyDictionary, ref

from sqlalchemy import (
    Connection,
    Engine,
)

READ_ONLY_OPTION = "garant_read"
BEGIN_OPTION = "garant_begin"
"""The engine's option with which a `WriteGuard` takes the place of `Engine.begin`."""
_GATHER_S = 0.1
_LONGEST_REST_S = 30.0


@contextmanager
def write_transaction(engine: Engine) -> Iterator[Connection]:
    """A transaction that is committed at the end of the block, and rolled back by an exception."""
    with engine.get_execution_options().get(BEGIN_OPTION, engine.begin)() as connection:
        driver = connection.connection.driver_connection
        changes = getattr(driver, "total_changes", None)  # only SQLite counts them
        yield connection
        if changes is not None and changes == getattr(driver, "total_changes", None):
            return
    for reference in _watches.get(engine, ()):
        if watch := reference():
            watch.notify()


class WriteWatch:
    """Wakes a task when this process has written to a database, so that the task need not poll constantly.
    Other instances' writes can only be noticed by polling."""

    def __init__(self, engine: Engine) -> None:
        self._loop, self._written = asyncio.get_running_loop(), asyncio.Event()
        self._is_only_writer, self._written_at = engine.dialect.name == "sqlite", self._loop.time()
        _watches[engine] = [*(one for one in _watches.get(engine, ()) if one()), ref(self)]

    def notify(self) -> None:
        """Wakes the task that is in `wait`. It is safe to call from any thread."""
        with suppress(RuntimeError):  # the task's event loop has ended
            self._loop.call_soon_threadsafe(self._written.set)

    async def wait(self, longest_s: float) -> None:
        """Waits until a `write_transaction` has committed since the last call, or for `longest_s`. Writes in
        quick succession cause only one wake-up.

        On SQLite there is no other instance to poll for, so the timeout only serves the caller's retries.
        There it grows while the database is idle: to a quarter of the time since the last write, up to 30 s.
        """
        if self._is_only_writer:
            longest_s = max(longest_s, min((self._loop.time() - self._written_at) / 4, _LONGEST_REST_S))
        await asyncio.sleep(min(_GATHER_S, longest_s))
        with suppress(TimeoutError):
            async with asyncio.timeout(longest_s):
                await self._written.wait()
        if self._written.is_set():
            self._written_at = self._loop.time()
        self._written.clear()


_watches: WeakKeyDictionary[Engine, list[ref[WriteWatch]]] = WeakKeyDictionary()


@contextmanager
def read_transaction(engine: Engine) -> Iterator[Connection]:
    """A transaction that only reads, and sees the same state of the database for the whole block."""
    isolation = {} if engine.dialect.name == "sqlite" else {"isolation_level": "REPEATABLE READ"}
    with engine.connect().execution_options(**{READ_ONLY_OPTION: True}, **isolation) as connection:
        yield connection
