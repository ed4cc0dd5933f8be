"""What a roll-forward of past days needs: the earlier reviews of credits, and the restores."""

import sqlalchemy as sa
from alembic import op

revision = "20270111_past_balances"
down_revision = "20270108_claim_holds"


def upgrade() -> None:
    number = sa.BigInteger().with_variant(sa.Integer(), "sqlite")
    op.create_table(
        "earlier_reviews",
        sa.Column("sequence", number, primary_key=True),
        sa.Column("entry", number, sa.ForeignKey("ledger_entries.sequence"), nullable=False, index=True),
        sa.Column("reason", sa.String(20)),
        sa.Column("until", sa.BigInteger(), nullable=False),
    )
    op.create_table(
        "restores",
        sa.Column("restored_at", sa.BigInteger(), primary_key=True),
        sa.Column("intact_until", sa.BigInteger(), nullable=False),
    )
