"""Find and change the texts that people wrote, in every place that stores them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from sqlalchemy import Column, ColumnElement, Connection, and_, select, update

from garant.client.support.inbox import Attachment
from garant.errors import NotFound
from services.support.email.reading.attachments import count_attachments
from services.support.email.reading.received_emails import compress_raw_message, read_raw_message
from services.support.email.reading.rewrite_email import Rewrite, rewrite_email, rewrite_file
from services.support.email.sending.redact_emails import rewrite_sent_emails
from services.support.email.spool import Raw, iterate_pieces, spool
from services.support.email.writing.compose_email import media_type
from services.support.tables import (
    messages,
    note_attachments,
    notes,
    raw_messages,
    ticket_words,
    tickets,
    work_entries,
)
from services.support.tickets.full_text import has_words, index_ticket
from shared.database.blobs import read_blob, write_blob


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


def rewrite_ticket(connection: Connection, ticket: str, rewrite: Rewrite) -> int:
    """Change a ticket's subject, emails, notes, descriptions of work and search index. Returns how many
    records changed. If `rewrite` changes nothing, this only reads; otherwise lock the ticket first."""
    numbers = connection.scalars(select(messages.c.message).filter_by(ticket=ticket)).all()
    count = sum(rewrite_message(connection, number, rewrite) for number in numbers)
    count += rewrite_sent_emails(connection, ticket, rewrite)
    for column in (tickets.c.subject, notes.c.text, work_entries.c.description):
        count += _rewrite_column(connection, column, column.table.c.ticket == ticket, rewrite)
    c = note_attachments.c
    for row in connection.execute(
        select(c.note, c.number, c.name).join(notes).filter_by(ticket=ticket)
    ).all():
        this = and_(c.note == row.note, c.number == row.number)
        with read_blob(connection, c.content, this) as pieces:
            data = spool(pieces)
        file = Attachment(number=row.number, name=row.name, kind=media_type(row.name), size=len(data))
        if new := rewrite_file(file, data, rewrite):
            connection.execute(update(note_attachments).where(this).values(name=new[0]))
            _write(connection, c.content, this, new[2])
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
    if (raw := rewrite_email(old, text, rewrite)) is None:
        return False
    _write(
        connection, raw_messages.c.data, raw_messages.c.message == number, spool(compress_raw_message(raw))
    )
    values = {"text": rewrite.change(text), "attachment_count": count_attachments(raw)}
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
