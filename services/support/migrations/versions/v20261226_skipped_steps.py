"""The steps of the setup that staff do not need."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261226_skipped_steps"
down_revision = "20261225_rejections"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "skipped_steps",
        sa.Column("step", sa.String(20), primary_key=True),
        sa.Column("skipped_at", sa.BigInteger(), nullable=False),
        sa.Column("author", sa.String(200)),
    )
