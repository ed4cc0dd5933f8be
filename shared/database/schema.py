"""Migrates a database, and checks which schema it has."""

from __future__ import annotations

import threading
import time
from itertools import count

import structlog
from alembic import command
from alembic.config import Config
from alembic.runtime.migration import MigrationContext
from alembic.script import ScriptDirectory
from sqlalchemy import (
    Connection,
    Engine,
    column,
    func,
    inspect,
    select,
    table,
)
from sqlalchemy.exc import DBAPIError, OperationalError

from shared.database.config import DatabaseConfig, DatabaseUnusable, redacted_url
from shared.database.errors import (
    database_message,
    database_unusable,
    pooler_advice,
)
from shared.database.locks import (
    LOCK_NAMESPACE,
    MIGRATING,
)
from shared.runtime.unconverted import describe_unconverted_database

log = structlog.get_logger()

_alembic_in_use = threading.Lock()
_RETRY_S = 0.5
_LOCK_CONFLICTS = ("55P03", "40P01")
"""PostgreSQL's lock_not_available and deadlock_detected."""
COUNTERS, _NEW = table("counters", column("name"), column("last")), "database.new"
IS_NEW = COUNTERS.c.name == _NEW
"""Selects the row of a service's table `counters` that marks its database as new."""


def migrate(engine: Engine, config: DatabaseConfig, wait_s: float = 0, *, marks_new: bool = False) -> None:
    """Migrates the schema to this version. Instances that start together wait for one another. With
    `marks_new`, a database that had no schema is marked as new: see `shared.restore.new_database`.

    Raises DatabaseUnusable if the database is unreachable for `wait_s`, or a newer version has migrated it.
    """
    _wait(engine, config, wait_s)
    for attempt in count():
        try:
            with engine.begin() as connection:
                if connection.dialect.name == "postgresql":
                    connection.execute(select(func.pg_advisory_xact_lock(LOCK_NAMESPACE, MIGRATING)))
                    # Older instances keep running, and lock tables in a different order. So an attempt times
                    # out before PostgreSQL would abort one of them for a deadlock. Every tenth attempt waits
                    # long enough for PostgreSQL to cancel an autovacuum.
                    wait = "2s" if attempt % 10 == 9 else "250ms"
                    connection.execute(select(func.set_config("lock_timeout", wait, True)))
                refuse_newer(connection, config)
                is_new = not MigrationContext.configure(connection).get_current_heads()
                apply_migrations(connection, config)
                if is_new and marks_new:
                    connection.execute(COUNTERS.insert().values(name=_NEW, last=1))
            return
        except DBAPIError as error:
            if getattr(error.orig, "sqlstate", None) not in _LOCK_CONFLICTS:
                raise database_unusable(engine.url, config, error) from error
        log.info(f"{config.name}.migration.waiting", reason="another connection uses a table")
        time.sleep(_RETRY_S)


def apply_migrations(connection: Connection, config: DatabaseConfig, revision: str = "head") -> None:
    """Migrates up to `revision` in the caller's transaction, without the lock and the checks of `migrate`."""
    alembic = Config(attributes={"connection": connection})
    alembic.set_main_option("script_location", str(config.migrations).replace("%", "%%"))
    with _alembic_in_use:  # Alembic keeps the connection in a global, and services may share a process
        command.upgrade(alembic, revision)


def _wait(engine: Engine, config: DatabaseConfig, wait_s: float) -> None:
    """Waits up to `wait_s` for the database to accept connections. On a timeout, the next use will raise."""
    deadline, logged = time.monotonic() + wait_s, False
    while time.monotonic() < deadline:
        try:
            engine.connect().close()
            return
        except OperationalError as error:
            if pooler_advice(error):
                return
            if not logged:
                logged = True
                log.warning(f"{config.name}.database.waiting", error=database_message(error), up_to_s=wait_s)
        except DBAPIError:
            return
        time.sleep(_RETRY_S)


def refuse_unconverted(connection: Connection, config: DatabaseConfig) -> None:
    """Raises DatabaseUnusable if `garant platform upgrade` has to convert the database first."""
    schema = MigrationContext.configure(connection).get_current_heads()
    if problem := describe_unconverted_database(config.name, schema, inspect(connection).get_table_names()):
        raise DatabaseUnusable(f"The {config.name} database {problem}")


def refuse_newer(connection: Connection, config: DatabaseConfig) -> None:
    """Raises DatabaseUnusable if a newer version has migrated the schema, or it needs converting first."""
    refuse_unconverted(connection, config)
    present = set(MigrationContext.configure(connection).get_current_heads())
    known = {one.revision for one in ScriptDirectory(str(config.migrations)).walk_revisions()}
    if unknown := present - known:
        where = redacted_url(connection.engine.url)
        raise DatabaseUnusable(
            f"The {config.name} database {where} has schema {', '.join(sorted(unknown))}, which this "
            "version does not know: a newer one has used it. Nothing was changed. Start that version again, "
            f"or set {config.setting} to a backup from before the upgrade."
        )


def wanted_schema(config: DatabaseConfig) -> set[str]:
    """The Alembic revisions (heads) that this version of the service needs."""
    return set(ScriptDirectory(str(config.migrations)).get_heads())
