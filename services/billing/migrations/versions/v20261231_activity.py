"""The activity log, and the history of the seller's IBANs."""

from __future__ import annotations

import json

import sqlalchemy as sa
from alembic import op
from stdnum import iban

revision = "20261231_activity"
down_revision = "20261230_reviews"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.create_table(
        "activity",
        sa.Column("id", sa.String(64), primary_key=True),
        sa.Column("at", sa.BigInteger, nullable=False),
        sa.Column("action", sa.String(100), nullable=False),
        sa.Column("author", sa.String(200)),
        sa.Column("subject", sa.String(500)),
        sa.Column("account", sa.String(200)),
        sa.Column("reason", sa.String(1_000)),
        sa.Index("activity_by_time", "at", "id"),
        sa.Index("activity_by_account", "account", "at"),
    )
    changes = op.create_table(
        "iban_changes",
        sa.Column("sequence", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("at", sa.BigInteger, nullable=False),
        sa.Column("author", sa.String(200)),
        sa.Column("source", sa.String(20), nullable=False),
        sa.Column("currency", sa.String(3), nullable=False),
        sa.Column("old", sa.Text),
        sa.Column("new", sa.Text),
        sa.Column("email_due", sa.Boolean, nullable=False),
        sa.Column("chat_due", sa.Boolean, nullable=False),
    )
    before: dict[str, str] = {}
    for row in op.get_bind().execute(sa.text("SELECT * FROM sellers ORDER BY sequence")).all():
        after = {name: iban.compact(number) for name, number in json.loads(row.details)["accounts"].items()}
        made = changes.insert().values(at=row.changed_at, author=row.author, source="database")
        for currency in sorted(before | after):
            if (old := before.get(currency)) != (new := after.get(currency)):
                op.execute(made.values(currency=currency, old=old, new=new, email_due=False, chat_due=False))
        before = after
