"""The credit revisions that rest on outages which only a monitor has reported."""

import sqlalchemy as sa
from alembic import op

revision = "20270105_unconfirmed"
down_revision = "20270104_change_log"


def upgrade() -> None:
    op.create_table(
        "unconfirmed_credits",
        sa.Column("credit", sa.String(500), primary_key=True),
        sa.Column("revision", sa.BigInteger(), primary_key=True),
    )
