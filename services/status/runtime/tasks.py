"""The status service's background tasks, and what happens when one of them fails."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

import structlog
from sqlalchemy.exc import DBAPIError

from services.status.runtime.cancellation import heed_cancellation
from shared.database import database_message
from shared.service.health import Heartbeat
from shared.service.service_runner import Task

log = structlog.get_logger()

DATABASE_RETRY_S = 2.0
_AFTER_FAILURE_S = 10.0

Beat = Callable[[], None]
"""Tells the liveness check that a task is not stuck."""


class Tasks:
    """Collects the tasks of the service's groups. The service stops when a task in `lasting` ends, and
    when any task fails."""

    def __init__(self) -> None:
        self.heartbeat, self.database_ready = Heartbeat("consumer"), asyncio.Event()
        self.lasting: dict[str, Task] = {}
        self.at_start: dict[str, Task] = {}

    def add(self, name: str, task: Task) -> None:
        self.lasting[name] = task

    def add_side_task(self, name: str, task: Callable[..., Awaitable[None]], *arguments: object) -> None:
        """Adds a task that the public page does not need. It is restarted after a fault."""
        self.add(name, despite_faults(name, task, *arguments))

    def add_with_database(
        self, name: str, task: Callable[..., Awaitable[None]], *arguments: object, is_side_task: bool = False
    ) -> None:
        """Adds a task that starts once the database answers, and is restarted after a database error. It
        gets a `Beat` after its `arguments`."""
        start = partial(despite_faults, name, task, *arguments) if is_side_task else partial(task, *arguments)
        self.add(name, self._run_with_database(name, start))

    async def _run_with_database(self, name: str, start: Callable[[Beat], Awaitable[None]]) -> None:
        await self.database_ready.wait()
        beat, problem = partial(self.heartbeat.beat, name), ""
        while True:
            beat()
            try:
                await heed_cancellation(start(beat))
            except DBAPIError as error:
                if (message := database_message(error)) != problem:
                    log.warning("status.database.away", part=name, error=message)
                problem = message
            await asyncio.sleep(DATABASE_RETRY_S)


async def despite_faults(name: str, task: Callable[..., Awaitable[None]], *arguments: object) -> None:
    """Runs `task`, and restarts it after each failure. A database error (DBAPIError) is passed on instead, so
    that the caller can wait for the database."""
    while True:
        try:
            return await heed_cancellation(task(*arguments))
        except DBAPIError:
            raise
        except Exception as error:
            log.error("status.task.failed", task=name, error=str(error), exc_info=error)
            await asyncio.sleep(_AFTER_FAILURE_S)
