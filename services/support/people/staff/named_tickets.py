"""Track which tickets our emails to staff mention. Matching replies and erasing a person both need this."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, Select, case, func, select

from services.support.mail.reading.parse_email import ParsedEmail
from services.support.tables import notifications, outgoing_emails, staff_email_tickets, tickets
from shared.database import insert_missing
from shared.database.long_lists import select_in

_sent, _named = outgoing_emails.c, staff_email_tickets.c
_TO_STAFF = _sent.purpose.in_(("alert", "at-risk", "missed"))


def record_named_tickets(connection: Connection, email: str, subject: str, named: Sequence[Row[Any]]) -> None:
    """Record that our `email` to staff mentions the tickets `named`. The caller must take the lock "contacts"
    before it reads those tickets. Otherwise a requester could be erased in between."""
    its_own = {"email": email, "subject_digest": _digest(subject.split())}
    rows = [its_own | {"ticket": row.ticket, "severity": row.severity} for row in named]
    insert_missing(connection, staff_email_tickets, rows)


def select_staff_emails(message_ids: Collection[str]) -> Select[Any]:
    """A query for our emails to staff that have one of these Message-IDs. Each row holds the Message-ID and
    the ticket, which is NULL if the email is about several tickets or none."""
    only_ticket = select(case((func.count() == 1, func.min(_named.ticket)))).where(_named.email == _sent.id)
    return (
        select(_sent.message_id, func.coalesce(notifications.c.ticket, only_ticket.scalar_subquery()))
        .outerjoin_from(outgoing_emails, notifications)
        .where(_sent.message_id.in_(message_ids), _TO_STAFF)
    )


def find_repeated_subject(connection: Connection, subject: str) -> str | None:
    """Recognise a reply, forward or absence notice without a References header by its `subject`, such as "Re:
    " plus our subject. Returns the Message-ID of our email to staff whose subject it ends with, or None."""
    words = subject.split()
    endings = [_digest(words[start:]) for start in range(len(words))]
    query = select(_sent.message_id).join(staff_email_tickets, _named.email == _sent.id)
    message_id: str | None = connection.scalar(query.where(_named.subject_digest.in_(endings)).limit(1))
    return message_id


def find_answered_staff_email(connection: Connection, parsed: ParsedEmail) -> str | None:
    """The Message-ID of an email to staff that `parsed` answers or forwards."""
    referenced: str | None = connection.scalar(select_staff_emails(parsed.references).limit(1))
    return referenced or find_repeated_subject(connection, parsed.subject)


def list_staff_emails(connection: Connection, threads: Iterable[str]) -> list[Row[Any]]:
    """The emails to staff that mention a ticket in `threads`, or a ticket that was moved or merged into
    those. Each row has an email's `id`, `message_id` and `state`."""
    found, latest = set[str](), set(threads)
    while latest:
        found |= latest
        moved = select_in(connection, select(tickets.c.ticket), tickets.c.moved_to, latest)
        latest = {row.ticket for row in moved} - found
    query = select(_sent.id, _sent.message_id, _sent.state).join(
        staff_email_tickets, _named.email == _sent.id
    )
    return select_in(connection, query.distinct(), _named.ticket, found)


def _digest(words: Sequence[str]) -> str:
    return sha256(" ".join(words).encode()).hexdigest()
