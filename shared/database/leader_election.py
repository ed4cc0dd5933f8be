"""Leader election: of several instances of a service, one does what must not be done twice at a time.

The leader holds a lock of the whole PostgreSQL database for as long as its connection lasts, so a killed
leader gives it up. Behind a pooler, such as PgBouncer, only an open transaction keeps a connection on one
session of the server; there the leader holds the lock in a transaction that does nothing else.
A SQLite file belongs to one process, which is always the leader.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import TypeVar

from sqlalchemy import Connection, Engine, select
from sqlalchemy.exc import OperationalError

from shared.database import allow_long_transaction, is_pooled, lock_name, try_lock

T = TypeVar("T")

_CHECK_EVERY_S = 5.0
"""How often a leader makes sure that it still has the lock."""


class Leadership:
    """The connection that holds the leader's lock. What the leader writes goes through `run`: once the lock
    is lost, it can write nothing."""

    def __init__(self, connection: Connection) -> None:
        self._connection, self._in_use = connection, asyncio.Lock()
        self._pooled_purpose: int | None = None

    async def run(self, step: Callable[..., T], *args: object) -> T:
        """Calls `step(connection, *args)` in a transaction, in a thread, one at a time. A step is never
        broken off: a task that is cancelled ends once its step has."""
        return await self._in_thread(self._run_transaction, step, *args)

    async def acquire(self, purpose: int) -> bool:
        """Takes the lock for `purpose`, unless another instance has it. Returns whether it did."""
        return await self._in_thread(self._acquire, purpose)

    async def watch(self) -> None:
        """Raises what the database raises once the lock is lost."""
        while True:
            await asyncio.sleep(_CHECK_EVERY_S)
            if self._connection.dialect.name == "postgresql":
                await self._in_thread(self._check_lock)

    async def _in_thread(self, call: Callable[..., T], *args: object) -> T:
        async with self._in_use:
            if self._connection.invalidated:  # used again, it would connect anew, without the lock
                raise OperationalError(None, None, ConnectionError("the leader has lost its connection"))
            running = asyncio.ensure_future(asyncio.to_thread(call, *args))
            try:
                return await asyncio.shield(running)
            except asyncio.CancelledError:
                await asyncio.wait({running})
                raise

    def _acquire(self, purpose: int) -> bool:
        is_leader = try_lock(self._connection, purpose)
        if is_leader and is_pooled(self._connection):
            self._pooled_purpose = purpose
            allow_long_transaction(self._connection)
        else:
            self._connection.commit()
        return is_leader

    def _check_lock(self) -> None:
        self._connection.execute(select(1)).all()
        if self._pooled_purpose is None:
            self._connection.commit()

    def _run_transaction(self, step: Callable[..., T], *args: object) -> T:
        if self._pooled_purpose is None:
            with self._connection.begin():
                return step(self._connection, *args)
        with self._connection.engine.begin() as connection:
            # The lock may be lost during the step. The next leader's first step then waits here for its end.
            lock_name(connection, f"\0leader/{self._pooled_purpose}")
            self._check_lock()
            return step(connection, *args)


@asynccontextmanager
async def leadership(
    engine: Engine, purpose: int, retry_s: float, while_waiting: Callable[[], None]
) -> AsyncIterator[Leadership]:
    """Enters the block once this instance is the leader for `purpose` (see `shared.database`).

    Tries every `retry_s`, and calls `while_waiting` each time that another instance is the leader. Raises
    what the database raises; if the lock is lost, that breaks the block off.
    """
    connection = await asyncio.to_thread(engine.connect)
    try:
        leader = Leadership(connection)
        while not await leader.acquire(purpose):
            while_waiting()
            await asyncio.sleep(retry_s)
        async with _ended_by(leader.watch):
            yield leader
    finally:
        connection.invalidate()  # closed, not back to the pool: the server drops the lock with the session
        connection.close()


@asynccontextmanager
async def _ended_by(watch: Callable[[], Coroutine[None, None, None]]) -> AsyncIterator[None]:
    """Runs `watch` beside the block, and raises what ends either of them, not a group of exceptions."""
    failure = None
    try:
        async with asyncio.TaskGroup() as tasks:
            watching = tasks.create_task(watch())
            yield
            watching.cancel()
    except BaseExceptionGroup as failures:
        failure = failures.exceptions[0]
    if failure is not None:
        raise failure
