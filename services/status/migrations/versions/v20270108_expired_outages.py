"""The outages that a monitor stopped repeating without reporting their end."""

import sqlalchemy as sa
from alembic import op

revision = "20270108_expired_outages"
down_revision = "20270105_lone_votes"


def upgrade() -> None:
    op.create_table(
        "expired_outages",
        sa.Column("target", sa.String(200), primary_key=True),
        sa.Column("down_at", sa.BigInteger(), primary_key=True),
        sa.Column("monitor", sa.String(200), primary_key=True),
    )
