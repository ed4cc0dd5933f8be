"""Converts each database once, however often the conversion is killed and repeated.

First, every new database gets a placeholder schema revision, on which no service starts. One transaction then
replaces the placeholder with the tables and their rows. It also stores the digests of the old databases, from
which a later run can tell that this database is done.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import URL, Column, Connection, Engine, MetaData, String, Table, inspect, select
from sqlalchemy.exc import DBAPIError

from cli.format1.converted_history import ConvertedHistory
from cli.format1.databases.billing import convert_billing
from cli.format1.databases.history import check_positions
from cli.format1.databases.new_database import FIRST_REVISION, NewDatabase
from cli.format1.databases.old_database import OldDatabase, open_old_databases, parse_old_url
from cli.format1.databases.status import convert_status
from cli.format1.databases.support import convert_support
from cli.format1.old_topics import NotConverted
from services.billing.tables import BILLING_DATABASE
from services.status.settings import DATABASE as STATUS_DATABASE
from services.support.tables import SUPPORT_DATABASE
from shared.database import (
    DatabaseConfig,
    allow_long_transaction,
    file_of,
    insert_missing,
    lock_name,
    open_engine,
    parsed_url,
    redacted_url,
)
from shared.runtime.failpoints import failpoint
from shared.runtime.unconverted import UNFINISHED


class Conversion(Struct, frozen=True):
    """How to fill one new database (`config`) from the databases of the old services in `sources`."""

    config: DatabaseConfig
    sources: tuple[str, ...]
    fill: Callable[[Mapping[str, OldDatabase], NewDatabase, ConvertedHistory], None]


CONVERSIONS = {
    "billing": Conversion(BILLING_DATABASE, ("billing",), convert_billing),
    "support": Conversion(SUPPORT_DATABASE, ("support", "notify"), convert_support),
    "status": Conversion(STATUS_DATABASE, ("status",), convert_status),
}

_revisions = Table("alembic_version", MetaData(), Column("version_num", String(32), primary_key=True))
_converted_from = Table(
    "converted_from",
    MetaData(),
    Column("service", String(20), primary_key=True),
    Column("digest", String(64), nullable=False),
)


def convert_databases(old: Mapping[str, str], new: Mapping[str, str], history: ConvertedHistory) -> None:
    """Fills the `new` databases from the `old` ones; both are URLs by service. A service that never ran is
    left out of `old`, and needs no new database. A database that is already converted is left alone.

    Raises NotConverted if an old database is in use, has another schema or does not belong to `history`, or
    if a new database holds other data.
    """
    _check_urls(old, new)
    with open_old_databases(old) as sources, ExitStack() as stack:
        for name in ("billing", "support", "notify"):
            check_positions(sources[name], history)
        targets = []
        for name, conversion in CONVERSIONS.items():
            if name in new:
                engine = open_engine(new[name], replace(conversion.config, setting=_setting(name)))
                stack.callback(engine.dispose)
                with _transaction(engine, name) as connection:
                    digests = {one: sources[one].digest() for one in conversion.sources}
                    if not _is_converted(connection, name, digests):
                        targets.append((name, engine, digests))
        for name, engine, digests in targets:
            with _transaction(engine, name) as connection:
                if not _is_converted(connection, name, digests):
                    _revisions.create(connection, checkfirst=True)
                    insert_missing(connection, _revisions, [{"version_num": UNFINISHED}])
        failpoint("upgrade.databases.reserved")
        for name, engine, digests in targets:
            with _transaction(engine, name) as connection:
                if not _is_converted(connection, name, digests):  # another process may have been faster
                    _fill(connection, CONVERSIONS[name], sources, history, digests)
            failpoint("upgrade.database.committed")


def _check_urls(old: Mapping[str, str], new: Mapping[str, str]) -> None:
    taken = {_identify(parse_old_url(name, url)): f"old {name}" for name, url in old.items()}
    for name, conversion in CONVERSIONS.items():
        advice = _ask_for_empty(name)
        if name in new:
            identity = _identify(parsed_url(new[name], replace(conversion.config, setting=_setting(name))))
            if identity in taken:
                raise NotConverted(f"The new {name} database is also the {taken[identity]} one. {advice}")
            taken[identity] = f"new {name}"
        elif old.keys() & conversion.sources:
            raise NotConverted(f"There is no new {name} database to convert to. {advice}")


def _setting(service: str) -> str:
    """Returns the name of the environment variable that holds the new database's URL during the upgrade. The
    service's own variable still names the old database at that time."""
    return f"GARANT_UPGRADE_{service.upper()}_DATABASE_URL"


def _ask_for_empty(service: str) -> str:
    return f"Set {_setting(service)} to an empty database of its own, or choose another --to-home."


def _identify(url: URL) -> object:
    if (path := file_of(url)) is None:
        return url
    return (path.stat().st_dev, path.stat().st_ino) if path.exists() else path.resolve()


@contextmanager
def _transaction(engine: Engine, service: str) -> Iterator[Connection]:
    try:
        with engine.begin() as connection:
            allow_long_transaction(connection)
            lock_name(connection, UNFINISHED)
            yield connection
    except DBAPIError as error:
        reason = str(error.orig).partition("\n")[0]  # the next lines may quote a row
        raise NotConverted(
            f"The conversion to the {service} database {redacted_url(engine.url)} failed: {reason}. Nothing "
            "is lost: make sure that the databases run and have room, and repeat the command."
        ) from None


def _is_converted(connection: Connection, service: str, digests: Mapping[str, str]) -> bool:
    """True if the database is converted, False if it is empty. Raises NotConverted if it has other data."""
    tables = inspect(connection).get_table_names()
    which = f"The new {service} database {redacted_url(connection.engine.url)}"
    advice = f"It was not changed. {_ask_for_empty(service)}"
    if _converted_from.name in tables:
        if {row.service: row.digest for row in connection.execute(select(_converted_from))} == digests:
            return True
        raise NotConverted(
            f"{which} was converted from other data: these are not the same old databases, or an old service "
            f"has run since. {advice}"
        )
    if others := set(tables) - {_revisions.name}:
        raise NotConverted(f"{which} is not empty: it has a table {min(others)}. {advice}")
    return False


def _fill(
    connection: Connection,
    conversion: Conversion,
    sources: Mapping[str, OldDatabase],
    history: ConvertedHistory,
    digests: Mapping[str, str],
) -> None:
    _revisions.drop(connection)
    target = NewDatabase(connection, conversion.config)
    target.migrate(FIRST_REVISION)
    conversion.fill(sources, target, history)
    _converted_from.create(connection)
    rows = [{"service": service, "digest": digest} for service, digest in digests.items()]
    connection.execute(_converted_from.insert(), rows)
    failpoint("upgrade.database.filled")
