"""Conflicting credits contradict the ledger. They are neither booked nor dropped, but wait for a decision.
Their table, routes, command and metrics have the older word "quarantine" in their names."""

from collections.abc import Sequence
from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, func, select, update

from garant.errors import NotFound
from garant.events import Credit
from garant.time import Instant
from services.billing.tables import conflicting_credits, values_of
from shared.database import Clock, insert_missing


def store_conflicting(
    connection: Connection, credit: Credit, record: str, reason: str, origin: str, now: Instant
) -> None:
    """Stores a conflicting credit, with the `reason` why it is not booked. If the same record is stored
    already, only its `times_seen` is increased."""
    digest = sha256(record.encode()).hexdigest()
    row = values_of(credit, conflicting_credits) | {
        "digest": digest,
        "reason": reason,
        "record": record,
        "origin": origin,
        "first_seen_at": now,
        "times_seen": 1,
    }
    if not insert_missing(connection, conflicting_credits, [row], unique=["digest"]):
        seen_again = update(conflicting_credits).where(conflicting_credits.c.digest == digest)
        connection.execute(seen_again.values(times_seen=conflicting_credits.c.times_seen + 1))


def list_conflicting(connection: Connection, after: int = 0, limit: int | None = None) -> Sequence[Row[Any]]:
    """Returns up to `limit` conflicting credits that wait for a decision, starting after the id `after`."""
    c = conflicting_credits.c
    waiting = select(conflicting_credits).where(c.resolved_at.is_(None), c.id > after)
    return connection.execute(waiting.order_by(c.id).limit(limit)).all()


def count_conflicting(connection: Connection) -> tuple[int, Instant | None]:
    """Returns how many conflicting credits wait for a decision, and when the oldest of them arrived (None if
    no credit waits)."""
    c = conflicting_credits.c
    waiting = select(func.count(), func.min(c.first_seen_at)).where(c.resolved_at.is_(None))
    number, oldest = connection.execute(waiting).one()
    return number, oldest


def resolve_conflicting(connection: Connection, id: int, resolution: str, clock: Clock) -> None:
    """Stores the staff's `resolution` of a conflicting credit, which ends its wait. Raises NotFound if no
    undecided credit has this id."""
    resolved = connection.execute(
        update(conflicting_credits)
        .where(conflicting_credits.c.id == id, conflicting_credits.c.resolved_at.is_(None))
        .values(resolved_at=clock(), resolution=resolution)
    )
    if not resolved.rowcount:
        raise NotFound(f"no conflicting credit {id} waits for a decision; see `garant credit quarantine`")
