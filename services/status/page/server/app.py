"""The public process. It serves the pages, and forwards subscription forms to the status service."""

from __future__ import annotations

import asyncio
import socket
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from pathlib import Path

import structlog
from starlette.types import ASGIApp

from services.status.page.server.form_relay import relay_forms
from services.status.page.server.listening import serve_on
from services.status.page.server.origin_client import Origin
from services.status.page.server.page_cache import PageCache
from services.status.page.server.protocol import FORM_PREFIXES
from services.status.page.server.server import serve_pages
from shared.runtime.stop_signal import on_stop_signal
from shared.web.limits import limit_bodies

log = structlog.get_logger()

_FORM_BYTES = 300_000
"""The size limit of a form. It fits 3,000 chosen components, the most that the status service reads."""


def build_app(folder: Path, origin: Origin, *, secure: bool) -> ASGIApp:
    """Builds the application that visitors reach. `secure` means that the public URL is HTTPS only."""
    pages = serve_pages(PageCache(folder, secure=secure), relay_forms(origin), FORM_PREFIXES)
    return limit_bodies(pages, max_bytes={"(?s).*": _FORM_BYTES})


async def serve(listener: socket.socket, app: ASGIApp, *beside: Coroutine[object, object, object]) -> None:
    """Serves `app` until SIGTERM or SIGINT, or until a `beside` task ends. Re-raises that task's error."""
    stop = asyncio.Event()
    on_stop_signal(lambda _: stop.set())
    log.info("status.public.started", port=listener.getsockname()[1])
    tasks = [asyncio.create_task(one) for one in (serve_on(listener, app), stop.wait(), *beside)]
    ended, others = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in others:
        task.cancel()
    await asyncio.wait(tasks)
    for task in ended:
        task.result()


async def in_background(work: Callable[[], object]) -> None:
    """Runs `work` like `asyncio.to_thread`, but in a daemon thread, so that the process can exit."""
    done: Future[object] = Future()
    done.set_running_or_notify_cancel()

    def run() -> None:
        try:
            done.set_result(work())
        except Exception as error:
            done.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    await asyncio.wrap_future(done)
