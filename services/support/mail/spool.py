"""Keeps large emails out of memory: they are written to a temporary file, and read from it in pieces."""

from __future__ import annotations

import os
import threading
import weakref
from collections.abc import Hashable, Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext, suppress
from tempfile import SpooledTemporaryFile
from typing import IO

from shared.database.blobs import LARGE_BYTES

_PIECE_BYTES = 262_144


class SpoolFailed(OSError):
    """A temporary file cannot be written, for example on a full disk. That is no fault of the email."""


class Spooled:
    """The bytes of a temporary file, with those methods of `bytes` that the email parser needs. Threads may
    share it. The file has no name, and disappears with this object."""

    def __init__(self, file: IO[bytes]) -> None:
        weakref.finalize(self, file.close)
        file.flush()
        self._file, self._size = file.fileno(), file.tell()

    def __len__(self) -> int:
        return self._size

    def __getitem__(self, which: slice) -> bytes:
        start, end, _ = which.indices(self._size)
        return os.pread(self._file, max(0, end - start), start)

    def find(self, wanted: bytes, start: int = 0, end: int | None = None, /) -> int:
        end, step = self._size if end is None else min(end, self._size), 1_024
        while start < end:
            if (at := self[start : min(end, start + step + len(wanted))].find(wanted)) >= 0:
                return start + at
            start, step = start + step, min(2 * step, _PIECE_BYTES)  # a match nearby costs little
        return -1


Raw = bytes | Spooled
"""The bytes of an email or a file. `raw[:]` loads them all into memory."""

_in_use: weakref.WeakValueDictionary[Hashable, Spooled] = weakref.WeakValueDictionary()
_working = threading.RLock()


def open_spool() -> SpooledTemporaryFile[bytes]:
    """A file to write to, and then to pass to `finish_spool`. It is in GARANT_HOME if that is set, because
    /tmp may be small or in memory."""
    home = os.environ.get("GARANT_HOME", "")
    return SpooledTemporaryFile(LARGE_BYTES, dir=home if os.access(home, os.W_OK) else None)


def finish_spool(file: SpooledTemporaryFile[bytes]) -> Raw:
    if file.tell() > LARGE_BYTES:
        return Spooled(file)
    with file:
        file.seek(0)
        return file.read()


def spool(pieces: Iterable[bytes]) -> Raw:
    """Joins the pieces: in memory if they are small, else in a temporary file. Raises SpoolFailed."""
    file = open_spool()
    try:
        for piece in pieces:
            try:
                file.write(piece)
                file.flush()
            except OSError as error:
                raise SpoolFailed(f"support cannot write a temporary file: {error.strerror}") from error
    except BaseException:
        with suppress(OSError):  # closing tries to write again
            file.close()
        raise
    return finish_spool(file)


def spool_once(key: Hashable, pieces: Iterable[bytes]) -> Raw:
    """Like `spool`, but callers with the same `key` share the file while any of them still uses it. A browser
    asks for all pictures of an email at once."""
    with _working:
        raw: Raw = _in_use.get(key) or spool(pieces)
        if isinstance(raw, Spooled):
            _in_use[key] = raw
        return raw


def one_at_a_time(raw: Raw) -> AbstractContextManager[object]:
    """A block in which only one thread at a time decodes parts of a large email into memory. It must not wait
    for a database lock, whose holder may be waiting to enter."""
    return _working if isinstance(raw, Spooled) else nullcontext()


def iterate_pieces(raw: Raw, start: int = 0, end: int | None = None) -> Iterator[bytes]:
    """The bytes in pieces. Each ends with a line, or with a word if the line is very long. Not even a very
    long word is cut within an escape of quoted-printable."""
    end = len(raw) if end is None else end
    while start < end:
        piece = raw[start : min(end, start + _PIECE_BYTES)]
        if start + len(piece) < end:
            cut = piece.rfind(b"\n") + 1 or piece.rfind(b" ") + 1 or piece.find(b"=", -2)
            piece = piece[:cut] if cut > 0 else piece
        yield piece
        start += len(piece)
