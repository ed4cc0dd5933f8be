"""The times in which one location saw a target down while another saw it up."""

import sqlalchemy as sa
from alembic import op

revision = "20270126_disagreements"
down_revision = "20270125_scopes"


def upgrade() -> None:
    op.create_table(
        "disagreements",
        sa.Column("id", sa.String(32), primary_key=True),
        sa.Column("target", sa.String(200), nullable=False),
        sa.Column("location", sa.String(200), nullable=False),
        sa.Column("starts_at", sa.BigInteger(), nullable=False),
        sa.Column("ends_at", sa.BigInteger(), nullable=False),
        sa.Column("alert_at", sa.BigInteger(), nullable=False),
        sa.Column("is_dismissed", sa.Boolean(), nullable=False),
    )
