"""The lines of batches: credits that another billing system imports as credit notes."""

import sqlalchemy as sa
from alembic import op

revision = "20270112_credit_batches"
down_revision = "20270111_past_balances"


def upgrade() -> None:
    is_open = sa.text("state = 'open'")
    op.create_table(
        "batch_lines",
        sa.Column("number", sa.String(30), primary_key=True),
        sa.Column("batch", sa.String(30), nullable=False, index=True),
        sa.Column("batch_key", sa.String(200)),
        sa.Column("account", sa.String(200), nullable=False),
        sa.Column("subscription", sa.String(200), nullable=False),
        sa.Column("credit", sa.String(500), nullable=False),
        sa.Column("currency", sa.String(3), nullable=False),
        sa.Column("amount", sa.BigInteger(), nullable=False),
        sa.Column("text", sa.Text(), nullable=False),
        sa.Column("state", sa.String(20), nullable=False),
        sa.Column("options", sa.Text()),
        sa.Column("author", sa.String(200)),
        sa.Column("made_at", sa.BigInteger(), nullable=False),
        sa.Index("batch_lines_open", "credit", unique=True, sqlite_where=is_open, postgresql_where=is_open),
    )
