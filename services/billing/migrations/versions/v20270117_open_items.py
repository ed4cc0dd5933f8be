"""The records of open items that were settled, the invoice lines that settle a predecessor's billing period,
and the times at which the issuer of invoices changed."""

import sqlalchemy as sa
from alembic import op

from services.billing.migrations.versions.v20270104_change_log import _LOCK, _create_trigger

revision = "20270117_open_items"
down_revision = "20270117_first_calls"


def upgrade() -> None:
    op.create_table(
        "item_settlements",
        sa.Column("number", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("item", sa.String(300), nullable=False),
        sa.Column("kind", sa.String(20), nullable=False),
        sa.Column(
            "subscription",
            sa.String(200),
            sa.ForeignKey("subscriptions.subscription"),
            nullable=False,
            index=True,
        ),
        sa.Column("amount", sa.BigInteger(), nullable=False),
        sa.Column("currency", sa.String(3), nullable=False),
        sa.Column("document", sa.String(20)),
        sa.Column("outcome", sa.String(20), nullable=False),
        sa.Column("reason", sa.Text(), nullable=False),
        sa.Column("request_key", sa.String(200), nullable=False),
        sa.Column("author", sa.String(200), nullable=False),
        sa.Column("recorded_at", sa.BigInteger(), nullable=False),
        sa.Column("undone_by", sa.String(200)),
        sa.Column("undone_at", sa.BigInteger()),
        sa.UniqueConstraint("request_key", "item", name="one_item_settlement_per_key"),
    )
    lock, nonce = (
        (f"{_LOCK}; ", "random() * 1e18") if op.get_bind().dialect.name == "postgresql" else ("", "random()")
    )
    for action, row in (("insert", "NEW"), ("update", "NEW"), ("delete", "OLD")):
        log = f"INSERT INTO change_log (subscription, nonce) VALUES ({row}.subscription, {nonce})"  # noqa: S608
        _create_trigger(f"item_settlements_log_{action}", action, "item_settlements", lock + log)
    op.create_table(
        "issuer_times",
        sa.Column("sequence", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("since", sa.BigInteger(), nullable=False),
        sa.Column("credits_only", sa.Boolean(), nullable=False),
    )
    op.add_column("invoice_lines", sa.Column("predecessor", sa.String(200)))
    is_set = sa.text("predecessor IS NOT NULL")
    op.create_index(
        "lines_of_predecessors",
        "invoice_lines",
        ["predecessor"],
        sqlite_where=is_set,
        postgresql_where=is_set,
    )
