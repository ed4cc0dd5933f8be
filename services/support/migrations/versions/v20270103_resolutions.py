"""The deadline for resolving a ticket."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20270103_resolutions"
down_revision = "20270102_help_desks"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("tickets", sa.Column("resolution", sa.String(20)))
    op.add_column("tickets", sa.Column("resolution_due_at", sa.BigInteger()))
    op.add_column("tickets", sa.Column("resolution_at_risk_at", sa.BigInteger()))
