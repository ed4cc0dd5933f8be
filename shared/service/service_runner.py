"""Runs a service: its HTTP API and its background tasks, until it is asked to stop or one of them fails."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import structlog
from starlette.types import ASGIApp

from shared.database import DatabaseConfig, translate_database_errors
from shared.kafka.connection import KafkaConnection
from shared.runtime.stop_signal import on_stop_signal
from shared.service.health import serve_until_cancelled

log = structlog.get_logger()

_STOP_S = 15
"""How long tasks may take to stop."""
_FINISH_S = 10
"""How long open HTTP requests may take to finish when the service stops."""
_THREADS = 32
"""The size of the thread pool. It must leave a thread free for an alert or a heartbeat, even while all other
tasks compute or wait. Python's default on one core is only five."""

Task = Coroutine[Any, Any, None]
"""A background task that runs for as long as the service does."""


async def run_service(
    config: DatabaseConfig,
    api: ASGIApp,
    address: tuple[str, int],
    tasks: Mapping[str, Task],
    connection: KafkaConnection | None,
    startup_tasks: Mapping[str, Task] | None = None,
) -> None:
    """Serves `api` at `address` and runs the `tasks`, until SIGTERM or SIGINT, or until a task ends.

    `startup_tasks` may end without stopping the service. `connection` is None where the service has no
    KafkaConnection. Raises DatabaseUnusable, and the exception with which a task ended.
    """
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(_THREADS))
    stop_requested = asyncio.Event()
    on_stop_signal(lambda _: stop_requested.set())
    running = {"http": asyncio.create_task(serve_http(api, address))}
    running |= {name: asyncio.create_task(task) for name, task in tasks.items()}
    running |= {
        name: asyncio.create_task(_run_then_wait(task)) for name, task in (startup_tasks or {}).items()
    }
    stop = asyncio.create_task(stop_requested.wait())
    log.info(f"{config.name}.started", port=address[1])
    try:
        await asyncio.wait({*running.values(), stop}, return_when=asyncio.FIRST_COMPLETED)
    finally:
        ended = {name: task for name, task in running.items() if task.done()}
        for task in (*running.values(), stop):
            task.cancel()
        await asyncio.wait({*running.values(), stop}, timeout=_STOP_S)
        if connection is not None:
            await connection.broker.stop()
    for name, task in ended.items():
        _log_and_raise(config, name, task.exception())
    log.info(f"{config.name}.stopped")


async def serve_http(app: ASGIApp, address: tuple[str, int]) -> None:
    """Serves `app` at `address` until the task is cancelled, then lets open requests finish."""
    await serve_until_cancelled(app, address, _FINISH_S)


async def _run_then_wait(task: Task) -> None:
    await task
    await asyncio.Event().wait()


def _log_and_raise(config: DatabaseConfig, task: str, error: BaseException | None) -> None:
    log.error(f"{config.name}.stopped", task=task, error=str(error), kind=type(error).__name__)
    if error is not None:
        with translate_database_errors(config):
            raise error
