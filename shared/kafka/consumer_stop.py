"""Lets aiokafka's clients stop at any moment, and without swallowing a cancellation.

A client stops by cancelling each of its tasks and awaiting it. Left to itself, it takes a cancellation of the
caller for that of the task, and returns as if there had been none. A consumer also hangs where it has just
been assigned partitions. And while it pauses after a failed fetch, as at each end of a session that a broker
limits, it raises CancelledError and leaves its connections open.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, TypeAlias

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.admin import AIOKafkaAdminClient
from aiokafka.consumer.fetcher import Fetcher

_GRACE_S = 0.5
"""How long a caller still waits for its client to stop, once it is cancelled during that wait."""
_CANCEL_AGAIN_S = 0.05

_Stop: TypeAlias = Callable[..., Coroutine[Any, Any, None]]

_stopping: set[asyncio.Task[None]] = set()
"""The event loop refers to its tasks only weakly."""


def mend_consumer_stop() -> None:
    """From now on, this process's consumers, producers and admin clients stop cleanly."""
    Fetcher.close = _close_fetcher
    AIOKafkaConsumer.stop = _stop_consumer  # type: ignore[method-assign]
    AIOKafkaProducer.start = _start_producer
    AIOKafkaProducer.stop = _stop_producer
    AIOKafkaAdminClient.close = _close_admin


def shield_stop(stop: _Stop) -> _Stop:
    """Makes `stop` run in a task of its own, which a cancellation of the caller does not reach. Where that
    task waits for a broker that is away, it goes on without the caller. Raises what `stop` raises, unless the
    caller is cancelled."""

    @wraps(stop)
    async def stop_shielded(*arguments: Any, **options: Any) -> None:
        is_cancelled = isinstance(sys.exception(), asyncio.CancelledError)  # the caller is in a `finally`
        stopping = asyncio.create_task(stop(*arguments, **options))
        _stopping.add(stopping)
        stopping.add_done_callback(_forget)
        try:
            await asyncio.wait({stopping})
        except asyncio.CancelledError:
            await asyncio.wait({stopping}, timeout=_GRACE_S)
            raise
        if not is_cancelled:  # else an error would take the place of the cancellation
            stopping.result()

    return stop_shielded


def _forget(stopping: asyncio.Task[None]) -> None:
    _stopping.discard(stopping)
    if not stopping.cancelled():
        stopping.exception()  # or asyncio would log it where the caller has gone


async def _start_producer(producer: AIOKafkaProducer) -> None:
    try:
        await _start(producer)
    except asyncio.CancelledError:  # FastStream would not stop it: it keeps a producer only once that runs
        await producer.stop()
        raise


async def _close_fetcher(fetcher: Any) -> None:
    fetching = fetcher.error_future
    while fetching.cancel():  # it swallows a cancellation while it drops the requests of an old assignment
        await asyncio.wait({fetching}, timeout=_CANCEL_AGAIN_S)
    for task in fetcher._pending_tasks:
        task.cancel()
    await asyncio.gather(*fetcher._pending_tasks, return_exceptions=True)
    fetcher._pending_tasks.clear()
    try:
        await _close(fetcher)
    except Exception:  # that of which the fetching task has died: the consumer would leave its client open
        await fetcher._client.close()
        raise


_start = AIOKafkaProducer.start
_close = Fetcher.close
_stop_consumer = shield_stop(AIOKafkaConsumer.stop)
_stop_producer = shield_stop(AIOKafkaProducer.stop)
_close_admin = shield_stop(AIOKafkaAdminClient.close)
