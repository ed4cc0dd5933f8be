"""Find the files that are embedded in HTML as `data:` URLs (RFC 2397). A file is decoded only when read."""

from __future__ import annotations

import re
from collections.abc import Iterator
from hashlib import sha256
from itertools import islice
from mimetypes import guess_extension
from urllib.parse import unquote_to_bytes

from services.support.mail.reading.html_to_text import find_attribute_values, unescape
from services.support.mail.reading.mime_parts import Headers, Part
from services.support.mail.spool import Raw
from shared.user_input.encoded_words import decode_base64_pieces, decode_text

_URLS_MOST = 1_000
_QUOTE = rb"""(?:["']|&(?:quot|apos|#0?3[49]|#x2[27]);)"""
_WHOLE_VALUE = re.compile(rb"\s*+data:([^,]{0,500}+),(.*)", re.DOTALL | re.IGNORECASE)
_IN_STYLE = re.compile(
    rb"""url\(\s*+%b?data:([^,()]{0,500}+),([^"')&]*+.*?)(?:%b|\)|\Z)""" % (_QUOTE, _QUOTE),
    re.DOTALL | re.IGNORECASE,
)
_KIND = re.compile(r"[\w.+-]{1,80}/[\w.+-]{1,80}", re.ASCII)
_PIECE = re.compile(rb".{1,16384}[^%&]{0,40}[\x80-\xbf]{0,3}", re.DOTALL)
"""Matches one chunk of a `data:` URL. A chunk never ends inside %20, &amp; or a UTF-8 character."""


class PastedFile(Part, frozen=True):
    """A file that is embedded in an HTML page as a `data:` URL. `size` is an estimate in bytes."""

    is_base64: bool
    size: int

    def decode_pieces(self, raw: Raw, most: int) -> Iterator[bytes]:  # noqa: ARG002
        """Decode the whole file, although the size hint `most` would allow cutting it short. Decoding goes
        chunk by chunk, because unquoting needs much more memory than the text itself."""
        pieces = (
            unquote_to_bytes(unescape(decode_text(piece[0], self.parameters["charset"])))
            for piece in _PIECE.finditer(raw[:], self.start, self.end)
        )
        return decode_base64_pieces(pieces) if self.is_base64 else pieces


def find_pasted_files(page: bytes, charset: str, seen: set[bytes]) -> Iterator[PastedFile]:
    """Yield the files that are embedded in an HTML `page`, skipping any whose digest is in `seen`. The digest
    of each yielded file is added to `seen`."""
    for url in islice(_find_urls(page), _URLS_MOST):
        head, (start, end) = unescape(url[1].decode("latin-1")).strip().lower(), url.span(2)
        digest = sha256(memoryview(page)[url.start(1) : end]).digest()
        if (kind := _KIND.match(head)) and digest not in seen:
            seen.add(digest)
            name = f"pasted-{len(seen)}{guess_extension(kind[0], strict=False) or ''}"
            is_base64, length = (
                head.endswith("base64"),
                max(0, end - start - 2 * page.count(b"%", start, end)),
            )
            size = length * 3 // 4 if is_base64 else length
            yield PastedFile(
                kind[0], {"name": name, "charset": charset}, Headers(()), start, end, is_base64, size
            )


def _find_urls(page: bytes) -> Iterator[re.Match[bytes]]:
    for value in find_attribute_values(page):
        whole = _WHOLE_VALUE.match(page, *value)
        yield from [whole] if whole else _IN_STYLE.finditer(page, *value)
