"""Staff's choices about a ticket's participants. Only a digest of each address is stored."""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant.client.author import current_author
from services.support.tables import messages, participant_choices
from shared.database import upsert

_EMAIL_NUMBERS = ("left_after", "included_until")


def address_digest(address: str) -> str:
    return sha256(address.lower().encode()).hexdigest()


def read_choices(connection: Connection, ticket: str) -> dict[str, Row[Any]]:
    """Staff's choices about the ticket's participants, by the digest of each participant's address."""
    rows = connection.execute(select(participant_choices).where(participant_choices.c.ticket == ticket))
    return {row.digest: row for row in rows}


def store_choice(connection: Connection, ticket: str, address: str, *, gets_replies: bool) -> None:
    """Record whether the address gets the ticket's replies. No later email brings back somebody who was
    excluded. Somebody who was included gets no reply to a later email that leaves them out."""
    values = {"gets_replies": gets_replies, "included_until": _find_newest_email(connection, ticket)}
    _store(connection, ticket, [address_digest(address)], **values)


def include_people(connection: Connection, ticket: str, addresses: Iterable[str]) -> None:
    """Let participants get the replies to the emails that the ticket has now, even if they did not get
    these emails."""
    newest = _find_newest_email(connection, ticket)
    _store(connection, ticket, map(address_digest, addresses), included_until=newest)


def end_inclusion(connection: Connection, ticket: str, address: str) -> None:
    """Let a participant get only the replies to emails that they wrote or got."""
    _store(connection, ticket, [address_digest(address)], included_until=0)


def remove_people(connection: Connection, ticket: str, addresses: Iterable[str]) -> None:
    """Take people out of the ticket: only a later email can bring them back."""
    values = {"gets_replies": None, "left_after": _find_newest_email(connection) or 1}
    _store(connection, ticket, map(address_digest, addresses), **values)


def copy_choices(connection: Connection, old: str, new: str) -> None:
    """Copy staff's choices from the ticket `old` to the ticket `new`, which takes over its emails. If the two
    tickets disagree about a person, that person gets no replies."""
    known = read_choices(connection, new)
    for digest, row in read_choices(connection, old).items():
        other = known.get(digest, row)
        chosen = [one.gets_replies for one in (row, other) if one.gets_replies is not None]
        gets_replies = all(chosen) if chosen else None
        numbers = {name: max(getattr(row, name), getattr(other, name)) for name in _EMAIL_NUMBERS}
        _store(connection, new, [digest], gets_replies=gets_replies, **numbers)


def _find_newest_email(connection: Connection, ticket: str | None = None) -> int:
    """The number of the newest email, or 0. Those of a `ticket` do not include what waits in quarantine."""
    newest = select(func.max(messages.c.message))
    return connection.scalar(newest.where(messages.c.ticket == ticket) if ticket else newest) or 0


def _store(connection: Connection, ticket: str, digests: Iterable[str], **values: object) -> None:
    known = read_choices(connection, ticket)
    for digest in digests:
        row = (
            known[digest]._asdict()
            if digest in known
            else {"ticket": ticket, "digest": digest, "left_after": 0}
        )
        upsert(connection, participant_choices, row | values | {"author": current_author()})
