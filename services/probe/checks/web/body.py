"""Reads a response body within size and time limits, and tells a slow or endless body from a stalled one."""

from __future__ import annotations

import asyncio
import zlib
from typing import Literal, NamedTuple

from services.probe.checks.web.response import CheckFailed, Response, list_values

MAX_BODY_BYTES = 2 * 1_024 * 1_024
"""The most bytes of a body that are read, and also the most that are decompressed."""
_PATIENCE_S = 60
"""The longest projected download time of a body that is merely slow. When a check times out on a body of
known length, the time is projected from the rate so far. Above this limit, the body counts as stalled."""
_PACKED = ("gzip", "x-gzip", "deflate")
_NOT_ASKED_FOR = ("br", "zstd")

Ending = Literal["complete", "too long", "arriving", "stalled"]


class Body(NamedTuple):
    """The decompressed body so far. `data` is None for an encoding that only browsers decode (br, zstd)."""

    data: bytes | None
    ending: Ending


async def read_body(response: Response, deadline: float, limit: int = MAX_BODY_BYTES) -> Body:
    """Reads the body up to its end, `limit` bytes or `deadline` (event loop time). Raises CheckFailed."""
    data, ending = await _receive(response, deadline, limit)
    encodings = list_values(response.headers, "content-encoding")
    if not data or not set(encodings) <= {*_PACKED, *_NOT_ASKED_FOR}:
        return Body(data, ending)  # browsers ignore unknown encodings like "identity", "none" or "utf-8"
    if not set(encodings) <= set(_PACKED) or len(encodings) > 3:
        return Body(None, ending)
    for encoding in reversed(encodings):
        data = _unpack(data, encoding, limit)
        if len(data) >= limit:
            ending = "too long"
    return Body(data, ending)


async def _receive(response: Response, deadline: float, limit: int) -> tuple[bytes, Ending]:
    if response.length == 0:
        return b"", "complete"
    clock = asyncio.get_running_loop().time
    data = bytearray()
    began = latest = clock()
    try:
        async with asyncio.timeout_at(deadline) as timeout:
            while piece := await response.read():
                data += piece
                latest = clock()
                if len(data) > limit:
                    return bytes(data), "too long"
    except OSError:
        if not timeout.expired():
            raise CheckFailed("body cut short") from None
        waited_s = max(0.0, deadline - began)
        is_arriving = latest - began > waited_s / 2
        if response.length is not None and min(response.length, limit) * waited_s > len(data) * _PATIENCE_S:
            is_arriving = False
        return bytes(data), "arriving" if is_arriving else "stalled"
    return bytes(data), "complete"


def _unpack(data: bytes, encoding: str, limit: int) -> bytes:
    """Decompresses like Chromium: ignores truncation and checksums, and accepts raw or zlib deflate."""
    if encoding != "deflate":
        data = _skip_gzip_header(data)
    elif data[:1] and data[0] & 0x0F == 8 and int.from_bytes(data[:2]) % 31 == 0:
        data = data[2:]
    try:
        return zlib.decompressobj(-zlib.MAX_WBITS).decompress(data, limit)
    except zlib.error:
        raise CheckFailed("body not valid") from None


def _skip_gzip_header(data: bytes) -> bytes:
    """Strips the gzip header (RFC 1952, section 2.3). Raises CheckFailed if `data` is not gzip."""
    if not b"\x1f\x8b\x08".startswith(data[:3]):
        raise CheckFailed("body not valid")
    flags, data = int.from_bytes(data[3:4]), data[10:]
    has_checksum, has_extra, has_name, has_comment = (flags & bit for bit in (2, 4, 8, 16))
    if has_extra:
        data = data[2 + int.from_bytes(data[:2], "little") :]
    for has_text in (has_name, has_comment):
        if has_text:
            data = data.partition(b"\0")[2]
    return data[2:] if has_checksum else data
