"""What customers were told about their credits."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261230_announced_credits"
down_revision = "20261230_portal_sign_in"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "announced_credits",
        sa.Column("credit", sa.String(500), primary_key=True),
        sa.Column("revision", sa.Integer(), nullable=False),
        sa.Column("total", sa.BigInteger()),
        sa.Column("must_be_claimed", sa.Boolean(), nullable=False),
    )
