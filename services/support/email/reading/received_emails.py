"""Reads received emails from the database, and locks the inbox."""

from __future__ import annotations

import zlib
from typing import Any

from sqlalchemy import Connection, Row, select

from garant.client.support.inbox import MessageWithFiles
from garant.errors import NotFound
from services.support.email.reading.attachments import list_attachments
from services.support.tables import messages, raw_messages
from shared.database import lock_name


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


def read_raw_message(connection: Connection, message: int) -> bytes:
    """The bytes of an email as it was received. Raises NotFound if the email is unknown or was erased."""
    get_message(connection, message)
    data = connection.execute(select(raw_messages.c.data).where(raw_messages.c.message == message)).scalar()
    if data is None:
        raise NotFound(f"email {message} was erased; there is nothing left of it")
    return zlib.decompress(data)
