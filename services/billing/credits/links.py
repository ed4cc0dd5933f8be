"""Links that show customers why they got a credit. Whoever has one sees the page, until it is switched off.

The console makes the addresses; here is which credit a link shows, and who gave it out.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import ColumnElement, Connection, Engine, Row, insert, select, update

from garant.client.author import current_author
from garant.errors import NotFound
from services.billing.credits.search import credit_subscription, read_credit
from services.billing.tables import credit_links
from shared.database import Clock, lock_name, write_transaction


def find_link(connection: Connection, credit: str) -> Row[Any] | None:
    """The link to a credit that is switched on, if any."""
    return _read(connection, credit_links.c.credit == credit)


def read_link(connection: Connection, number: int) -> Row[Any]:
    """The link with this number. Raises NotFound where it was switched off."""
    link = _read(connection, credit_links.c.number == number)
    if link is None:
        raise NotFound(f"link {number} does not exist or was disabled")
    return link


def _read(connection: Connection, condition: ColumnElement[bool]) -> Row[Any] | None:
    """The link that meets the condition, if it is switched on; `author` is who made it (a staff id)."""
    query = select(credit_links).where(condition, credit_links.c.ended_at.is_(None))
    return connection.execute(query).one_or_none()


def create_link(engine: Engine, credit: str, clock: Clock) -> Row[Any]:
    """Makes a link to a credit, or returns the one that it has. Raises NotFound for an unknown credit."""
    with write_transaction(engine) as connection:
        lock_name(connection, credit_subscription(credit))
        read_credit(connection, credit)
        if find_link(connection, credit) is None:
            connection.execute(insert(credit_links).values(credit=credit, created_at=clock()))
        link = find_link(connection, credit)
        assert link is not None  # noqa: S101 - it was there, or has just been made
        return link


def end_link(engine: Engine, credit: str, clock: Clock) -> None:
    """Switches the link to a credit off, for good. Without one it changes nothing."""
    c = credit_links.c
    with write_transaction(engine) as connection:
        connection.execute(
            update(credit_links)
            .where(c.credit == credit, c.ended_at.is_(None))
            .values(ended_at=clock(), ended_by=current_author())
        )
