"""The vendor's profile."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20270101_profile"
down_revision = "20261231_activity"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "profile",
        sa.Column("field", sa.String(20), primary_key=True),
        sa.Column("value", sa.Text(), nullable=False),
    )
