"""The activity log, and how far Kafka was read for it."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261231_activity"
down_revision = "20261231_signing_keys"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "activity",
        sa.Column("id", sa.String(64), primary_key=True),
        sa.Column("at", sa.BigInteger, nullable=False),
        sa.Column("action", sa.String(100), nullable=False),
        sa.Column("author", sa.String(200)),
        sa.Column("subject", sa.String(500)),
        sa.Column("account", sa.String(200)),
        sa.Column("reason", sa.String(1_000)),
        sa.Index("activity_by_time", "at", "id"),
        sa.Index("activity_by_account", "account", "at"),
    )
    op.create_table(
        "positions",
        sa.Column("partition", sa.String(300), primary_key=True),
        sa.Column("offset", sa.BigInteger, nullable=False),
    )
