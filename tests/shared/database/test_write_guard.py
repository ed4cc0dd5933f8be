"""A write is refused once the database may have been restored, and only then."""

from __future__ import annotations

import shutil
import sqlite3
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import pytest
from sqlalchemy import Engine, delete, update

from services.billing.tables import BILLING_DATABASE, counters
from shared.database import migrate, next_number, open_engine, write_transaction
from shared.database.write_guard import DatabaseReplaced, WriteGuard
from tests.kit.databases import KINDS, recorded_statements
from tests.kit.postgres_server import PostgresServer
from tests.services.billing.kit.basics import billing_database

ON_BOTH = pytest.mark.parametrize("kind", KINDS)


@pytest.fixture
def engine(kind: str, tmp_path: Path) -> Iterator[Engine]:
    with billing_database(kind, tmp_path) as engine:
        yield engine


def guard(engine: Engine, folder: Path) -> WriteGuard:
    return WriteGuard(engine, counters, ["invoices/"], folder / "numbers")


def draw(engine: Engine, counter: str = "invoices/2026") -> int:
    with write_transaction(engine) as connection:
        return next_number(connection, counter)


def set_counters(engine: Engine, last: int) -> None:
    """Changes the counters past the guard, as another program does."""
    with engine.begin() as connection:
        connection.execute(update(counters).values(last=last))


@ON_BOTH
async def test_no_number_is_drawn_twice_and_the_refusal_is_final(engine: Engine, tmp_path: Path) -> None:
    it = guard(engine, tmp_path)
    assert [draw(engine), draw(engine)] == [1, 2]
    for last in (1, 2):
        set_counters(engine, last)
        with pytest.raises(DatabaseReplaced):
            draw(engine)
    with pytest.raises(DatabaseReplaced):
        await it.watch()


@ON_BOTH
def test_the_numbers_of_another_instance_count_once_a_write_has_seen_them(
    engine: Engine, tmp_path: Path
) -> None:
    guard(engine, tmp_path)
    draw(engine)
    set_counters(engine, 5)
    draw(engine, "other")
    set_counters(engine, 4)
    with pytest.raises(DatabaseReplaced):
        draw(engine)


@ON_BOTH
def test_rollbacks_other_counters_and_concurrent_writes_are_no_restore(
    engine: Engine, tmp_path: Path
) -> None:
    guard(engine, tmp_path)
    with suppress(ZeroDivisionError), write_transaction(engine) as connection:
        next_number(connection, "invoices/2026")
        raise ZeroDivisionError
    with write_transaction(engine) as connection:
        next_number(connection, "invoices/2026")
        connection.rollback()
    with write_transaction(engine) as connection, connection.begin_nested() as trial:
        next_number(connection, "invoices/2026")
        trial.rollback()
    draw(engine, "other")
    with write_transaction(engine) as connection:
        connection.execute(delete(counters))
    with ThreadPoolExecutor(4) as threads:
        assert sorted(threads.map(draw, [engine] * 100)) == list(range(1, 101))


@ON_BOTH
def test_a_write_costs_one_more_statement(engine: Engine, tmp_path: Path) -> None:
    with recorded_statements(engine) as before:
        draw(engine)
    guard(engine, tmp_path)
    with recorded_statements(engine) as after:
        draw(engine)
    assert len(after) == len(before) + 1


@pytest.mark.parametrize("kind", ["sqlite"])
def test_a_loss_is_known_at_each_start_until_it_is_recorded(engine: Engine, tmp_path: Path) -> None:
    first = guard(engine, tmp_path)
    draw(engine)
    first.save_numbers()
    assert not guard(engine, tmp_path).has_lost_numbers
    set_counters(engine, 0)
    guard(engine, tmp_path).save_numbers()  # this start fails too
    third = guard(engine, tmp_path)
    assert third.has_lost_numbers
    third.forget_saved_numbers()
    assert not guard(engine, tmp_path).has_lost_numbers


@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize("way", ["removed", "replaced", "restored by SQLite", "copied over"])
def test_a_sqlite_file_that_is_replaced_or_overwritten_is_refused(
    engine: Engine, tmp_path: Path, way: str
) -> None:
    file, dump = tmp_path / "billing.db", tmp_path / "dump"
    guard(engine, tmp_path)
    draw(engine)
    with closing(sqlite3.connect(file)) as live, closing(sqlite3.connect(dump)) as copy:
        live.backup(copy)
        draw(engine)
        live.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        with write_transaction(engine):
            pass  # the connection now has the counters in its cache
        if way == "restored by SQLite":
            copy.backup(live)
    if way == "removed":
        file.unlink()
    elif way == "replaced":
        dump.replace(file)
    elif way == "copied over":
        shutil.copyfile(dump, file)
    with pytest.raises(DatabaseReplaced):
        draw(engine)


@pytest.mark.needs("initdb")
@pytest.mark.slow
@pytest.mark.parametrize("way", ["created again", "recovered"])
def test_postgresql_is_refused_although_this_process_saw_nothing_of_what_it_has_lost(
    tmp_path: Path, way: str
) -> None:
    with closing(PostgresServer()) as server:
        server.archive_wal()
        admin = open_engine(server.url, BILLING_DATABASE).execution_options(isolation_level="AUTOCOMMIT")

        def administer(*statements: str) -> None:
            with admin.connect() as connection:
                for statement in statements:
                    connection.exec_driver_sql(statement)
            admin.dispose()

        administer("CREATE DATABASE billing")
        engine = open_engine(server.url.replace("@/postgres", "@/billing"), BILLING_DATABASE)
        migrate(engine, BILLING_DATABASE)
        engine.dispose()
        administer("CREATE DATABASE copy TEMPLATE billing")
        server.take_base_backup()
        guard(engine, tmp_path)
        administer("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE datname = 'billing'")
        assert draw(engine, "other") == 1  # a new connection alone is no restore
        if way == "recovered":
            server.recover_to_base_backup()
        else:
            administer("DROP DATABASE billing WITH (FORCE)", "CREATE DATABASE billing TEMPLATE copy")
        with pytest.raises(DatabaseReplaced):
            draw(engine)
        engine.dispose()
