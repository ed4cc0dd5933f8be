"""Links to the page that explains a credit to the customer. Anybody who has a link can open the page, until
staff revoke the link.

The console builds the URLs. This module stores which credit each link shows, and who created the link.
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
    """Returns the credit's active link, or None if it has no active link."""
    return _read(connection, credit_links.c.credit == credit)


def read_link(connection: Connection, number: int) -> Row[Any]:
    """Returns the link with this number. Raises NotFound if the link does not exist or was revoked."""
    link = _read(connection, credit_links.c.number == number)
    if link is None:
        raise NotFound(f"link {number} does not exist or was disabled")
    return link


def _read(connection: Connection, criterion: ColumnElement[bool]) -> Row[Any] | None:
    """Returns the active link that meets `criterion`, or None. The row's `author` is the staff id of the
    link's creator."""
    query = select(credit_links).where(criterion, credit_links.c.ended_at.is_(None))
    return connection.execute(query).one_or_none()


def create_link(engine: Engine, credit: str, clock: Clock) -> Row[Any]:
    """Creates a link to a credit's explanation, or returns the credit's active link if it has one. Raises
    NotFound for an unknown credit."""
    with write_transaction(engine) as connection:
        lock_name(connection, credit_subscription(credit))
        read_credit(connection, credit)
        if find_link(connection, credit) is None:
            connection.execute(insert(credit_links).values(credit=credit, created_at=clock()))
        link = find_link(connection, credit)
        assert link is not None  # noqa: S101 - it was there, or has just been made
        return link


def end_link(engine: Engine, credit: str, clock: Clock) -> None:
    """Revokes a credit's link permanently. Does nothing if the credit has no active link."""
    c = credit_links.c
    with write_transaction(engine) as connection:
        connection.execute(
            update(credit_links)
            .where(c.credit == credit, c.ended_at.is_(None))
            .values(ended_at=clock(), ended_by=current_author())
        )
