"""Lets a stopped service resynchronise its database with Kafka, after one of them was restored. What that
means is in the services' `restore_database.py`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Literal

from sqlalchemy import Engine

from services.billing import restore_database as billing
from services.billing.settings import BillingSettings
from services.billing.tables import BILLING_DATABASE
from services.support import restore_database as support
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE
from shared.database import (
    PUBLISHING,
    DatabaseConfig,
    allow_long_transaction,
    is_pooled,
    lock_database_file,
    migrate,
    open_engine,
    translate_database_errors,
    try_lock,
    wall_clock,
)
from shared.outbox_restore import NotAligned as NotAligned
from shared.settings import HomeSettings, KafkaSettings

Service = Literal["billing", "support"]


def align_database(kafka: KafkaSettings, service: Service, last_invoice: str | None = None) -> str:
    """Resynchronises the database of a stopped service with Kafka; returns what was done, in lines.

    Billing's next invoice gets the number after `last_invoice`, if that is higher than its own last one.
    Raises NotAligned if the service still runs or if database and Kafka do not belong together,
    InvalidRequest for a `last_invoice` that is none, DatabaseUnusable, RecordsMissing and PermissionMissing.
    """
    home = HomeSettings().home
    if service == "billing":
        settings = BillingSettings()
        url = settings.engine_url(home)
        with _open_database(url, BILLING_DATABASE) as engine:
            return "\n".join(billing.restore_database(kafka, engine, settings, last_invoice, wall_clock))
    url = SupportSettings().engine_url(home)
    with _open_database(url, SUPPORT_DATABASE) as engine:
        return "\n".join(support.restore_database(kafka, engine, wall_clock))


@contextmanager
def _open_database(url: str, database: DatabaseConfig) -> Iterator[Engine]:
    engine = open_engine(url, database)
    try:
        migrate(engine, database)
        with (
            translate_database_errors(database),
            lock_database_file(engine, database),
            engine.connect() as connection,
        ):
            if not try_lock(connection, PUBLISHING):
                raise NotAligned(
                    f"The {database.name} service still uses this database: stop all its instances."
                )
            if is_pooled(connection):
                allow_long_transaction(connection)  # there the lock ends with the transaction
            else:
                connection.commit()
            yield engine
    finally:
        engine.dispose()
