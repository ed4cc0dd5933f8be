"""Find emails that came in, and what became of them."""

from __future__ import annotations

import zlib
from typing import Any

from sqlalchemy import Connection, Row, func, select

from services.support.contacts.tagged_addresses import read_owners
from services.support.email.reading.attachments import list_attachments
from services.support.tables import messages, raw_messages
from shared.contracts.support.inbox import MessageWithFiles, QuarantinedAccount
from shared.contracts.support.requests.inbox import MessageFilter
from shared.errors import NotFound

_QUARANTINE_LENGTH = 500
_SENDERS_MOST = 10_000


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
    """An email as it was received. Raises NotFound, also where it was erased."""
    get_message(connection, message)
    data = connection.execute(select(raw_messages.c.data).where(raw_messages.c.message == message)).scalar()
    if data is None:
        raise NotFound(f"email {message} was erased; there is nothing left of it")
    return zlib.decompress(data)


def list_messages(connection: Connection, wanted: MessageFilter) -> list[Row[Any]]:
    """The emails as rows of `messages` without their text, the latest first."""
    c = messages.c
    query = select(*(column for column in c if column.name != "text"))
    for column in ("state", "contact", "ticket"):
        if (value := getattr(wanted, column)) is not None:
            query = query.where(c[column] == value)
    if wanted.message_id is not None:
        query = query.where(c.message_id == f"<{wanted.message_id.strip('<>')}>")
    if wanted.sender is not None:
        query = query.where(func.lower(c.sender) == wanted.sender.lower())
    if wanted.since is not None:
        query = query.where(c.received_at >= wanted.since)
    if wanted.until is not None:
        query = query.where(c.received_at < wanted.until)
    if wanted.before is not None:
        query = query.where(c.message < wanted.before)
    return list(connection.execute(query.order_by(c.message.desc()).limit(wanted.limit)))


def list_quarantine(connection: Connection, *, automatic: bool | None = None) -> list[Row[Any]]:
    """The emails in quarantine, at most 500: what people wrote before what machines did, the oldest first.
    `automatic` asks for one of the two."""
    c = messages.c
    from_machine = c.automatic.is_not(None)
    query = select(messages).where(c.state == "quarantined")
    if automatic is not None:
        query = query.where(from_machine if automatic else ~from_machine)
    return list(
        connection.execute(query.order_by(from_machine, c.received_at, c.message).limit(_QUARANTINE_LENGTH))
    )


def list_quarantined_accounts(connection: Connection, since: int) -> list[QuarantinedAccount]:
    """The accounts whose contacts seem to have sent a quarantined email after `since` (ms)."""
    c = messages.c
    sender, at = func.lower(c.sender), func.max(c.received_at)
    query = select(sender, at).where(c.state == "quarantined", c.received_at > since, c.sender.is_not(None))
    latest = dict(connection.execute(query.group_by(sender).order_by(at.desc()).limit(_SENDERS_MOST)).all())
    owners = read_owners(connection, list(reversed(latest)))  # an account's latest email comes last, and wins
    accounts = {one.account: latest[address] for address, one in owners.items() if one.is_present}
    return [QuarantinedAccount(account=account, at=at) for account, at in accounts.items()]
