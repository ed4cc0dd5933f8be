"""Runs the tasks that the public page does not need, so that a fault in one does not end the service."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import structlog
from sqlalchemy.exc import DBAPIError

from services.status.runtime.cancellation import heed_cancellation

log = structlog.get_logger()

_AFTER_FAILURE_S = 10.0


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
