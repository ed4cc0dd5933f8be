"""The outages that came to rest on monitors alone after they began."""

import sqlalchemy as sa
from alembic import op

revision = "20270105_lone_votes"
down_revision = "20270102_conditions"


def upgrade() -> None:
    op.create_table(
        "lone_votes",
        sa.Column("target", sa.String(200), primary_key=True),
        sa.Column("down_at", sa.BigInteger(), primary_key=True),
        sa.Column("since", sa.BigInteger(), nullable=False),
        sa.Column("monitors", sa.JSON(), nullable=False),
    )
