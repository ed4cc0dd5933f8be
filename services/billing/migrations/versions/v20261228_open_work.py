"""Indexes that lead to what is open, held or due, past all that is settled."""

from __future__ import annotations

import time

import sqlalchemy as sa
from alembic import op

revision = "20261228_open_work"
down_revision = "20261227_transfer_checks"
branch_labels = None
depends_on = None

_INDEXED = "subscriptions, invoices, ledger_entries, limit_checks, credit_transfers"
_LOCK_NOT_AVAILABLE = "55P03"


def upgrade() -> None:
    if op.get_bind().dialect.name == "postgresql":
        _lock_tables(op.get_bind())
    op.create_index("ix_subscriptions_account", "subscriptions", ["account"])
    op.create_index("invoices_by_end", "invoices", ["term_end", "term_start", "subscription"])
    op.create_index("ix_ledger_entries_account", "ledger_entries", ["account"])
    op.create_index(
        "entries_by_credit",
        "ledger_entries",
        ["subscription", "credit", "sequence", "cause", "amount", "revision", "total", "currency"],
    )
    # It has every email without an address, too, and SQLite would prefer it to the ones below.
    op.drop_index("invoice_emails_unsent", "invoice_emails")
    _create_partial("limit_checks_held", "limit_checks", "entry", "hold_reason IS NOT NULL")
    _create_partial(
        "invoice_emails_waiting", "invoice_emails", "number", "sent_at IS NULL AND problem IS NULL"
    )
    _create_partial("invoice_emails_failed", "invoice_emails", "number", "problem <> 'no-address'")
    _create_partial("credit_transfers_hindered", "credit_transfers", "number", "problem IS NOT NULL")


def _lock_tables(connection: sa.Connection) -> None:
    """Takes all locks first. An older instance writes these tables in several orders, so to take each when
    it is needed would end in a deadlock. An attempt gives up within the second after which PostgreSQL
    looks for one."""
    usual = connection.scalar(sa.text("SHOW lock_timeout"))
    while True:
        try:
            with connection.begin_nested():
                op.execute("SET LOCAL lock_timeout = '150ms'")
                op.execute("LOCK invoice_emails IN ACCESS EXCLUSIVE MODE")
                op.execute(f"LOCK {_INDEXED} IN SHARE MODE")
                connection.execute(sa.select(sa.func.set_config("lock_timeout", usual, True)))
            return
        except sa.exc.OperationalError as error:
            if getattr(error.orig, "sqlstate", None) != _LOCK_NOT_AVAILABLE:
                raise
        time.sleep(0.2)


def _create_partial(name: str, table: str, column: str, condition: str) -> None:
    op.create_index(
        name, table, [column], sqlite_where=sa.text(condition), postgresql_where=sa.text(condition)
    )
