"""Tells the revisions of credits apart by id: two tickets can have the same deadline."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20270103_late_credits"
down_revision = "20270102_stripe_sync"

_OLD, _NEW = "UNIQUE (subscription, cause, period, revision)", "UNIQUE (credit, revision)"


def upgrade() -> None:
    if op.get_bind().dialect.name == "sqlite":
        _rebuild_table()
        return
    name = "CONSTRAINT one_entry_per_revision"
    op.execute(f"ALTER TABLE ledger_entries DROP {name}, ADD {name} {_NEW}")


def _rebuild_table() -> None:
    """SQLite cannot alter a constraint, and Alembic's batch mode would lose the triggers."""
    query = "SELECT sql FROM sqlite_master WHERE tbl_name = 'ledger_entries' AND sql IS NOT NULL"
    definitions = op.get_bind().scalars(sa.text(f"{query} ORDER BY type <> 'table'")).all()
    op.execute("PRAGMA defer_foreign_keys = ON")  # until the transaction ends
    op.execute("CREATE TABLE ledger_entries_copy AS SELECT * FROM ledger_entries")
    op.execute("DROP TABLE ledger_entries")
    for definition in definitions:
        op.execute(definition.replace(_OLD, _NEW))
    op.execute("INSERT INTO ledger_entries SELECT * FROM ledger_entries_copy")
    op.execute("DROP TABLE ledger_entries_copy")
