"""Terms that wait for a person after an import, and imported contacts on their way to support."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261226_imports"
down_revision = "20261225_price_rises"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "import_holds",
        sa.Column(
            "subscription", sa.String(200), sa.ForeignKey("subscriptions.subscription"), primary_key=True
        ),
        sa.Column("imported_on", sa.Date(), nullable=False),
        sa.Column("decision", sa.String(20)),
        sa.Column("decided_by", sa.String(200)),
        sa.CheckConstraint("decision IN ('released', 'invoiced-elsewhere')", name="known_decision"),
    )
    op.create_table(
        "contact_handovers",
        sa.Column("handover", sa.String(40), primary_key=True),
        sa.Column("contacts", sa.Text(), nullable=False),
        sa.Column("queued_at", sa.BigInteger(), nullable=False),
        sa.Column("author", sa.String(200)),
    )
