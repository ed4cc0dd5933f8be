"""The switches and queues of the emails with statements and about credits. They are on in a new database
only: an upgrade must not write to anybody's customers."""

from __future__ import annotations

import time

import sqlalchemy as sa
from alembic import context, op

revision = "20261230_customer_emails"
down_revision = "20261229_claims"
branch_labels = None
depends_on = None


def upgrade() -> None:
    switches = op.create_table(
        "email_switches",
        sa.Column("kind", sa.String(20), primary_key=True),
        sa.Column("is_on", sa.Boolean(), nullable=False),
        sa.Column("changed_at", sa.BigInteger(), nullable=False),
        sa.Column("author", sa.String(200)),
        sa.Column("done_until", sa.BigInteger(), nullable=False),
    )
    op.create_table(
        "statement_queue",
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("month", sa.Date(), primary_key=True),
        sa.Column("due_at", sa.BigInteger(), nullable=False),
        sa.Column("next_attempt_at", sa.BigInteger(), nullable=False, index=True),
    )
    op.create_table(
        "credit_queue",
        sa.Column("sequence", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("account", sa.String(200), nullable=False, index=True),
        sa.Column("credit", sa.String(500), nullable=False),
        sa.Column("approved_before", sa.BigInteger(), nullable=False),
        sa.Column("due_at", sa.BigInteger(), nullable=False),
        sa.Column("next_attempt_at", sa.BigInteger(), nullable=False, index=True),
        sqlite_autoincrement=True,
    )
    if context.config.attributes["is_new"]:
        now = time.time_ns() // 1_000_000
        on = {"is_on": True, "changed_at": now, "done_until": now}
        op.bulk_insert(switches, [{"kind": kind, **on} for kind in ("statements", "credits")])
