"""The lines of a file of events, which may be too large to hold in memory."""

from __future__ import annotations

import codecs
from collections.abc import Iterator
from functools import partial
from itertools import chain
from typing import IO

from shared.topics import MAX_RECORD_BYTES
from shared.user_input.text_files import TextUnreadable, find_encoding

MAX_LINE_BYTES = MAX_RECORD_BYTES
"""The maximum length of a line, since no topic accepts a longer event."""
_BOM = "\ufeff"


def read_lines(file: IO[bytes]) -> Iterator[bytes]:
    """Yields the file's lines as UTF-8, even with Notepad's byte order mark or PowerShell's UTF-16. Lines
    that are already UTF-8 keep their exact bytes, and so their digest. Raises TextUnreadable."""
    lines = iter(partial(file.readline, MAX_LINE_BYTES + 1), b"")
    first = next(lines, b"")
    encoding = find_encoding(first)
    if encoding.startswith(("utf-16", "utf-32")):
        lines = _as_utf8(chain([first], lines), encoding)
    else:
        lines = chain([first.removeprefix(codecs.BOM_UTF8)] if first else [], lines)
    for number, line in enumerate(lines, 1):
        if len(line) > MAX_LINE_BYTES:
            most = MAX_LINE_BYTES // 2**20
            raise TextUnreadable(f"line {number}: longer than {most} MiB; write one event a line")
        yield line


def _as_utf8(pieces: Iterator[bytes], encoding: str) -> Iterator[bytes]:
    rest = ""
    try:
        for text in codecs.iterdecode(pieces, encoding):
            *whole, rest = (rest + text).split("\n")
            yield from (f"{line.removeprefix(_BOM)}\n".encode() for line in whole)
            if len(rest) > MAX_LINE_BYTES:
                break
    except UnicodeDecodeError:
        raise TextUnreadable("is cut off or damaged; save it again as UTF-8") from None
    if rest:
        yield rest.removeprefix(_BOM).encode()
