"""Remembers when the database was restored, because a restore can change what was booked on past days."""

from __future__ import annotations

from sqlalchemy import Connection, func, select

from garant.time import Instant
from services.billing.tables import credit_events, ledger_entries, restores, subscription_events
from shared.database import insert_missing


def note_restore(connection: Connection, now: Instant, dumped_at: int | None = None) -> None:
    """Records that the database was restored, or aligned with a restored Kafka, at `now` (ms).

    Call this before booking the lost data: if `dumped_at` is None, the time of the dump is estimated from the
    newest ledger entry or event.
    """
    times = ledger_entries.c.booked_at, credit_events.c.recorded_at, subscription_events.c.recorded_at
    until = dumped_at or max(connection.scalar(select(func.max(at)).where(at <= now)) or 0 for at in times)
    insert_missing(connection, restores, [{"restored_at": now, "intact_until": until}])


def note_backdated(connection: Connection, at: int) -> None:
    """Moves the last restore's `intact_until` back to `at` (ms) if needed, as a credit is rebooked at `at`.
    `at` can be earlier than the dump, if billing was lagging behind Kafka when the dump was taken."""
    c = restores.c
    is_last = c.restored_at == connection.scalar(select(func.max(c.restored_at)))
    connection.execute(restores.update().where(is_last, c.intact_until > at).values(intact_until=at))


def list_restores(connection: Connection, since: int = 0) -> list[tuple[Instant, Instant]]:
    """Returns (restored at, intact until) in ms for each restore from `since` on. Bookings between the two
    times were rebuilt. One restore can have several entries. A restore is missing from the list if a dump
    from before it was restored later."""
    found = connection.execute(select(restores).where(restores.c.restored_at >= since))
    return [(restore.restored_at, restore.intact_until) for restore in found]
