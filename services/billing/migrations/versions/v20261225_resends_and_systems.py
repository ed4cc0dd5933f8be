"""Who had an invoice emailed again, and which billing system has each credit."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261225_resends_and_systems"
down_revision = "0001"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("invoice_emails", sa.Column("resent_at", sa.BigInteger()))
    op.add_column("invoice_emails", sa.Column("resent_by", sa.String(200)))
    op.add_column("credit_transfers", sa.Column("system", sa.String(20)))
