"""Credits that are held for review, and the unmeasured time of months. Earlier credits stay approved."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261230_reviews"
down_revision = "20261230_whole_units"
branch_labels = None
depends_on = None

_NUMBER = sa.BigInteger().with_variant(sa.Integer(), "sqlite")


def upgrade() -> None:
    op.create_table(
        "credit_reviews",
        sa.Column("entry", _NUMBER, sa.ForeignKey("ledger_entries.sequence"), primary_key=True),
        sa.Column("reason", sa.String(20), nullable=False),
    )
    op.add_column("closed_months", sa.Column("unmeasured_ms", sa.BigInteger()))
