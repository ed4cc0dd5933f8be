"""Billing's check for a restored database, behind a connection pooler."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from services.billing.tables import BILLING_DATABASE, counters
from shared.database import next_number, open_engine, write_transaction
from shared.database.write_guard import WriteGuard
from tests.services.billing.kit.basics import billing_database
from tests.system.connectors.pgbouncer import behind_pgbouncer

pytestmark = pytest.mark.needs("pgbouncer", "postgresql")


def test_the_sessions_behind_pgbouncer_are_one_database(tmp_path):
    def draw(_):
        with write_transaction(pooled) as connection:
            return next_number(connection, "invoices/2026")

    with (
        billing_database("postgresql", tmp_path) as engine,
        behind_pgbouncer(engine.url.render_as_string(hide_password=False), "transaction") as url,
    ):
        pooled = open_engine(url, BILLING_DATABASE)
        WriteGuard(pooled, counters, ["invoices/"], tmp_path / "numbers")
        with ThreadPoolExecutor(4) as threads:
            assert sorted(threads.map(draw, range(40))) == list(range(1, 41))
        pooled.dispose()
