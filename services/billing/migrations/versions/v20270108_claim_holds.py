"""The claims that wait for approval."""

import sqlalchemy as sa
from alembic import op

revision = "20270108_claim_holds"
down_revision = "20270107_sent_statements"


def upgrade() -> None:
    number = sa.BigInteger().with_variant(sa.Integer(), "sqlite")
    entry = sa.Column("entry", number, sa.ForeignKey("ledger_entries.sequence"), primary_key=True)
    op.create_table("claim_holds", entry)
