"""The seller, for installations without a settings file."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261226_seller"
down_revision = "20261226_imports"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "sellers",
        sa.Column("sequence", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("details", sa.Text(), nullable=False),
        sa.Column("changed_at", sa.BigInteger(), nullable=False),
        sa.Column("author", sa.String(200)),
    )
