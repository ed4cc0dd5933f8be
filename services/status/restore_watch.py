"""Keeps people unsubscribed after a restore of the status service's database, and records the restore."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from sqlalchemy import Engine

from services.status import metrics
from services.status.page.subscribers.subscriptions import forget_former_subscribers
from services.status.registry.activity import note_lost_activity
from services.status.settings import DATABASE, StatusSettings
from services.status.tables import FORMER_SUBSCRIBERS, activity
from shared.database import Clock, wall_clock, write_transaction
from shared.database.outbox_restore import open_stopped_database
from shared.restore.watch import WatchedDatabase, report_to
from shared.web.peer_client import PeerClient


def describe_database(engine: Engine, support: PeerClient, clock: Clock) -> WatchedDatabase:
    """The status service's database, for its `RestoreWatch`."""

    def leave_again(left: Mapping[str, int]) -> None:
        with write_transaction(engine) as connection:
            forget_former_subscribers(connection, left, clock())

    return WatchedDatabase(
        "status",
        FORMER_SUBSCRIBERS,
        [activity.c.at],
        leave_again,
        report_to(support),
        metrics.LEAVERS_UNPROTECTED,
        lambda connection, _: note_lost_activity(connection, clock()),
    )


def align_stopped(home: Path) -> list[str]:
    """Marks the configured database as restored, for `garant archive align`. Returns report lines."""
    database = open_stopped_database(StatusSettings().engine_url(home), DATABASE)
    with database as engine, write_transaction(engine) as connection:
        note_lost_activity(connection, wall_clock())
    return [
        "The status service copies its activity and public keys from Kafka when it starts.",
        "Incidents and subscribers that its database lacks are lost. The review on Today says what to check.",
    ]
