"""Indexes that lead to what is open, held or due, past all that is settled."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261228_open_work"
down_revision = "20261227_transfer_checks"
branch_labels = None
depends_on = None


def upgrade() -> None:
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


def _create_partial(name: str, table: str, column: str, condition: str) -> None:
    op.create_index(
        name, table, [column], sqlite_where=sa.text(condition), postgresql_where=sa.text(condition)
    )
