"""The stored choice of who issues the invoices."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20270101_issuers"
down_revision = "20261231_activity"


def upgrade() -> None:
    op.create_table(
        "issuers",
        sa.Column("sequence", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("invoiced_here", sa.Boolean(), nullable=False),
    )
