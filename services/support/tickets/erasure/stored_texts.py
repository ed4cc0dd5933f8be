"""Find and change the texts that people wrote, in every place that stores them."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any

from sqlalchemy import Column, ColumnElement, Connection, and_, select, update
from sqlalchemy.exc import NoResultFound

from garant.client.support.inbox import Attachment
from garant.errors import NotFound
from services.support.mail.reading.attachments import iterate_attachments
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.received_emails import compress_raw_message, read_raw_message
from services.support.mail.reading.rewrite_email import Rewrite, decode_files, rewrite_email, rewrite_file
from services.support.mail.sending.packed_emails import read_emails
from services.support.mail.sending.redact_emails import rewrite_sent_emails
from services.support.mail.spool import Raw, iterate_pieces, spool
from services.support.mail.writing.compose_email import media_type
from services.support.tables import (
    messages,
    note_attachments,
    notes,
    outgoing_emails,
    raw_messages,
    ticket_words,
    tickets,
    work_entries,
)
from services.support.tickets.full_text import has_words, index_ticket
from shared.database.blobs import read_blob, write_blob
from shared.database.erasure import address_pattern


def find_tickets_with(
    connection: Connection, texts: Iterable[str], *which: ColumnElement[bool], most: int | None = None
) -> set[str]:
    """The tickets that have all words of one of the `texts`, up to `most` for each text."""
    indexed = select(tickets.c.ticket).join(ticket_words, ticket_words.c.number == tickets.c.number)
    queries = (indexed.where(has_words(text), *which).limit(most) for text in texts)
    return {one for query in queries for one in connection.scalars(query)}


def find_work_with(connection: Connection, texts: Iterable[str]) -> set[str]:
    """The tickets with one of the `texts` in a description of work, which the search index leaves out."""
    c = work_entries.c
    queries = (select(c.ticket).where(c.description.icontains(text, autoescape=True)) for text in texts)
    return {one for query in queries for one in connection.scalars(query)}


def find_files_with(connection: Connection, addresses: list[str]) -> Iterator[tuple[str, str]]:
    """Yield the table and the ticket of each note's file, and each reply's files, with one of `addresses`."""
    address = re.compile(address_pattern(addresses).encode() if addresses else b"(?!)")
    for ticket, _, file, read in _iterate_note_files(connection):
        if any(map(address.search, decode_files([(file, read)]))):
            yield note_attachments.name, ticket
    for row in read_emails(connection, outgoing_emails.c.files.is_not(None)):
        if any(map(address.search, decode_files(iterate_attachments(row.data)))):
            yield outgoing_emails.name, row.ticket


def _iterate_note_files(
    connection: Connection, *which: ColumnElement[bool]
) -> Iterator[tuple[str, ColumnElement[bool], Attachment, Callable[[], Raw]]]:
    """Yield each file's ticket, the criterion for its row, its description and a function that reads it."""

    def read(this: ColumnElement[bool]) -> Raw:
        with suppress(NoResultFound), read_blob(connection, c.content, this) as pieces:
            return spool(pieces)
        return b""  # it was erased during a search, which holds no lock

    c = note_attachments.c
    query = select(notes.c.ticket, c.note, c.number, c.name).join_from(note_attachments, notes)
    for row in connection.execute(query.where(*which)).all():
        this = and_(c.note == row.note, c.number == row.number)
        file = Attachment(number=row.number, name=row.name, kind=media_type(row.name), size=0)
        yield row.ticket, this, file, partial(read, this)


def rewrite_ticket(connection: Connection, ticket: str, rewrite: Rewrite) -> int:
    """Change a ticket's subject, emails, notes, descriptions of work and search index. Returns how many
    records changed. If `rewrite` changes nothing, this only reads; otherwise lock the ticket first."""
    numbers = connection.scalars(select(messages.c.message).filter_by(ticket=ticket)).all()
    count = sum(rewrite_message(connection, number, rewrite) for number in numbers)
    count += rewrite_sent_emails(connection, ticket, rewrite)
    for column in (tickets.c.subject, notes.c.text, work_entries.c.description):
        count += _rewrite_column(connection, column, column.table.c.ticket == ticket, rewrite)
    for _, this, file, read in _iterate_note_files(connection, notes.c.ticket == ticket):
        if new := rewrite_file(file, read(), rewrite):
            connection.execute(update(note_attachments).where(this).values(name=new[0]))
            _write(connection, note_attachments.c.content, this, new[2])
            count += 1
    if count:
        index_ticket(connection, ticket)
    return count


def rewrite_message(connection: Connection, number: int, rewrite: Rewrite) -> bool:
    """Change a received email, as it is shown and as it was received. Returns whether it changed."""
    this = messages.c.message == number
    if (text := connection.scalar(select(messages.c.text).where(this))) is None:
        return False
    try:
        old = read_raw_message(connection, number)
    except NotFound:  # it was erased during a search, which holds no lock
        return False
    if (raw := rewrite_email(old, text, rewrite)) is None:  # the text also shows attached emails' headers
        return bool(_rewrite_column(connection, messages.c.text, this, rewrite))
    _write(
        connection, raw_messages.c.data, raw_messages.c.message == number, spool(compress_raw_message(raw))
    )
    new = parse_email(raw)
    values = {"text": rewrite.change(new.text), "attachment_count": new.attachments}
    connection.execute(update(messages).where(this).values(values))
    _rewrite_column(connection, messages.c.subject, this, rewrite)
    return True


def _rewrite_column(
    connection: Connection, column: Column[Any], which: ColumnElement[bool], rewrite: Rewrite
) -> int:
    count = 0
    for text in set(connection.scalars(select(column).where(which, column.is_not(None)))):
        if (new := rewrite.change(text)) != text:
            change = update(column.table).where(which, column == text).values({column: new})
            count += connection.execute(change).rowcount
    return count


def _write(connection: Connection, column: Column[bytes], row: ColumnElement[bool], data: Raw) -> None:
    write_blob(connection, column, row, len(data), iterate_pieces(data))
