"""A response that tells the browser how far its work is, and ends with the page.

Work, progress and result belong to one request. So it does not matter which of several consoles gets it, and
nothing has to be kept for a later one. console.js moves the form's progress bar.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Executor

from fastapi.responses import Response, StreamingResponse

Progress = Callable[[int, int], None]
"""Is told how many of how many steps are done."""

_REPORT_EVERY_S = 0.3
_HEADERS = {"Content-Encoding": "identity", "X-Accel-Buffering": "no"}
"""Compression and proxies would hold the progress back."""


def respond_with_progress(workers: Executor, work: Callable[[Progress], Response]) -> Response:
    """Runs `work` to its end, even if the browser leaves. The status is sent before it is known how that
    goes, so `work` must answer its failures with a page."""
    percent = 0

    def advance(done: int, total: int) -> None:
        nonlocal percent
        percent = 100 * done // total if total else 0

    running = workers.submit(work, advance)

    async def stream() -> AsyncIterator[bytes]:
        page = asyncio.wrap_future(running)
        while not page.done():
            yield f"<!--progress {percent}-->".encode()
            await asyncio.wait({page}, timeout=_REPORT_EVERY_S)
        yield bytes(page.result().body)

    return StreamingResponse(stream(), headers=_HEADERS, media_type="text/html")
