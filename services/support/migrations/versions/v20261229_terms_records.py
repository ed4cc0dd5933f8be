"""A copy of the topic terms.events, which the service fills when it starts."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261229_terms_records"
down_revision = "20261227_participants"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "terms_records",
        sa.Column("offset", sa.BigInteger(), primary_key=True, autoincrement=False),
        sa.Column("appended_at", sa.BigInteger(), nullable=False),
        sa.Column("value", sa.LargeBinary(), nullable=False),
    )
