"""The versions of the vendor's names, logo and colour."""

import sqlalchemy as sa
from alembic import op

revision = "20270101_brands"
down_revision = "20261231_activity"


def upgrade() -> None:
    version = sa.Column("version", sa.Integer(), primary_key=True, autoincrement=False)
    op.create_table("brands", version, sa.Column("brand", sa.Text(), nullable=False))
