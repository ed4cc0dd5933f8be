"""Compresses an email as its difference from another one, and restores it byte for byte.

Each email first becomes a MessagePack array in which text alternates with decoded base64. Decoding lets equal
data match even at different offsets. The array is then compressed to a Zstandard frame (RFC 8878) with a
checksum, using the other email's array as the raw dictionary. Databases hold this format: never change it.
"""

from __future__ import annotations

import re
from base64 import b64decode, encodebytes

from msgspec import msgpack
from zstandard import DICT_TYPE_RAWCONTENT, ZstdCompressionDict, ZstdCompressor, ZstdDecompressor

_LEVEL = 19
_BASE64_LINES = re.compile(rb"^((?:[A-Za-z0-9+/]{76}\r\n)++)", re.MULTILINE)
"""Matches runs of full base64 lines. Only full lines always encode back to the same characters."""


def compress_email(email: bytes, base: bytes | None = None) -> bytes:
    """Compresses an email, or any bytes, as its difference from `base`. `base` must be another email that
    this function compressed without a base. Content that only `base` has does not leak into the result."""
    parts = _BASE64_LINES.split(email)
    parts[1::2] = map(b64decode, parts[1::2])
    compressor = ZstdCompressor(_LEVEL, _make_dictionary(base), write_checksum=True)
    return compressor.compress(msgpack.encode(parts))


def decompress_email(compressed: bytes, base: bytes | None = None) -> bytes:
    """Undoes `compress_email`. Raises ZstdError if the bytes are damaged or `base` is the wrong base."""
    parts = msgpack.decode(ZstdDecompressor(_make_dictionary(base)).decompress(compressed), type=list[bytes])
    parts[1::2] = (encodebytes(one).replace(b"\n", b"\r\n") for one in parts[1::2])
    return b"".join(parts)


def _make_dictionary(base: bytes | None) -> ZstdCompressionDict | None:
    if base is None:
        return None
    return ZstdCompressionDict(ZstdDecompressor().decompress(base), DICT_TYPE_RAWCONTENT)
