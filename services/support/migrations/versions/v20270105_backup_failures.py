"""Why the last backup failed."""

import sqlalchemy as sa
from alembic import op

revision = "20270105_backup_failures"
down_revision = "20270104_packed_emails"


def upgrade() -> None:
    at = sa.Column("at", sa.BigInteger(), primary_key=True, autoincrement=False)
    op.create_table("backup_failures", at, sa.Column("reason", sa.Text(), nullable=False))
