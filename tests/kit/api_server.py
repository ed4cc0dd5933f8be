"""Serves an ASGI application in a thread of the test's process."""

from __future__ import annotations

import asyncio
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Any

import uvicorn
from starlette.types import ASGIApp

from tests.kit.waiting import WITHIN_S


class _Server(uvicorn.Server):
    """Stops as soon as `stop` has a result. uvicorn's own server sleeps for up to 0.2 s first."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self.stop = Future[None]()

    async def main_loop(self) -> None:
        await self.on_tick(0)  # sets the default headers
        await asyncio.wrap_future(self.stop)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:  # noqa: ARG002
        for server in self.servers:
            server.close()
        await asyncio.sleep(0)  # a connection that was just accepted registers itself
        while self.server_state.connections or self.server_state.tasks:
            for connection in list(self.server_state.connections):
                connection.shutdown()
            await asyncio.sleep(0.001)


@contextmanager
def serve_in_thread(app: ASGIApp, **options: Any) -> Iterator[str]:
    """Serves `app` on a free port, and yields its URL. At the end it waits for the requests that still run.
    `options` are those of `uvicorn.Config`."""
    # On a busy machine, uvicorn's five seconds could end just as a client uses its connection again.
    options = {"log_config": None, "lifespan": "off", "timeout_keep_alive": WITHIN_S, "ws": "none"} | options
    server = _Server(uvicorn.Config(app, **options))
    server.config.load()  # here, so that an error fails the test
    with socket.create_server(("127.0.0.1", 0)) as listener:  # connections wait here until the server runs
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        thread = threading.Thread(target=server.run, kwargs={"sockets": [listener]})
        thread.start()
        try:
            yield url
        finally:
            server.stop.set_result(None)
            thread.join()
