"""The product names of subscriptions, and their usage fees by month."""

import sqlalchemy as sa
from alembic import op

from services.billing.migrations.versions.v20270104_change_log import _LOCK, _create_trigger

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
    lock, nonce = (
        (f"{_LOCK}; ", "random() * 1e18") if op.get_bind().dialect.name == "postgresql" else ("", "random()")
    )
    for action, row in (("insert", "NEW"), ("update", "NEW"), ("delete", "OLD")):
        log = f"INSERT INTO change_log (subscription, nonce) VALUES ({row}.subscription, {nonce})"  # noqa: S608
        _create_trigger(f"usage_fees_log_{action}", action, "usage_fees", lock + log)
