"""Remembers when the database was restored, because a restore can change what was booked on past days."""

from __future__ import annotations

from sqlalchemy import Connection, func, select

from garant.time import Instant
from services.billing.tables import credit_events, ledger_entries, restores, subscription_events
from shared.database import insert_missing


def note_restore(connection: Connection, now: Instant, dumped_at: int | None = None) -> None:
    """Records that the database was restored, or aligned with a restored Kafka, at `now` (ms).

    Without `dumped_at`, the time of the dump is taken from the newest ledger entry or event. So call this
    before anything is booked again.
    """
    times = ledger_entries.c.booked_at, credit_events.c.recorded_at, subscription_events.c.recorded_at
    until = dumped_at or max(connection.scalar(select(func.max(at)).where(at <= now)) or 0 for at in times)
    insert_missing(connection, restores, [{"restored_at": now, "intact_until": until}])


def note_backdated(connection: Connection, at: int) -> None:
    """Records that the last restore books a credit dated `at` (ms), so the ledger is intact only until then.
    `at` can be earlier than the dump, if billing was lagging behind Kafka when the dump was taken."""
    c = restores.c
    is_last = c.restored_at == connection.scalar(select(func.max(c.restored_at)))
    connection.execute(restores.update().where(is_last, c.intact_until > at).values(intact_until=at))


def list_restores(connection: Connection, since: int = 0) -> list[tuple[Instant, Instant]]:
    """Returns two times (ms) for each restore from `since` on: when it took place, and up to when the data
    was unaffected. A restore can be listed more than once. Restoring a dump erases the record of the restores
    that came after that dump."""
    found = connection.execute(select(restores).where(restores.c.restored_at >= since))
    return [(restore.restored_at, restore.intact_until) for restore in found]
