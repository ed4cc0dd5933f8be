"""Store every email that came in, with what became of it, and how far each mailbox has been read."""

from __future__ import annotations

from msgspec import Struct
from sqlalchemy import Connection, insert, select

from services.support.inbox.backlog.tables import remove_waiting
from services.support.inbox.received_email import ReceivedEmail
from services.support.tables import PERSONAL, mailbox_positions, messages, raw_messages
from services.support.tickets.full_text import index_ticket
from shared.contracts.support.inbox import MessageState
from shared.database import Clock, lock_name, upsert

RELEASABLE = ("quarantined", "automatic", "discarded")
"""The states of emails that a person may still turn into a ticket."""

_TEXT_LENGTH = 200_000


class HandledEmail(Struct, frozen=True):
    """What became of an email, and why; the ticket it belongs to now, and the contact who wrote it. `erased`:
    it is about somebody who was erased, and its content is not stored. `is_note`: it is internal."""

    state: MessageState
    reason: str
    ticket: str | None = None
    contact: str | None = None
    erased: bool = False
    is_note: bool = False


def lock_inbox(connection: Connection) -> None:
    """Handle emails one at a time. Take this lock before that of any ticket, or two transactions could wait
    for each other."""
    lock_name(connection, "support.inbox")


def store_message(
    connection: Connection,
    mailbox: str,
    number: int,
    email: ReceivedEmail,
    handled: HandledEmail,
    clock: Clock,
) -> None:
    """Store the email as it was received, and what became of it."""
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
        "adds_copies": True,
    }
    if handled.erased:
        row |= dict.fromkeys(PERSONAL["messages"])
    connection.execute(insert(messages), row)
    data = None if handled.erased else email.compressed
    connection.execute(insert(raw_messages), {"message": number, "data": data})
    if handled.ticket is not None:
        index_ticket(connection, handled.ticket)


def read_position(connection: Connection, mailbox: str, uidvalidity: int) -> int:
    """The highest UID that was read of the mailbox, 0 if none."""
    c = mailbox_positions.c
    query = select(c.uid).where(c.mailbox == mailbox, c.uidvalidity == uidvalidity)
    return connection.execute(query).scalar_one_or_none() or 0


def advance_position(connection: Connection, mailbox: str, email: ReceivedEmail) -> bool:
    """Note that the mailbox was read up to this email, or that it has left the backlog. Returns False if it
    was ingested before."""
    place = email.fetched
    row = {"mailbox": mailbox, "uidvalidity": place.uidvalidity, "uid": place.uid}
    is_new = upsert(connection, mailbox_positions, row, only_if=mailbox_positions.c.uid < place.uid)
    return is_new or remove_waiting(connection, mailbox, place.uidvalidity, place.uid)
