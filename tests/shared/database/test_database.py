"""What every service does with its database, on SQLite and on PostgreSQL."""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest
from sqlalchemy import (
    Column,
    Connection,
    Engine,
    Integer,
    MetaData,
    String,
    Table,
    create_engine,
    select,
    text,
)
from sqlalchemy.exc import IntegrityError

from services.billing.tables import BILLING_DATABASE
from shared.database import (
    DatabaseUnusable,
    WriteWatch,
    insert_missing,
    lock_database_file,
    migrate,
    next_number,
    open_engine,
    upsert,
    write_transaction,
)
from tests.kit.databases import KINDS, empty_url, migrated_database, postgres

stock = Table(
    "stock",
    MetaData(),
    Column("shelf", String(10), primary_key=True),
    Column("place", Integer, primary_key=True, autoincrement=False),
    Column("label", String(10), unique=True),
    Column("pieces", Integer, nullable=False),
)
APPLES = {"shelf": "a", "place": 1, "label": "apples", "pieces": 5}
PEARS = {"shelf": "b", "place": 1, "label": "pears", "pieces": 7}


@pytest.fixture(params=KINDS)
def connection(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Connection]:
    with empty_url(request.param, tmp_path) as url:
        engine = create_engine(url)
        with engine.begin() as opened:
            stock.create(opened)
            yield opened
        engine.dispose()


@pytest.fixture(params=KINDS)
def engine(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Engine]:
    with migrated_database(request.param, tmp_path, BILLING_DATABASE) as found:
        yield found


def _rows(connection: Connection) -> list[dict[str, object]]:
    return [dict(row._mapping) for row in connection.execute(select(stock).order_by(stock.c.shelf))]


def test_only_missing_rows_are_inserted_and_reported(connection: Connection) -> None:
    assert insert_missing(connection, stock, []) == []
    assert insert_missing(connection, stock, [APPLES]) == ["a"]
    assert insert_missing(connection, stock, [{**APPLES, "pieces": 6}, PEARS, PEARS]) == ["b"]
    assert _rows(connection) == [APPLES, PEARS]


def test_thousands_of_rows_are_inserted_at_once(connection: Connection) -> None:
    rows = [{"shelf": f"{n}", "place": 1, "label": f"{n}", "pieces": 0} for n in range(20_000)]
    assert sorted(insert_missing(connection, stock, rows), key=int) == [row["shelf"] for row in rows]


def test_another_unique_key_can_decide_what_is_missing(connection: Connection) -> None:
    insert_missing(connection, stock, [APPLES])
    assert insert_missing(connection, stock, [{**PEARS, "label": "apples"}], unique=["label"]) == []
    with pytest.raises(IntegrityError), connection.begin_nested():
        insert_missing(connection, stock, [{**PEARS, "label": "apples"}])


def test_a_row_is_inserted_then_updated_where_the_criterion_is_true(connection: Connection) -> None:
    assert upsert(connection, stock, APPLES)
    assert upsert(connection, stock, {**APPLES, "pieces": 6})
    assert not upsert(connection, stock, {**APPLES, "pieces": 4}, only_if=stock.c.pieces < 4)
    assert _rows(connection) == [{**APPLES, "pieces": 6}]
    assert upsert(connection, stock, {**APPLES, "pieces": 9}, only_if=stock.c.pieces < 9)
    assert _rows(connection) == [{**APPLES, "pieces": 9}]


def test_a_number_given_back_by_a_rollback_is_given_again(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        assert next_number(connection, "x") == 1
    with engine.connect() as connection:
        assert next_number(connection, "x") == 2
        connection.rollback()
    with write_transaction(engine) as connection:
        assert next_number(connection, "x") == 2
        assert next_number(connection, "y") == 1


def test_concurrent_numbers_have_no_gaps_and_no_duplicates(engine: Engine) -> None:
    def take_number(_: int) -> int:
        with write_transaction(engine) as connection:
            return next_number(connection, "x")

    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(take_number, range(40))) == list(range(1, 41))


@pytest.mark.parametrize("kind", KINDS)
def test_instances_that_start_together_migrate_once(kind: str, tmp_path: Path) -> None:
    with empty_url(kind, tmp_path) as url, ThreadPoolExecutor(4) as pool:
        engines = [open_engine(url, BILLING_DATABASE) for _ in range(4)]
        list(pool.map(lambda engine: migrate(engine, BILLING_DATABASE), engines))
        with engines[0].connect() as connection:
            assert connection.execute(text("SELECT count(*) FROM alembic_version")).scalar_one() == 1
        for engine in engines:
            engine.dispose()


@pytest.mark.needs("postgresql")
def test_postgresql_compiles_no_query() -> None:
    engine = open_engine(postgres(), BILLING_DATABASE)
    with engine.connect() as connection:
        assert connection.exec_driver_sql("SHOW jit").scalar() == "off"
    engine.dispose()


@pytest.mark.slow
def test_a_server_whose_machine_is_gone_is_given_up() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:  # accepts the connection and never answers
        port = silent.getsockname()[1]
        engine = open_engine(f"postgresql://me:s3cret@127.0.0.1:{port}/x", BILLING_DATABASE)
        pool = ThreadPoolExecutor(1)
        with pytest.raises(DatabaseUnusable, match="timeout"):
            pool.submit(migrate, engine, BILLING_DATABASE).result(120)
        pool.shutdown(wait=False)


def test_a_sqlite_file_belongs_to_one_service(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path / 'billing.db'}"
    with (
        lock_database_file(open_engine(url, BILLING_DATABASE), BILLING_DATABASE),
        pytest.raises(DatabaseUnusable, match="GARANT_HOME"),
        lock_database_file(open_engine(url, BILLING_DATABASE), BILLING_DATABASE),
    ):
        pass
    with lock_database_file(open_engine(url, BILLING_DATABASE), BILLING_DATABASE):
        pass


async def test_a_task_is_woken_by_writes_of_this_process(engine: Engine) -> None:
    """A write while the task is busy is not lost; a transaction that is rolled back does not count."""
    writes, began = WriteWatch(engine), time.monotonic()
    for _ in range(2):
        await asyncio.to_thread(_write, engine)
        await writes.wait(60)
    assert time.monotonic() - began < 30
    with suppress(ZeroDivisionError), write_transaction(engine):
        raise ZeroDivisionError
    began = time.monotonic()
    await writes.wait(0.2)
    assert time.monotonic() - began >= 0.2


def _write(engine: Engine) -> None:
    with write_transaction(engine) as connection:
        next_number(connection, "x")
