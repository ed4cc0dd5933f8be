"""Every service's HTTP server, and the heartbeat that shows whether its background tasks make progress."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import socket
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future
from email.utils import formatdate
from functools import lru_cache

import uvicorn
from starlette.types import ASGIApp
from uvicorn.server import ServerState

from garant.errors import OperatorError
from shared.runtime.stop_signal import on_stop_signal
from shared.security.proxies import ProxySettings
from shared.web.limits import HttpConnection, limit_bodies


class PortTaken(OperatorError):
    """Another process listens on the port."""


class _DatedState(ServerState):
    """Computes the Date header for each response, so that uvicorn needs no timer to refresh it."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__()
        self._config = config

    @property
    def default_headers(self) -> list[tuple[bytes, bytes]]:
        return [(b"date", _format_date(int(time.time()))), *self._config.encoded_headers]

    @default_headers.setter
    def default_headers(self, _headers: list[tuple[bytes, bytes]]) -> None:
        """Ignores the empty list that `ServerState.__init__` assigns, because the headers are computed."""


@lru_cache(maxsize=1)
def _format_date(second: int) -> bytes:
    return formatdate(second, usegmt=True).encode()


class Server(uvicorn.Server):
    """A uvicorn server with connection limits. The service handles signals itself, to shut down in order.
    Setting `should_exit` stops this server at once, whereas uvicorn polls that flag ten times a second."""

    def __init__(self, config: uvicorn.Config) -> None:
        ProxySettings()  # a wrong value stops the service here, instead of failing requests later
        config.http = HttpConnection
        self._exit = Future[None]()
        super().__init__(config)
        self.server_state = _DatedState(config)

    @property
    def should_exit(self) -> bool:
        return self._exit.done()

    @should_exit.setter
    def should_exit(self, value: bool) -> None:
        if value and not self._exit.done():
            self._exit.set_result(None)

    async def main_loop(self) -> None:
        await asyncio.wrap_future(self._exit)  # any thread may set it

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Captures no signals, because uvicorn would re-raise them on exit, as if the process had failed."""
        yield


async def serve(
    app: ASGIApp,
    host: str,
    port: int,
    max_bytes: Mapping[str, int] | None = None,
    end_streams: Callable[[], None] = lambda: None,
) -> None:
    """Serves `app` until SIGINT or SIGTERM. After a second signal, open requests are not waited for.
    `max_bytes` is passed to `limit_bodies`. `end_streams` must end the responses that would never finish."""
    server = Server(
        uvicorn.Config(
            limit_bodies(app, max_bytes=max_bytes or {}),
            host=host,
            port=port,
            log_level="warning",
            access_log=False,
            lifespan="on",
            timeout_graceful_shutdown=5,
        )
    )

    def stop(number: int) -> None:
        end_streams()
        server.handle_exit(number, None)

    on_stop_signal(stop)
    await server.serve()


async def serve_until_cancelled(
    app: ASGIApp,
    where: tuple[str, int] | socket.socket,
    finish_s: int,
    end_streams: Callable[[], None] = lambda: None,
) -> None:
    """Serves `app` at a host and port, or on a listening socket. When cancelled, it calls `end_streams` and
    gives open requests `finish_s` seconds."""
    config = uvicorn.Config(
        app,
        log_config=None,
        access_log=False,
        lifespan="off",
        server_header=False,
        timeout_graceful_shutdown=finish_s,
    )
    sockets = None
    if isinstance(where, socket.socket):
        sockets = [where]
    else:
        config.host, config.port = where
    server = Server(config)
    serving = asyncio.create_task(server.serve(sockets))
    try:
        await asyncio.shield(serving)
    finally:
        end_streams()
        server.should_exit = True
        await asyncio.wait({serving})


def check_port(host: str, port: int, setting: str) -> None:
    """Raises PortTaken if the service cannot listen on `port`. `setting` names the port's variable."""
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except (OSError, UnicodeError) as error:
            reason = error.strerror if isinstance(error, OSError) else "no such host"
            if isinstance(error, OSError) and error.errno in (errno.EADDRINUSE, errno.EACCES):
                advice = f"Stop what listens there, or choose another with {setting}."
            else:
                advice = f"Set {setting.removesuffix('PORT')}HOST to an address of this machine."
            raise PortTaken(f"Port {port} on {host} cannot be used ({reason}). {advice}") from None


HEARTBEAT_STUCK_AFTER_S = 120.0
"""A task without progress for this long is stuck. This is longer than any wait for a lock or the broker."""


class Heartbeat:
    """Detects stuck background tasks. Tracks when each task last made progress, and since when the task named
    `consumer` has been handling its current batch."""

    def __init__(self, consumer: str) -> None:
        self._consumer = consumer
        self._beats: dict[str, float] = {}
        self._busy_since: float | None = None

    def beat(self, task: str) -> None:
        self._beats[task] = time.monotonic()

    def busy(self, now: bool) -> None:
        """Notes that the consumer has begun a batch (True), or ended it."""
        self._busy_since = time.monotonic() if now else None

    def stuck(self) -> list[str]:
        """The tasks that have made no progress for too long."""
        oldest = time.monotonic() - HEARTBEAT_STUCK_AFTER_S
        stuck = [task for task, at in self._beats.items() if at < oldest]
        if self._busy_since is not None and self._busy_since < oldest:
            stuck.append(self._consumer)
        return stuck
