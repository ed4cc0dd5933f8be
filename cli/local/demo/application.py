"""The demo application: something to watch and to break. It answers over HTTP and TCP."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from pathlib import Path

from shared.runtime.stop_signal import on_stop_signal

_LOOK_S = 0.2
_PAGE = b"<!doctype html><title>Demo</title><h1>The demo application is up</h1>\n"
_RESPONSE = (
    b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s"
    % (len(_PAGE), _PAGE)
)


async def serve_demo(host: str, http_port: int, tcp_port: int, broken: Path) -> None:
    """Serves both ports until SIGINT or SIGTERM. While the file `broken` exists, connections are refused."""
    stop = asyncio.Event()
    on_stop_signal(lambda _: stop.set())
    while not stop.is_set():
        if not _exists(broken):
            async with (
                await asyncio.start_server(_answer_http, host, http_port),
                await asyncio.start_server(_answer_tcp, host, tcp_port),
            ):
                while not (stop.is_set() or _exists(broken)):
                    await _wait(stop)
        await _wait(stop)


def _exists(path: Path) -> bool:
    return path.exists()


async def _wait(stop: asyncio.Event) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(_LOOK_S):
            await stop.wait()


async def _answer_http(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(_RESPONSE)
        await writer.drain()
    writer.close()


async def _answer_tcp(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        writer.write(b"the demo application is up\n")
        await writer.drain()
    writer.close()
