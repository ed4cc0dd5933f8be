"""Remembers when the database was restored, because a restore can change what was booked on past days."""

from __future__ import annotations

from sqlalchemy import Connection, select

from garant.time import Instant
from services.billing.tables import restores
from shared.database import insert_missing


def note_restore(connection: Connection, now: Instant) -> None:
    """Records that the database was restored, or aligned with a restored Kafka, at `now` (ms)."""
    insert_missing(connection, restores, [{"restored_at": now}])


def list_restores(connection: Connection, since: int = 0) -> list[Instant]:
    """Returns the times (ms) of the restores from `since` on, oldest first. One restore can be noted more
    than once, and an older dump does not have the restores that came after it."""
    at = restores.c.restored_at
    return list(connection.scalars(select(at).where(at >= since).order_by(at)))
