"""The claims that wait for approval, and an index of the goodwill in the ledger."""

import sqlalchemy as sa
from alembic import op

revision = "20270108_claim_holds"
down_revision = "20270107_sent_statements"


def upgrade() -> None:
    number = sa.BigInteger().with_variant(sa.Integer(), "sqlite")
    entry = sa.Column("entry", number, sa.ForeignKey("ledger_entries.sequence"), primary_key=True)
    op.create_table("claim_holds", entry)
    if op.get_bind().dialect.name == "postgresql":
        op.execute(
            "CREATE TRIGGER claim_holds_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON claim_holds "
            "FOR EACH STATEMENT EXECUTE FUNCTION refuse_change()"
        )
    else:
        for action in ("update", "delete"):
            op.execute(
                f"CREATE TRIGGER claim_holds_no_{action} BEFORE {action} ON claim_holds "
                "BEGIN SELECT RAISE(ABORT, 'claim_holds is append-only: add an entry that undoes it'); END"
            )
    only = sa.text("cause = 'goodwill'")
    op.create_index("only_goodwill", "ledger_entries", ["credit"], sqlite_where=only, postgresql_where=only)
