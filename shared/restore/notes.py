"""Remembers that a database was restored, until the support service has asked staff to review the restore."""

from __future__ import annotations

from sqlalchemy import Connection, Engine, MetaData, delete, func, select

from shared.activity.store import activity_row
from shared.database import insert_missing, write_transaction
from shared.database.outbox_restore import read_counter
from shared.database.schema import COUNTERS, IS_NEW
from shared.requests.support.backups import RestoreReport

_NOTICED_AT, _INTACT_UNTIL = "restore.noticed_at", "restore.intact_until"


def note_restored(connection: Connection, tables: MetaData, service: str, now: int) -> RestoreReport:
    """Records in the tables `counters` and `activity` that a restore was detected at `now` (ms). Returns the
    report for the support service. If a restore is already recorded, returns its report unchanged.
    A new database is thereby taken into use."""
    connection.execute(COUNTERS.delete().where(IS_NEW))
    if noted := read_unreported(connection, tables, service):
        return noted
    counters, activity = tables.tables["counters"], tables.tables["activity"]
    since = connection.scalar(select(func.max(activity.c.at))) or 0
    insert_missing(
        connection, counters, [{"name": _NOTICED_AT, "last": now}, {"name": _INTACT_UNTIL, "last": since}]
    )
    row = activity_row(f"restore {service} {now}", 0, now, "restore.noticed", {"restore": service})
    insert_missing(connection, activity, [row])
    return RestoreReport.model_validate({"database": service, "restored_at": now, "since": since})


def read_unreported(connection: Connection, tables: MetaData, service: str) -> RestoreReport | None:
    """Returns the recorded restore that has not been reported to support yet, if any."""
    at, since = (
        read_counter(connection, tables.tables["counters"], one) for one in (_NOTICED_AT, _INTACT_UNTIL)
    )
    return (
        RestoreReport.model_validate({"database": service, "restored_at": at, "since": since}) if at else None
    )


def forget_restore(engine: Engine, tables: MetaData) -> None:
    """Deletes the note of the restore. Call this after support has received the report."""
    counters = tables.tables["counters"]
    with write_transaction(engine) as connection:
        connection.execute(delete(counters).where(counters.c.name.in_((_NOTICED_AT, _INTACT_UNTIL))))
