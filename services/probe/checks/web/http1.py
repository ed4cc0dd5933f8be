"""A GET over HTTP/1.1. It parses responses as leniently as browsers do, which HTTP libraries do not."""

from __future__ import annotations

import re
from collections.abc import Iterable

from services.probe.checks.web.connection import Connection
from services.probe.checks.web.response import (
    MAX_HEAD_BYTES,
    CheckFailed,
    Response,
    announced_length,
    group_headers,
    list_values,
    refuse_contradictions,
)
from services.probe.checks.web.url import Url

_MAX_INTERIM_ANSWERS = 100
_MAX_CHUNK_LINE = 16_384
# Chromium skips four bytes of anything, such as blank lines or a byte order mark.
_START = re.compile(rb".{0,4}?HTTP", re.IGNORECASE | re.DOTALL)
_STATUS_LINE = re.compile(rb"(?:/(\d)\.(\d))?[^ ]* +(\d{3})(?!\d)")
_END_OF_HEAD = re.compile(rb"\n\r?\n")
_FOLD = re.compile(rb"\r?\n[ \t]+")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]+) *(?:;.*)?", re.DOTALL)


async def get(connection: Connection, url: Url, headers: Iterable[tuple[str, str]]) -> Response:
    """Sends a GET, and returns the final (not 1xx) response as soon as its headers have arrived. Raises
    CheckFailed and OSError."""
    lines = [f"GET {url.target} HTTP/1.1", f"Host: {url.authority}"]
    lines += [f"{name}: {value}" for name, value in headers]
    await connection.send("\r\n".join([*lines, "Connection: close", "", ""]).encode("latin-1"))
    reader = _Reader(connection)
    for _ in range(_MAX_INTERIM_ANSWERS):
        status, knows_chunks, fields = _parse_head(await reader.read_head())
        if status < 200:
            continue
        is_chunked = knows_chunks and "chunked" in list_values(fields, "transfer-encoding")
        if is_chunked:
            fields.pop("content-length", None)
        refuse_contradictions(fields)
        if status in (204, 205, 304):
            reader.left = 0
        elif is_chunked:
            return Response(status, fields, None, reader.read_chunked)
        else:
            reader.left = announced_length(fields)
        return Response(status, fields, reader.left, reader.read_body)
    raise CheckFailed("not http")


def _parse_head(head: bytes) -> tuple[int, bool, dict[str, list[str]]]:
    """Returns (status, is at least HTTP/1.1, headers). `head` lacks the response's leading "HTTP"."""
    first, *lines = _FOLD.sub(b" ", head).splitlines() or [b""]
    match = _STATUS_LINE.match(first)
    if match is None or int(match[3]) < 100:
        raise CheckFailed("not http")
    if b"\0" in head:
        raise CheckFailed("headers not valid")
    fields = (line.partition(b":") for line in lines)
    headers = group_headers((name.rstrip(), value) for name, colon, value in fields if colon)
    return int(match[3]), (match[1] or b"1", match[2] or b"0") >= (b"1", b"1"), headers


class _Reader:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._buffer = bytearray()
        self.left: int | None = None
        """How many bytes of the body or chunk remain. None means to read until the server closes."""

    async def _fill(self) -> bool:
        data = await self._connection.receive()
        self._buffer += data
        return bool(data)

    def _take(self, count: int) -> bytes:
        data = bytes(self._buffer[:count])
        del self._buffer[:count]
        return data

    async def read_head(self) -> bytes:
        while not (start := _START.match(self._buffer)):
            if len(self._buffer) >= 8 or not await self._fill():
                raise CheckFailed("not http" if self._buffer else "closed without an answer")
        self._take(start.end())
        searched = 0
        while not (end := _END_OF_HEAD.search(self._buffer, searched, MAX_HEAD_BYTES)):
            searched = max(0, len(self._buffer) - 2)
            if len(self._buffer) >= MAX_HEAD_BYTES:
                raise CheckFailed("headers not valid")
            if not await self._fill():
                # Without TLS, browsers accept a closed connection in place of the blank line.
                if self._connection.tls is None and self._buffer.endswith(b"\n"):
                    return self._take(len(self._buffer))
                raise CheckFailed("not http")
        return self._take(end.end())

    async def read_body(self) -> bytes:
        if self.left == 0:
            return b""
        if not self._buffer and not await self._fill() and self.left is not None:
            raise CheckFailed("body cut short")
        data = self._take(self.left or len(self._buffer))
        if self.left is not None:
            self.left -= len(data)
        return data

    async def read_chunked(self) -> bytes:
        if not self.left:
            if self.left == 0 and await self._read_line():
                raise CheckFailed("body not valid")
            size = _CHUNK_SIZE.fullmatch(await self._read_line())
            if size is None:
                raise CheckFailed("body not valid")
            self.left = int(size[1], 16)
            while not self.left and await self._read_line():
                pass  # trailers
        return await self.read_body()

    async def _read_line(self) -> bytes:
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > _MAX_CHUNK_LINE:
                raise CheckFailed("body not valid")
            if not await self._fill():
                raise CheckFailed("body cut short")
        return self._take(end + 1)[:-1].removesuffix(b"\r")
