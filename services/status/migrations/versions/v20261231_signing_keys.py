"""The keys that sign evidence."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261231_signing_keys"
down_revision = "20261231_feed_revisions"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "signing_keys",
        sa.Column("key", sa.String(64), primary_key=True),
        sa.Column("pem", sa.Text(), nullable=False),
        sa.Column("private_key", sa.String(64)),
        sa.Column("used_from", sa.BigInteger()),
        sa.Column("retired_at", sa.BigInteger()),
    )
