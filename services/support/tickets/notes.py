"""Notes that staff write down about a ticket: what was said on the phone, or a word for colleagues."""

from __future__ import annotations

import secrets
from collections.abc import Sequence

from fastapi import Response
from sqlalchemy import Connection, func, insert, select

from garant.client.support.inbox import Attachment
from garant.client.support.tickets import Note
from garant.errors import Conflict, NotFound
from services.support.mail.reading.attachments import make_download
from services.support.mail.spool import iterate_pieces, spool
from services.support.mail.writing.compose_email import AttachedFile, media_type
from services.support.tables import note_attachments, notes
from services.support.tickets.full_text import index_ticket
from services.support.tickets.ticket_events import lock_ticket
from shared.database import insert_missing
from shared.database.blobs import read_blob, write_blob

_files = note_attachments.c


def add_note(
    connection: Connection,
    ticket: str,
    text: str,
    at: int,
    key: str | None = None,
    attachments: Sequence[AttachedFile] = (),
) -> bool:
    """Add a note dated `at` (ms) and reindex the ticket. Returns whether the note is new. Raises NotFound for
    an unknown ticket, and Conflict if the idempotency key was used for another text."""
    lock_ticket(connection, ticket)
    note = key or secrets.token_hex(8)
    if not insert_missing(connection, notes, [{"ticket": ticket, "note": note, "at": at, "text": text}]):
        known = select(notes.c.ticket, notes.c.text).where(notes.c.note == note)
        if connection.execute(known).one() != (ticket, text):
            raise Conflict(f"idempotency key {key!r} was already used for a different text; choose a new one")
        return False
    for number, one in enumerate(attachments, 1):
        row = {"note": note, "number": number, "name": one.name, "content": b""}
        connection.execute(insert(note_attachments), row)
        this = (_files.note == note) & (_files.number == number)
        write_blob(connection, _files.content, this, len(one.content), iterate_pieces(one.content))
    index_ticket(connection, ticket)
    return True


def list_notes(connection: Connection, ticket: str) -> list[Note]:
    """The notes about a ticket, the oldest first."""
    rows = connection.execute(
        select(notes).where(notes.c.ticket == ticket).order_by(notes.c.at, notes.c.note)
    )
    return [
        Note.model_validate({**row._mapping, "attachments": _list_attachments(connection, row.note)})
        for row in rows.all()
    ]


def download_note_attachment(connection: Connection, note: str, number: int) -> Response:
    """One of the files of a note. Raises NotFound."""
    for one in _list_attachments(connection, note):
        if one.number == number:
            this = (_files.note == note) & (_files.number == number)
            with read_blob(connection, _files.content, this) as pieces:
                content = spool(pieces)
            return make_download(one, content if isinstance(content, bytes) else iterate_pieces(content))
    raise NotFound(f"there is no attachment {number} of a note {note}")


def _list_attachments(connection: Connection, note: str) -> list[Attachment]:
    columns = (_files.number, _files.name, func.length(_files.content).label("size"))
    rows = connection.execute(select(*columns).where(_files.note == note).order_by(_files.number))
    return [
        Attachment(number=row.number, name=row.name, kind=media_type(row.name), size=row.size) for row in rows
    ]
