"""The routes for the last backup, and for the review after a restore."""

from __future__ import annotations

from typing import Annotated, get_args

from fastapi import APIRouter, Body, Response
from sqlalchemy import Engine, delete

from garant.client.support.backups import BackupState, Encryption
from garant.errors import Conflict, InvalidRequest
from garant.home import home_folder
from services.support.installation.backups.review import (
    BACKED_UP_AT,
    LASTING_FAILURE_AT,
    add_to_review,
    end_review,
    read_review,
)
from services.support.tables import backup_failures, counters
from shared.database import Clock, read_transaction, upsert, upsert_all, write_transaction
from shared.database.outbox_restore import read_counter
from shared.requests.support.backups import RestoreReport, TypedPassphrase
from shared.security import backup_passphrase
from shared.web.api import Text

_EVERY_HOURS = "backup_every_hours"
_PLACE, _ENCRYPTION = "backup_place", "backup_encryption"
_PLACES: tuple[bool | None, ...] = (None, False, True)
_ENCRYPTIONS: tuple[Encryption | None, ...] = (None, *get_args(Encryption))
"""The values that the counters `_PLACE` and `_ENCRYPTION` stand for, by their position."""


def backup_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["work list"])

    @routes.get("/backups")
    def show_backups() -> BackupState:
        """The last backup, and what to review after a restore."""
        with read_transaction(engine) as connection:
            return BackupState(
                backed_up_at=read_counter(connection, counters, BACKED_UP_AT) or None,
                every_hours=read_counter(connection, counters, _EVERY_HOURS) or None,
                is_elsewhere=_PLACES[read_counter(connection, counters, _PLACE)],
                encryption=_ENCRYPTIONS[read_counter(connection, counters, _ENCRYPTION)],
                awaits_passphrase=backup_passphrase.is_confirmation_awaited(home_folder()),
                review=read_review(connection),
            )

    @routes.post("/backups", status_code=204, response_class=Response)
    def report_backup(
        every_hours: Annotated[int | None, Body(ge=1, le=24)] = None,
        is_elsewhere: Annotated[bool | None, Body()] = None,
        encryption: Annotated[Encryption | None, Body()] = None,
    ) -> None:
        """Record that a backup has just succeeded. Staff are alerted once the last one is 36 hours old."""
        values = {BACKED_UP_AT: clock(), _EVERY_HOURS: every_hours}
        values |= {_PLACE: _PLACES.index(is_elsewhere), _ENCRYPTION: _ENCRYPTIONS.index(encryption)}
        with write_transaction(engine) as connection:
            upsert_all(
                connection, counters, [{"name": name, "last": one} for name, one in values.items() if one]
            )
            connection.execute(delete(backup_failures))

    @routes.post("/backups/failure", status_code=204, response_class=Response)
    def report_failure(reason: Annotated[Text, Body()], is_lasting: Annotated[bool, Body()] = False) -> None:
        """Record that a backup has just failed, and why. Staff are alerted unless one succeeded recently.
        `is_lasting` alerts them at once, because the next backup will fail too."""
        with write_transaction(engine) as connection:
            connection.execute(delete(backup_failures))
            upsert(connection, backup_failures, {"at": (now := clock()), "reason": reason})
            if is_lasting:
                upsert(connection, counters, {"name": LASTING_FAILURE_AT, "last": now})

    @routes.post("/backups/passphrase", status_code=204, response_class=Response)
    def confirm_passphrase(body: TypedPassphrase) -> None:
        """Type the backups' passphrase again, so that it encrypts whole dumps from the next backup on."""
        if not backup_passphrase.is_confirmation_awaited(home := home_folder()):
            raise Conflict("no backup waits for its passphrase")
        if not backup_passphrase.is_awaited_passphrase(home, body.passphrase):
            raise InvalidRequest("this is not the passphrase of the backups")
        backup_passphrase.confirm(home)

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
