"""Staff's choices about a ticket's participants. Only a digest of each address is stored."""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant.client.author import current_author
from services.support.tables import messages, participant_choices
from shared.database import upsert


def address_digest(address: str) -> str:
    return sha256(address.lower().encode()).hexdigest()


def read_choices(connection: Connection, ticket: str) -> dict[str, Row[Any]]:
    """Staff's choices about the ticket's participants, by the digest of each participant's address."""
    rows = connection.execute(select(participant_choices).where(participant_choices.c.ticket == ticket))
    return {row.digest: row for row in rows}


def store_choice(connection: Connection, ticket: str, address: str, *, gets_replies: bool) -> None:
    """Record whether the address gets the ticket's replies. Later emails do not override this choice."""
    digest = address_digest(address)
    before = read_choices(connection, ticket).get(digest)
    _store(connection, ticket, digest, gets_replies, before.left_after if before else 0)


def remove_people(connection: Connection, ticket: str, addresses: Iterable[str]) -> None:
    """Take people out of the ticket: only a later email can bring them back."""
    newest = connection.execute(select(func.max(messages.c.message))).scalar() or 1
    for address in addresses:
        _store(connection, ticket, address_digest(address), None, newest)


def copy_choices(connection: Connection, old: str, new: str) -> None:
    """Copy staff's choices from the ticket `old` to the ticket `new`, which takes over its emails. If the two
    tickets disagree about a person, that person gets no replies."""
    known = read_choices(connection, new)
    for digest, row in read_choices(connection, old).items():
        other = known.get(digest, row)
        gets_replies = False if False in (row.gets_replies, other.gets_replies) else other.gets_replies
        _store(connection, new, digest, gets_replies, max(row.left_after, other.left_after))


def _store(
    connection: Connection, ticket: str, digest: str, gets_replies: bool | None, left_after: int
) -> None:
    choice = {"gets_replies": gets_replies, "left_after": left_after, "author": current_author()}
    upsert(connection, participant_choices, {"ticket": ticket, "digest": digest, **choice})
