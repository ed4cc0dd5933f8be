"""Runs a queue whose rows are sent to the support service, and waits while that service is unavailable."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import structlog

from shared.database.queues import run_queue
from shared.web.peer_client import PeerAway

log = structlog.get_logger()


async def run_peer_queue(
    queue: str,
    send: Callable[[], Awaitable[object]],
    beat: Callable[[], None],
    rest: Callable[[], Awaitable[object]],
    retry_s: float | None = None,
    note_away: Callable[[bool], object] = lambda _: None,
) -> None:
    """Runs `send` with `run_queue`, and keeps running when `send` raises PeerAway.

    Each new reason for PeerAway is logged as `<queue>.waiting`. The next attempt follows after `retry_s`
    seconds if that is given, or else once `rest()` returns. Before each pause, `note_away` is called with
    whether the attempt failed. A failed request may still have arrived, so `send` must only send what support
    can deduplicate.
    """
    problem = ""

    async def work() -> bool:
        nonlocal problem
        try:
            if await send():
                return True
            problem = ""
        except PeerAway as error:
            if str(error) != problem:
                log.warning(f"{queue}.waiting", reason=str(error))
            problem = str(error)
        note_away(bool(problem))
        return False

    await run_queue(queue, work, beat, lambda: asyncio.sleep(retry_s) if problem and retry_s else rest())
