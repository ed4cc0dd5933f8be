"""The quarantine of credits that contradict the ledger. They are neither booked nor dropped, but wait for a
decision."""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import sha256
from typing import Any

from sqlalchemy import Connection, Row, func, select, update

from garant.errors import NotFound
from garant.events import Credit
from garant.time import Instant
from services.billing.tables import quarantine, values_of
from shared.database import Clock, insert_missing


def quarantine_credit(
    connection: Connection, credit: Credit, record: str, reason: str, origin: str, now: Instant
) -> None:
    """Puts a credit in quarantine, with the `reason` why it is not booked. If the same record is in
    quarantine already, only its `times_seen` is increased."""
    digest = sha256(record.encode()).hexdigest()
    row = values_of(credit, quarantine) | {
        "digest": digest,
        "reason": reason,
        "record": record,
        "origin": origin,
        "first_seen_at": now,
        "times_seen": 1,
    }
    if not insert_missing(connection, quarantine, [row], unique=["digest"]):
        seen_again = update(quarantine).where(quarantine.c.digest == digest)
        connection.execute(seen_again.values(times_seen=quarantine.c.times_seen + 1))


def list_quarantined(connection: Connection, after: int = 0, limit: int | None = None) -> Sequence[Row[Any]]:
    """Returns up to `limit` quarantined credits that wait for a decision, starting after the quarantine id
    `after`."""
    c = quarantine.c
    waiting = select(quarantine).where(c.resolved_at.is_(None), c.id > after)
    return connection.execute(waiting.order_by(c.id).limit(limit)).all()


def count_quarantined(connection: Connection) -> tuple[int, Instant | None]:
    """Returns how many quarantined credits wait for a decision, and when the oldest of them arrived (None if
    no credit waits)."""
    c = quarantine.c
    waiting = select(func.count(), func.min(c.first_seen_at)).where(c.resolved_at.is_(None))
    number, oldest = connection.execute(waiting).one()
    return number, oldest


def resolve_quarantined(connection: Connection, id: int, resolution: str, clock: Clock) -> None:
    """Stores the staff's `resolution` of a quarantined credit, which ends its wait. Raises NotFound if no
    undecided credit has this quarantine id."""
    resolved = connection.execute(
        update(quarantine)
        .where(quarantine.c.id == id, quarantine.c.resolved_at.is_(None))
        .values(resolved_at=clock(), resolution=resolution)
    )
    if not resolved.rowcount:
        raise NotFound(f"no undecided credit {id} in quarantine; see `garant credit quarantine`")
