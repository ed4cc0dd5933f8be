"""Alerts to staff, and what a webhook gets. The webhooks that exist get no alerts."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261230_alerts"
down_revision = "0001"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column(
        "webhooks", sa.Column("announcements", sa.Boolean(), nullable=False, server_default=sa.true())
    )
    op.add_column("webhooks", sa.Column("alerts", sa.JSON(none_as_null=True)))
    op.add_column("webhooks", sa.Column("format", sa.String(20), nullable=False, server_default="json"))
    op.add_column("webhooks", sa.Column("language", sa.String(2), nullable=False, server_default="en"))
    op.create_table(
        "alerts",
        sa.Column("alert", sa.String(64), primary_key=True),
        sa.Column("at", sa.BigInteger(), nullable=False, index=True),
        sa.Column("body", sa.Text(), nullable=False),
        sa.Column("email", sa.String(20), nullable=False, index=True),
        sa.Column("reason", sa.Text(), nullable=False),
    )
    op.create_table(
        "alert_checkpoints",
        sa.Column("cause", sa.String(20), primary_key=True),
        sa.Column("subject", sa.String(500), primary_key=True),
        sa.Column("value", sa.Text(), nullable=False),
        sa.Column("at", sa.BigInteger(), nullable=False),
    )
