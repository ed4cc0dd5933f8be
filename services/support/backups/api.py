"""The routes for the last backup, and for the review after a restore."""

from __future__ import annotations

from fastapi import APIRouter, Response
from sqlalchemy import Engine

from services.support.tables import counters
from shared.contracts.support.backups import BackupState
from shared.database import Clock, read_transaction, upsert, write_transaction
from shared.database.outbox_restore import read_counter

BACKED_UP = "backed_up_at"


def backup_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["work list"])

    @routes.get("/backups")
    def show_backups() -> BackupState:
        """The last backup."""
        with read_transaction(engine) as connection:
            return BackupState.model_validate(
                {BACKED_UP: read_counter(connection, counters, BACKED_UP) or None}
            )

    @routes.post("/backups", status_code=204, response_class=Response)
    def report_backup() -> None:
        """Record that a backup has just succeeded. Today warns once the last one is 36 hours old."""
        with write_transaction(engine) as connection:
            upsert(connection, counters, {"name": BACKED_UP, "last": clock()})

    return routes
