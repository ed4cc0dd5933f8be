"""The credits that rest on imported history."""

import sqlalchemy as sa
from alembic import op

revision = "20270116_imported_credits"
down_revision = "20270115_leavers"


def upgrade() -> None:
    op.create_table(
        "imported_credits",
        sa.Column("credit", sa.String(500), primary_key=True),
        sa.Column("imported_on", sa.Date, nullable=False),
        sa.Column("owed", sa.BigInteger),
        sa.Column("release_key", sa.String(200)),
    )
