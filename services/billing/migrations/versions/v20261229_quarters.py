"""The excluded time of a closed month, and the figures of the quarter that it ends."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261229_quarters"
down_revision = "20261229_terms_records"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("closed_months", sa.Column("excluded_ms", sa.BigInteger()))
    op.add_column("closed_months", sa.Column("quarter", sa.Text()))
