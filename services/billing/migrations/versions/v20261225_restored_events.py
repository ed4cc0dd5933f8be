"""What is left to do after a restore: events to book, and the last invoice's number to confirm."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261225_restored_events"
down_revision = "20261225_resends_and_systems"
branch_labels = None
depends_on = None

_NUMBER = sa.BigInteger().with_variant(sa.Integer(), "sqlite")


def upgrade() -> None:
    op.create_table(
        "unbooked_events",
        sa.Column("sequence", _NUMBER, sa.ForeignKey("credit_events.sequence"), primary_key=True),
        sa.Column("subscription", sa.String(200), nullable=False),
        sa.Column("credit", sa.String(500), nullable=False, index=True),
        sa.Column("settled_by", sa.String(20)),
    )
    op.create_table("unconfirmed_restores", sa.Column("restored_at", sa.BigInteger(), primary_key=True))
