"""Reads received emails from the database, and locks the inbox."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator
from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant.client.support.inbox import MessageWithFiles
from garant.errors import NotFound
from services.support.mail.reading.attachments import list_attachments
from services.support.mail.spool import Raw, iterate_pieces, spool, spool_once
from services.support.tables import messages, raw_messages
from shared.database import lock_name
from shared.database.blobs import LARGE_BYTES, read_blob

_COMPRESSED_MOST = 4_000_000


def lock_inbox(connection: Connection) -> None:
    """Lock the inbox, so that emails are handled one at a time. Take this lock before any ticket's lock, or
    two transactions could deadlock."""
    lock_name(connection, "support.inbox")


def get_message(connection: Connection, message: int) -> Row[Any]:
    """The row of an email. Raises NotFound."""
    row = connection.execute(select(messages).where(messages.c.message == message)).one_or_none()
    if row is None:
        raise NotFound(f"no email {message}; `garant email list` lists them")
    return row


def with_files(connection: Connection, row: Row[Any]) -> MessageWithFiles:
    """The email in a row of `messages`, with a list of its files."""
    is_erased = row.text is None
    raw = read_raw_message(connection, row.message) if row.attachment_count and not is_erased else b""
    return MessageWithFiles.model_validate({**row._mapping, "attachments": list_attachments(raw)})


def read_raw_message(connection: Connection, message: int) -> Raw:
    """The bytes of an email as it was received. Raises NotFound if the email is unknown or was erased."""
    digest, c = get_message(connection, message).raw_digest, raw_messages.c
    size = connection.scalar(select(func.length(c.data)).where(c.message == message))
    if size is None:
        raise NotFound(f"email {message} was erased; there is nothing left of it")
    with read_blob(connection, c.data, c.message == message) as compressed:
        pieces = _decompress(compressed)
        return spool_once((message, digest, size), pieces) if size > LARGE_BYTES else spool(pieces)


def read_beginning(connection: Connection, message: int, compressed: bytes | None, most: int) -> bytes:
    """Up to `most` bytes from the beginning of an email, or none if it was erased. `compressed` is what
    `unless_large` has selected of it."""
    if compressed is None:
        with read_blob(connection, raw_messages.c.data, raw_messages.c.message == message) as pieces:
            compressed = next(pieces, b"")
    return zlib.decompressobj().decompress(compressed, most)


def compress_raw_message(raw: Raw) -> Iterator[bytes]:
    """The pieces of an email as `raw_messages` holds it."""
    # A large email is mostly files that are compressed already: trying again would take seconds.
    compressor = zlib.compressobj(1 if len(raw) < _COMPRESSED_MOST else 0)
    yield from map(compressor.compress, iterate_pieces(raw))
    yield compressor.flush()


def _decompress(pieces: Iterable[bytes]) -> Iterator[bytes]:
    decompressor = zlib.decompressobj()
    for piece in pieces:
        while piece:
            yield decompressor.decompress(piece, LARGE_BYTES)
            piece = decompressor.unconsumed_tail
    yield decompressor.flush()
    if not decompressor.eof:
        raise zlib.error("the stored email is incomplete")
