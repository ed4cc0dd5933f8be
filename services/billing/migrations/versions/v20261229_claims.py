"""The conditions of credits, claims and write-offs. No earlier credit has any.

They have tables of their own, so that the ledger is neither rewritten nor locked against readers.
"""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261229_claims"
down_revision = "20261229_quarters"
branch_labels = None
depends_on = None

_NUMBER = sa.BigInteger().with_variant(sa.Integer(), "sqlite")


def upgrade() -> None:
    op.create_table(
        "credit_conditions",
        sa.Column("entry", _NUMBER, sa.ForeignKey("ledger_entries.sequence"), primary_key=True),
        sa.Column("needs_claim", sa.Boolean(), nullable=False),
        sa.Column("claim_until", sa.Date()),
        sa.Column("forfeits", sa.Boolean(), nullable=False),
        sa.CheckConstraint("needs_claim OR claim_until IS NULL", name="last_day_is_of_a_claim"),
    )
    op.create_table(
        "claims",
        sa.Column("sequence", _NUMBER, primary_key=True),
        sa.Column("subscription", sa.String(200), nullable=False),
        sa.Column("credit", sa.String(500), nullable=False),
        sa.Column("asked_on", sa.Date(), nullable=False),
        sa.Column("reference", sa.String(200)),
        sa.Column("reason", sa.Text()),
        sa.Column("accepted", sa.Boolean(), nullable=False),
        sa.Column("made_for", sa.String(500)),
        sa.Column("claim_key", sa.String(200)),
        sa.Column("author", sa.String(200), nullable=False),
        sa.Column("recorded_at", sa.BigInteger(), nullable=False),
        sa.UniqueConstraint("subscription", "claim_key", name="one_claim_per_key"),
    )
    op.create_index("claims_by_credit", "claims", ["subscription", "credit"])
    op.create_table(
        "write_offs",
        sa.Column("entry", _NUMBER, sa.ForeignKey("ledger_entries.sequence"), primary_key=True),
    )
    for table in ("credit_conditions", "claims", "write_offs"):
        _refuse_changes(table)


def _refuse_changes(table: str) -> None:
    if op.get_bind().dialect.name == "postgresql":
        op.execute(
            f"CREATE TRIGGER {table}_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON {table} "
            "FOR EACH STATEMENT EXECUTE FUNCTION refuse_change()"
        )
        return
    for action in ("UPDATE", "DELETE"):
        op.execute(
            f"CREATE TRIGGER {table}_no_{action.lower()} BEFORE {action} ON {table} "
            f"BEGIN SELECT RAISE(ABORT, '{table} is append-only: add an entry that undoes it'); END"
        )
