"""Behind PgBouncer services work in transaction and session mode; what cannot work is refused."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from sqlalchemy import bindparam, select, text
from sqlalchemy.exc import OperationalError

from cli.platform import check
from services.billing.tables import BILLING_DATABASE
from services.status.settings import DATABASE as STATUS_DATABASE
from services.support.tables import SUPPORT_DATABASE
from shared.database import (
    POOL_SIZE,
    TRANSFERRING_CREDITS,
    DatabaseUnusable,
    leader_election,
    migrate,
    open_engine,
    open_read_only,
    read_transaction,
    translate_database_errors,
    write_transaction,
)
from shared.database.leader_election import leadership
from shared.kafka.topic_admin import ensure_topics
from shared.topics import CREDITS
from tests.kit.databases import empty_url
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import credit
from tests.services.billing.kit.service import publish, run_service, wait_for
from tests.system.connectors.pgbouncer import behind_pgbouncer
from tests.system.connectors.stripe_account import StripeAccount

RETRY_S = 0.02
IN_BOTH_MODES = pytest.mark.parametrize("mode", ["transaction", "session"])
HOLDERS = text(
    "SELECT pid, backend_xmin FROM pg_locks JOIN pg_stat_activity USING (pid)"
    " WHERE locktype = 'advisory' AND objsubid = 2 AND objid::bigint = :purpose"
    " AND datname = current_database()"
).bindparams(purpose=TRANSFERRING_CREDITS)

pytestmark = pytest.mark.needs("pgbouncer", "postgresql")


class Database:
    """An empty database: `direct` is an engine on it without a pooler."""

    def __init__(self, stack, url):
        self.stack, self.url = stack, url
        self.direct = self.engine(url)

    def pooled(self, mode="transaction", **settings):
        return self.stack.enter_context(behind_pgbouncer(self.url, mode, **settings))

    def engine(self, url, config=BILLING_DATABASE):
        engine = open_engine(url, config)
        self.stack.callback(engine.dispose)
        return engine

    def execute(self, statement):
        with self.direct.begin() as connection:
            result = connection.execute(text(statement) if isinstance(statement, str) else statement)
            return result.all() if result.returns_rows else None


@pytest.fixture
def database(tmp_path):
    with ExitStack() as stack:
        yield Database(stack, stack.enter_context(empty_url("postgresql", tmp_path)))


def lead(engine, while_waiting=lambda: None):
    return leadership(engine, TRANSFERRING_CREDITS, RETRY_S, while_waiting)


@IN_BOTH_MODES
async def test_there_is_one_leader_and_another_once_it_has_gone(database, mode):
    url, tries = database.pooled(mode), []

    async def lead_next(engine):
        async with lead(engine, lambda: tries.append(engine)):
            pass

    async with asyncio.timeout(WITHIN_S):
        async with lead(database.engine(url)) as leader:
            engines = (database.engine(url), database.direct)
            others = [asyncio.create_task(lead_next(one)) for one in engines]
            while min(map(tries.count, engines)) < 8:
                assert not any(one.done() for one in others)
                await leader.run(lambda connection: connection.execute(select(1)))
            (holder,) = database.execute(HOLDERS)
            assert holder.backend_xmin is None  # it does not hold up vacuuming
        await asyncio.gather(*others)


async def test_the_servers_limit_for_idle_transactions_does_not_end_a_leader(database):
    name = database.direct.url.database
    database.execute(f"ALTER DATABASE {name} SET idle_in_transaction_session_timeout = '1h'")
    limit = text("SHOW idle_in_transaction_session_timeout")
    async with lead(database.engine(database.pooled())) as leader:
        assert leader._connection.scalar(limit) == "0"
        assert await leader.run(lambda connection: connection.scalar(limit)) == "1h"


async def test_the_next_leader_waits_for_the_last_step_of_one_that_lost_its_lock(database, monkeypatch):
    monkeypatch.setattr(leader_election, "_CHECK_EVERY_S", WITHIN_S)
    url, begun, may_end = database.pooled(), threading.Event(), threading.Event()
    database.execute("CREATE TABLE rows (number INTEGER)")
    blocked = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'"

    def insert(connection):
        connection.execute(text("INSERT INTO rows VALUES (1)"))
        begun.set()
        assert may_end.wait(WITHIN_S)

    async def count_as_next_leader():
        async with lead(database.engine(url)) as leader:
            return await leader.run(lambda connection: connection.scalar(text("SELECT count(*) FROM rows")))

    async with lead(database.engine(url)) as old:
        step = asyncio.create_task(old.run(insert))
        await asyncio.to_thread(begun.wait, WITHIN_S)
        database.execute(f"SELECT pg_terminate_backend({database.execute(HOLDERS)[0].pid})")
        counting = asyncio.create_task(count_as_next_leader())
        await wait_for(lambda: asyncio.to_thread(lambda: counting.done() or database.execute(blocked)))
        may_end.set()
        await step
        assert await counting == 1
        for _ in range(2):
            with pytest.raises(OperationalError):
                await old.run(insert)
    assert len(database.execute("SELECT * FROM rows")) == 1


def test_nothing_that_a_connection_does_stays_in_a_session_of_the_server(database):
    url = database.pooled(default_pool_size=1)
    migrate(database.engine(url), BILLING_DATABASE)
    reader = open_read_only(url, BILLING_DATABASE)
    database.stack.callback(reader.dispose)
    for engine in (reader, database.engine(url), database.engine(url)):
        for number in range(10):  # the driver would prepare it after five
            with write_transaction(engine) as connection:
                assert connection.scalar(select(bindparam("n", number))) == number
        with read_transaction(engine) as connection:
            assert connection.scalar(text("SELECT count(*) FROM pg_prepared_statements")) == 0
    with write_transaction(database.engine(url)) as connection:
        changed = "SELECT name FROM pg_settings WHERE source = 'session' AND setting <> reset_val"
        assert connection.execute(text(changed)).all() == []


@pytest.mark.parametrize(
    "config", [BILLING_DATABASE, SUPPORT_DATABASE, STATUS_DATABASE], ids=lambda one: one.name
)
def test_instances_that_start_together_migrate_once(database, config):
    url = database.pooled(server_round_robin=1)
    with ThreadPoolExecutor() as threads:
        list(
            threads.map(
                lambda engine: migrate(engine, config), [database.engine(url, config) for _ in range(2)]
            )
        )
    open_read_only(url, config).dispose()


@IN_BOTH_MODES
def test_the_preflight_check_wants_room_beside_the_leaders(database, mode, monkeypatch):
    check.check_database(database.pooled(mode, default_pool_size=POOL_SIZE), BILLING_DATABASE, ())
    monkeypatch.setattr(check, "_POOL_WAIT_S", 1.0)
    with pytest.raises(DatabaseUnusable, match="connections free: set its pool_size to at least 10"):
        check.check_database(database.pooled(mode, default_pool_size=4), BILLING_DATABASE, ())


async def test_a_service_whose_pool_is_too_small_says_so(database):
    engine = database.engine(database.pooled(default_pool_size=1, query_wait_timeout=2))
    with (
        pytest.raises(DatabaseUnusable, match="pool_size is at least 10"),
        translate_database_errors(BILLING_DATABASE),
    ):
        async with lead(engine) as leader:
            await leader.run(lambda _: None)


@pytest.mark.parametrize(
    ("mode", "query", "advice"),
    [
        ("statement", "", "pool_mode to transaction or session"),
        ("transaction", "?options=-cwork_mem%3D8MB", "ALTER ROLE"),
    ],
)
def test_service_and_preflight_check_refuse_what_cannot_work(database, mode, query, advice):
    url = database.pooled(mode) + query
    with pytest.raises(DatabaseUnusable, match=advice):
        check.check_database(url, BILLING_DATABASE, ())
    with pytest.raises(DatabaseUnusable, match=advice):
        migrate(database.engine(url), BILLING_DATABASE, WITHIN_S)


async def test_two_instances_of_billing_hand_each_credit_to_stripe_once(
    database, kafka_settings, stripe_url, tmp_path, monkeypatch
):
    url, account = (
        database.pooled(default_pool_size=POOL_SIZE, server_round_robin=1),
        StripeAccount(stripe_url),
    )
    await asyncio.to_thread(ensure_topics, kafka_settings)
    await asyncio.to_thread(migrate, database.engine(url), BILLING_DATABASE)
    settings = {"invoiced_by": "stripe", "issue_every_s": 0.2}
    with account.serving() as stripe:
        monkeypatch.setenv("GARANT_BILLING_STRIPE_URL", stripe)
        monkeypatch.setenv("GARANT_BILLING_STRIPE_KEY", "sk_test_123")
        async with (
            run_service(kafka_settings, url, tmp_path, **settings) as first,
            run_service(kafka_settings, url, tmp_path, **settings) as second,
        ):
            for one in (first, second):
                await wait_for(one.is_ready)
            credits = [credit(f"{month}.00", period=f"2025-{month:02}") for month in range(1, 9)]
            await asyncio.to_thread(publish, kafka_settings, CREDITS, credits)
            written = "SELECT 1 FROM credit_transfers WHERE written > 0 HAVING count(*) = 8"
            await wait_for(lambda: asyncio.to_thread(database.execute, written))
            assert len(database.execute(HOLDERS)) == 1
    assert sorted(-one["amount"] for one in account.stored["invoiceitems"].values()) == list(
        range(100, 900, 100)
    )
