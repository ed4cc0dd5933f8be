"""Read and write transactions, and waiting for the next write."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from weakref import WeakKeyDictionary

from sqlalchemy import (
    Connection,
    Engine,
)

READ_ONLY_OPTION = "garant_read"
_GATHER_S = 0.1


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
    with engine.connect().execution_options(**{READ_ONLY_OPTION: True}, **isolation) as connection:
        yield connection
