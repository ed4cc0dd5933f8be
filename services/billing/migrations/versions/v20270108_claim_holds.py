"""The claims that wait for approval, and an index of the goodwill in the ledger."""

import sqlalchemy as sa
from alembic import op

revision = "20270108_claim_holds"
down_revision = "20270107_sent_statements"


def upgrade() -> None:
    number = sa.BigInteger().with_variant(sa.Integer(), "sqlite")
    entry = sa.Column("entry", number, sa.ForeignKey("ledger_entries.sequence"), primary_key=True)
    op.create_table("claim_holds", entry)
    only = sa.text("cause = 'goodwill'")
    op.create_index("only_goodwill", "ledger_entries", ["credit"], sqlite_where=only, postgresql_where=only)
