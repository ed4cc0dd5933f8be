"""The plans of subscriptions, and which tickets have no deadline because their terms promise none."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261229_plans"
down_revision = "20261229_terms_records"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("subscriptions", sa.Column("plan", sa.String(200)))
    op.create_table(
        "plan_changes",
        sa.Column("subscription", sa.String(200), primary_key=True),
        sa.Column("account", sa.String(200), primary_key=True),
        sa.Column("effective_on", sa.Date(), primary_key=True),
        sa.Column("plan", sa.String(200)),
    )
    op.add_column(
        "tickets", sa.Column("without_support", sa.Boolean(), nullable=False, server_default=sa.false())
    )
