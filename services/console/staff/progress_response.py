"""A streaming response that reports the progress of its work to the browser, and ends with the result page.

Work, progress and result belong to one request. So any instance of the console can handle it, and nothing is
stored for a later request. console.js moves the form's progress bar.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Executor

from fastapi.responses import Response, StreamingResponse

Progress = Callable[[int, int], None]
"""A callback that receives the number of steps done and the total number of steps."""

_REPORT_EVERY_S = 0.3
_HEADERS = {"Content-Encoding": "identity", "X-Accel-Buffering": "no"}
"""Headers that turn off compression and proxy buffering, which would delay the progress reports."""


def respond_with_progress(workers: Executor, work: Callable[[Progress], Response]) -> Response:
    """Runs `work` to its end, even if the browser leaves, and streams its progress and then its page. The
    HTTP status is sent first, so `work` must report a failure by returning an error page."""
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
