"""Migrations run while an older instance goes on writing."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from alembic import command
from alembic.config import Config
from sqlalchemy import text

from services.billing.tables import BILLING_DATABASE
from shared.database import migrate, open_engine
from tests.kit.databases import empty_url
from tests.kit.waiting import eventually

pytestmark = pytest.mark.needs("postgresql")

WAITING = text(
    "SELECT count(*) FROM pg_locks WHERE NOT granted"
    " AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"
)


@pytest.mark.slow
@pytest.mark.parametrize(
    "written",
    [
        ("invoice_emails", "invoices"),
        ("credit_transfers", "ledger_entries"),
        ("invoice_lines", "ledger_entries"),
    ],
    ids=" then ".join,
)
def test_neither_the_migration_nor_a_writer_ends_in_a_deadlock(tmp_path, written):
    first, second = (text(f"LOCK {table} IN ROW EXCLUSIVE MODE") for table in written)  # as an INSERT does
    with empty_url("postgresql", tmp_path) as url, ThreadPoolExecutor(1) as thread:
        engine, alembic = open_engine(url, BILLING_DATABASE), Config()
        alembic.set_main_option("script_location", str(BILLING_DATABASE.migrations))
        with engine.begin() as alembic.attributes["connection"]:
            command.upgrade(alembic, "20261227_transfer_checks")
        with engine.begin() as writer:
            writer.execute(first)
            migration = thread.submit(migrate, engine, BILLING_DATABASE)
            eventually(lambda: writer.scalar(WAITING))
            writer.execute(second)
        migration.result()
        with engine.connect() as connection:
            assert connection.scalar(text("SELECT to_regclass('entries_by_credit')"))
        engine.dispose()
