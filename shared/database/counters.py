"""Numbers without gaps, such as those of invoices and tickets."""

from __future__ import annotations

from sqlalchemy import (
    Connection,
    text,
)

DRAWN_NUMBERS = "garant_drawn"
"""The key in `Connection.info` under which a `WriteGuard` collects a transaction's last numbers."""


def next_number(connection: Connection, counter: str) -> int:
    """Returns the next number of `counter`, beginning with 1. Numbers have no gaps and follow the order of
    commits, since other transactions wait for this one, and a rollback gives the number back."""
    return next_numbers(connection, counter, 1)[0]


def next_numbers(connection: Connection, counter: str, count: int) -> range:
    statement = text(
        "INSERT INTO counters (name, last) VALUES (:name, :count)"
        " ON CONFLICT (name) DO UPDATE SET last = counters.last + excluded.last RETURNING last"
    )
    last = int(connection.execute(statement, {"name": counter, "count": count}).scalar_one())
    connection.info.get(DRAWN_NUMBERS, {})[counter] = last
    return range(last - count + 1, last + 1)
