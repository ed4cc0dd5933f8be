"""The conditions that hold, and how far staff were told of them."""

import sqlalchemy as sa
from alembic import op

revision = "20270102_conditions"
down_revision = "20270101_brands"


def upgrade() -> None:
    name = sa.Column("name", sa.String(100), primary_key=True)
    op.create_table("conditions", name, sa.Column("cases", sa.Text(), nullable=False))
