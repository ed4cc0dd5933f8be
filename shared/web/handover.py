"""The loop in which a service hands what it has queued to support, which may be away at any time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import structlog

from shared.web.support_client import SupportAway

log = structlog.get_logger()


async def keep_handing_over(
    queue: str,
    send: Callable[[], Awaitable[object]],
    beat: Callable[[], None],
    rest: Callable[[], Awaitable[object]],
    retry_s: float | None = None,
    note_away: Callable[[bool], object] = lambda _: None,
) -> None:
    """Calls `send` until it is cancelled: again at once if it returns true, otherwise after `rest`.

    While `send` raises SupportAway, each new reason is logged as `<queue>.waiting`, and the pause is
    `retry_s` if that is given. An attempt may have arrived although it failed, so `send` must hand over only
    what support recognises when it comes twice."""
    problem = ""
    while True:
        beat()
        try:
            if await send():
                continue
            problem = ""
        except SupportAway as error:
            if str(error) != problem:
                log.warning(f"{queue}.waiting", reason=str(error))
            problem = str(error)
        note_away(bool(problem))
        await (asyncio.sleep(retry_s) if problem and retry_s else rest())
