"""Serves HTTP on a socket that is open already, so that one process can open it for another."""

from __future__ import annotations

import socket
from collections.abc import Callable

from starlette.types import ASGIApp

from shared.service.health import serve_until_cancelled

_FINISH_S = 5


def listen(host: str, port: int) -> socket.socket:
    """Opens a listening socket. Port 0 picks any free port. Raises OSError."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listener = socket.create_server((host, port), family=family, backlog=2048)
    # Connections inherit this option. asyncio does not set it here, and small responses would wait 40 ms.
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


async def serve_on(
    listener: socket.socket, app: ASGIApp, end_streams: Callable[[], None] = lambda: None
) -> None:
    """Serves `app` until the task is cancelled, then calls `end_streams` and finishes open requests."""
    await serve_until_cancelled(app, listener, _FINISH_S, end_streams)
