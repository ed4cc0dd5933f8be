"""Keeps a loop that tries again after errors from trying again when it is cancelled."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import TypeVar

T = TypeVar("T")


async def heed_cancellation(work: Awaitable[T]) -> T:
    """Awaits `work` in a task of its own. A cancellation is passed on to it, and raised once it has ended,
    even where it ends with a result or an error.

    A `finally` that fails puts its error in the place of a cancellation. Before Python 3.13, so does a
    `TaskGroup` in which something has failed.
    """
    running = asyncio.ensure_future(work)
    try:
        await asyncio.wait({running})
    except asyncio.CancelledError:
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        raise
    return running.result()
