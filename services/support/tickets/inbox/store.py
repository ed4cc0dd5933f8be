"""Store and find the emails that came in, with what became of them, and how far each mailbox was read."""

from __future__ import annotations

from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, delete, func, insert, select

from garant.client.support.inbox import MessageState, QuarantinedAccount
from services.support.mail.spool import iterate_pieces
from services.support.people.contacts.tagged_addresses import read_owners
from services.support.tables import (
    PERSONAL,
    WAITING,
    mailbox_backlog,
    mailbox_positions,
    messages,
    raw_messages,
)
from services.support.tickets.full_text import index_ticket
from services.support.tickets.inbox.received_email import ReceivedEmail
from shared.database import Clock, upsert
from shared.database.blobs import write_blob
from shared.requests.support.inbox import MessageFilter

RELEASABLE = ("quarantined", "automatic", "discarded")
"""The states of emails that a person may still turn into a ticket."""

_QUARANTINE_LENGTH = 500
_SENDERS_MOST = 10_000
_TEXT_LENGTH = 200_000


class HandledEmail(Struct, frozen=True):
    """The outcome of a received email: its state and the reason, its ticket, and the contact who wrote it.
    `erased` means that the email is about an erased person, so its content is not stored. `is_note` marks an
    internal email, and `is_repeated` an email that staff had seen before a restore."""

    state: MessageState
    reason: str
    ticket: str | None = None
    contact: str | None = None
    erased: bool = False
    is_note: bool = False
    is_repeated: bool = False


def store_message(
    connection: Connection,
    mailbox: str,
    number: int,
    email: ReceivedEmail,
    handled: HandledEmail,
    clock: Clock,
) -> None:
    parsed, place = email.parsed, email.fetched
    row = {
        "message": number,
        "mailbox": mailbox,
        "uidvalidity": place.uidvalidity,
        "uid": place.uid or number,  # an email that came by SMTP or LMTP has no place in a mailbox
        "raw_digest": email.raw_digest,
        "content_digest": email.content_digest,
        "received_at": email.received_at,
        "ingested_at": clock(),
        "state": handled.state,
        "reason": handled.reason,
        "ticket": handled.ticket,
        "contact": handled.contact,
        "message_id": parsed.message_id,
        "sender": parsed.sender,
        "sender_name": parsed.sender_name,
        "subject": parsed.subject,
        "text": parsed.text[:_TEXT_LENGTH],
        "attachment_count": parsed.attachments,
        "automatic": parsed.automatic,
        "size": place.size,
        "is_note": handled.is_note,
        "adds_copies": not handled.is_repeated,  # the restore lost whom staff had taken off the copies
        "is_news": not handled.is_repeated,
    }
    if handled.erased:
        row |= dict.fromkeys(PERSONAL["messages"])
    connection.execute(insert(messages), row)
    connection.execute(insert(raw_messages), {"message": number})
    if not handled.erased:
        c, data = raw_messages.c, email.compressed
        write_blob(connection, c.data, c.message == number, len(data), iterate_pieces(data))
    if handled.ticket is not None:
        index_ticket(connection, handled.ticket)


def read_position(connection: Connection, mailbox: str, uidvalidity: int) -> int:
    """The highest UID that has been read from the mailbox, or 0."""
    c = mailbox_positions.c
    query = select(c.uid).where(c.mailbox == mailbox, c.uidvalidity == uidvalidity)
    return connection.execute(query).scalar_one_or_none() or 0


def advance_position(connection: Connection, mailbox: str, email: ReceivedEmail) -> bool:
    """Record that an email has been ingested. A new email advances the mailbox's position, and an older email
    is taken off the backlog. Returns False if the email was ingested before."""
    place = email.fetched
    row = {"mailbox": mailbox, "uidvalidity": place.uidvalidity, "uid": place.uid}
    is_new = upsert(connection, mailbox_positions, row, only_if=mailbox_positions.c.uid < place.uid)
    return is_new or remove_waiting(connection, mailbox, place.uidvalidity, place.uid)


def remove_waiting(connection: Connection, mailbox: str, uidvalidity: int, uid: int) -> bool:
    """Take an email off the backlog. Returns False if it was not waiting there."""
    c = mailbox_backlog.c
    this = (c.mailbox == mailbox) & (c.uidvalidity == uidvalidity) & (c.uid == uid)
    return bool(connection.execute(delete(mailbox_backlog).where(this, c.state == WAITING)).rowcount)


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
    """Up to 500 quarantined emails: first those that people wrote, then automatic ones, each oldest first.
    `automatic` selects only one of these groups."""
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
