"""Stores the files of a reply once, however many recipients it has (ADR 42).

Each recipient's row holds a valid email without the files. The files' MIME parts belong before its last line.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from hashlib import sha256
from itertools import chain

from sqlalchemy import Connection, delete, exists, select

from services.support.mail.reading.attachments import list_attachments
from services.support.mail.spool import Raw, iterate_pieces, spool, spool_once
from services.support.mail.writing.compose_email import AttachedFile, compose_files, insert_files
from services.support.tables import outgoing_emails, shared_files
from shared.database import insert_missing
from shared.database.blobs import read_blob, write_blob

_c = shared_files.c


def digest_files(ticket: str, files: Sequence[AttachedFile]) -> str:
    """The key of these files in `shared_files`."""
    return sha256(b"".join(chain([ticket.encode()], (one.digest for one in files)))).hexdigest()


def store_files(connection: Connection, digest: str, files: Sequence[AttachedFile], email: bytes) -> None:
    """Store the files of `email`, unless another recipient's email has done so."""
    # The row lock keeps an erasure from deleting the files before it can see the new email.
    if connection.scalar(select(_c.digest).where(_c.digest == digest).with_for_update()):
        return
    parts = spool(compose_files(files))
    listed = [one.model_dump() for one in list_attachments(spool(insert_files(email, iterate_pieces(parts))))]
    insert_missing(connection, shared_files, [{"digest": digest, "listed": listed, "data": b""}])
    write_blob(connection, _c.data, _c.digest == digest, len(parts), iterate_pieces(parts))


def add_files(connection: Connection, digest: str, email: bytes) -> Raw:
    """The whole email, with the files `digest` in place."""
    with read_blob(connection, _c.data, _c.digest == digest) as files:
        return spool_once((digest, email), insert_files(email, files))


def delete_unused_files(connection: Connection, digests: Collection[str]) -> None:
    """Delete those of the files that belong to no email any more."""
    for digest in sorted(digests):
        connection.execute(select(_c.digest).where(_c.digest == digest).with_for_update())
        is_used = exists().where(outgoing_emails.c.files == digest)
        connection.execute(delete(shared_files).where(_c.digest == digest, ~is_used))
