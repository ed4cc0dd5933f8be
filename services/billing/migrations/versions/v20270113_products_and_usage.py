"""The product names of subscriptions, and their usage fees by month."""

import sqlalchemy as sa
from alembic import op

revision = "20270113_products_and_usage"
down_revision = "20270112_credit_batches"


def upgrade() -> None:
    op.create_table(
        "product_names",
        sa.Column("subscription", sa.String(200), primary_key=True),
        sa.Column("product", sa.Text(), nullable=False),
    )
    op.create_table(
        "usage_fees",
        sa.Column("subscription", sa.String(200), primary_key=True),
        sa.Column("month", sa.Date(), primary_key=True),
        sa.Column("amount", sa.BigInteger(), nullable=False),
        sa.Column("at", sa.BigInteger(), nullable=False),
        sa.Column("recorded_at", sa.BigInteger(), nullable=False),
    )
