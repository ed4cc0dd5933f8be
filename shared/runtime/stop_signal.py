"""Handles SIGTERM and SIGINT: they tell a service to stop, and start the deadline for its shutdown."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

import structlog

log = structlog.get_logger()

STOP_WITHIN_S = 25.0
"""The time that a service has to stop. It must stay below 30 s, because Kubernetes and `garant up` kill a
process after that."""

_deadlines: list[threading.Timer] = []
stop_handlers: ContextVar[list[Callable[[], object]]] = ContextVar("stop_handlers")
"""A service outside the main thread receives no signals. Calling these callbacks stops it like SIGTERM."""


def on_stop_signal(stop: Callable[[int], object]) -> None:
    """Makes the running event loop call `stop` with the signal number on each SIGTERM and SIGINT."""
    loop = asyncio.get_running_loop()
    if (handlers := stop_handlers.get(None)) is not None:
        handlers.append(lambda: loop.call_soon_threadsafe(stop, signal.SIGTERM))
        return

    def handle(number: int) -> None:
        for deadline in _deadlines:
            if not deadline.is_alive():
                deadline.start()
        stop(number)

    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, handle, number)


@contextmanager
def stop_deadline() -> Iterator[None]:
    """Ends the process with status 1 if the block is still running `STOP_WITHIN_S` after SIGTERM or SIGINT.

    A clean stop waits for Kafka and the database, which may not answer. Giving up is safe, because a service
    may be killed at any moment.
    """
    deadline = threading.Timer(STOP_WITHIN_S, _give_up)
    _deadlines.append(deadline)
    try:
        yield
    finally:
        _deadlines.remove(deadline)
        deadline.cancel()


def _give_up() -> None:
    try:
        log.error("service.stop_timed_out", after_s=STOP_WITHIN_S, what="ending now, as if killed")
    finally:
        os._exit(1)
