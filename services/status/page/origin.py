"""The origin server, which gives the public process the pages and handles its subscription forms. It has its
own port and needs no token, so never add anything here that a visitor must not do."""

from __future__ import annotations

import asyncio
import socket
from collections import deque
from collections.abc import AsyncIterator, Callable, Collection, Iterator
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path

import msgspec
from starlette.datastructures import Headers
from starlette.responses import Response, StreamingResponse
from starlette.types import ASGIApp, Receive, Scope, Send

from services.status.page.server.listening import serve_on
from services.status.page.server.protocol import FEED_PATH, HEARTBEAT_S, VISITOR_HEADER, File, UpToDate
from services.status.page.server.served_files import list_files
from shared.security.proxies import may_be_public
from shared.web.limits import limit_bodies

_CHUNK_BYTES = 256 * 1024
_ENCODER = msgspec.json.Encoder()


class PageFeed:
    """Streams the files of `folder` to the public processes that copy them. It sends nothing while `has_page`
    returns False. Otherwise a page saying that nothing is known could replace a copy with real data."""

    def __init__(self, folder: Path, has_page: Callable[[], bool]) -> None:
        self._folder, self._has_page = folder, has_page
        self._changed, self._is_closed = asyncio.Event(), False
        self._recent: deque[Collection[str] | None] = deque(maxlen=20)  # each change's paths, newest first
        self._count = 0

    def note_change(self, paths: Collection[str] | None = None) -> None:
        """Wakes all streams to send the `paths` that were written or removed. If `paths` is None, the streams
        scan the whole folder, which takes seconds in a busy process."""
        self._recent.appendleft(paths)
        self._count += 1
        self._changed.set()
        self._changed = asyncio.Event()

    def close(self) -> None:
        self._is_closed = True
        self.note_change()

    def response(self) -> Response:
        """Returns the stream of files for a GET of `FEED_PATH`, or 503 if there is no page yet."""
        if not self._has_page():
            return Response(status_code=503)
        return StreamingResponse(self._stream(), media_type="application/jsonl")

    async def _stream(self) -> AsyncIterator[bytes]:
        sent: dict[str, object] = {}
        paths = None
        while self._has_page() and not self._is_closed:
            # Read these first, so that a change during this round starts the next round.
            changed, count = self._changed, self._count
            chunks = _changes(self._folder, sent, paths)
            while chunk := await asyncio.to_thread(next, chunks, b""):
                yield chunk
            with suppress(TimeoutError):
                async with asyncio.timeout(HEARTBEAT_S):
                    await changed.wait()
            unsent = self._count - count
            named = [one for one in islice(self._recent, unsent) if one is not None]
            # A heartbeat searches the whole folder, and so does any change whose paths are not known.
            paths = {f"/{path}" for path in chain(*named)} if unsent and len(named) == unsent else None


def _changes(folder: Path, sent: dict[str, object], among: set[str] | None) -> Iterator[bytes]:
    """Yields chunks of JSON lines for the files that differ from their versions in `sent`, and updates
    `sent`. If `among` is given, only those paths are compared."""
    found, chunk = list_files(folder, among), bytearray()
    paths = [path for path, version in found.items() if sent.get(path) != version]
    # Stylesheets come before the pages that need them, and front pages before those below.
    for path in sorted(paths, key=lambda path: (path.endswith(".html"), path.count("/"))):
        try:
            chunk += _ENCODER.encode_lines([File(path, (folder / path[1:]).read_bytes())])
        except FileNotFoundError, PermissionError:
            del found[path]
        if len(chunk) >= _CHUNK_BYTES:
            yield bytes(chunk)
            chunk.clear()
    removed = [File(path, None) for path in sent.keys() - found.keys() if among is None or path in among]
    for file in removed:
        del sent[file.path]
    sent.update(found)
    yield bytes(chunk) + _ENCODER.encode_lines([*removed, UpToDate()])


async def serve_origin(listener: socket.socket, feed: PageFeed, forms: ASGIApp) -> None:
    """Serves the page feed and the subscription forms on `listener` until the task is cancelled."""

    async def application(scope: Scope, receive: Receive, send: Send) -> None:
        if (scope.get("method"), scope["path"]) == ("GET", FEED_PATH):
            await feed.response()(scope, receive, send)
        else:
            # Ignore the header on public requests, or a forged address would evade the rate limit.
            visitor = None if may_be_public(scope) else Headers(scope=scope).get(VISITOR_HEADER)
            await forms({**scope, "client": (visitor, 0)} if visitor else scope, receive, send)

    await serve_on(listener, limit_bodies(application), feed.close)
