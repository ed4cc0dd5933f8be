"""The routes for the last backup, and for the review after a restore."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Body, Response
from sqlalchemy import Engine, delete

from garant.client.support.backups import BackupState
from services.support.installation.backups.review import BACKED_UP_AT, add_to_review, end_review, read_review
from services.support.tables import backup_failures, counters
from shared.database import Clock, read_transaction, upsert, write_transaction
from shared.database.outbox_restore import read_counter
from shared.requests.support.backups import RestoreReport
from shared.web.api import Text

_EVERY_HOURS = "backup_every_hours"


def backup_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["work list"])

    @routes.get("/backups")
    def show_backups() -> BackupState:
        """The last backup, and what to review after a restore."""
        with read_transaction(engine) as connection:
            at = read_counter(connection, counters, BACKED_UP_AT)
            hours = read_counter(connection, counters, _EVERY_HOURS) or None
            return BackupState(backed_up_at=at or None, every_hours=hours, review=read_review(connection))

    @routes.post("/backups", status_code=204, response_class=Response)
    def report_backup(every_hours: Annotated[int | None, Body(embed=True, ge=1, le=24)] = None) -> None:
        """Record that a backup has just succeeded. Staff are alerted once the last one is 36 hours old."""
        with write_transaction(engine) as connection:
            upsert(connection, counters, {"name": BACKED_UP_AT, "last": clock()})
            if every_hours:
                upsert(connection, counters, {"name": _EVERY_HOURS, "last": every_hours})
            connection.execute(delete(backup_failures))

    @routes.post("/backups/failure", status_code=204, response_class=Response)
    def report_failure(reason: Annotated[Text, Body(embed=True)]) -> None:
        """Record that a backup has just failed, and why. Staff are alerted unless one succeeded recently."""
        with write_transaction(engine) as connection:
            connection.execute(delete(backup_failures))
            upsert(connection, backup_failures, {"at": clock(), "reason": reason})

    @routes.post("/backups/review", status_code=204, response_class=Response)
    def report_restore(body: RestoreReport) -> None:
        """Open the review, because a service has noticed that its database was restored."""
        with write_transaction(engine) as connection:
            add_to_review(connection, body)

    @routes.delete("/backups/review", status_code=204, response_class=Response)
    def confirm_review(discard_news: bool = False) -> None:
        """Confirm that the changes since the backup have been redone. Sign-in links resume, and the held bulk
        emails go out. `discard_news` drops the held emails about incidents and maintenance."""
        with write_transaction(engine) as connection:
            end_review(connection, discard_news=discard_news)

    return routes
