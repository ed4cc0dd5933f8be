"""Lets a rounding line be half a unit of the currency, for invoices in whole yen."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "20261230_whole_units"
down_revision = "20261230_customer_emails"
branch_labels = None
depends_on = None


def upgrade() -> None:
    if op.get_bind().dialect.name == "sqlite":
        _rebuild_table()
        return
    op.execute(
        "ALTER TABLE invoice_lines DROP CONSTRAINT line_has_its_sign, ADD CONSTRAINT line_has_its_sign CHECK"
        " ((kind = 'fee' AND amount >= 0) OR (kind = 'deduction' AND amount < 0)"
        " OR (kind = 'taken-back' AND amount > 0) OR (kind = 'rounding' AND amount BETWEEN -50 AND 50)"
        " OR (kind = 'price-settlement' AND amount <> 0 AND period IS NOT NULL))"
    )


def _rebuild_table() -> None:
    """SQLite cannot alter a constraint. Alembic's batch mode would lose the triggers, and fail on the ledger
    entries that refer to the lines."""
    query = "SELECT sql FROM sqlite_master WHERE tbl_name = 'invoice_lines' AND sql IS NOT NULL"
    definitions = op.get_bind().scalars(sa.text(f"{query} ORDER BY type <> 'table'")).all()
    op.execute("PRAGMA defer_foreign_keys = ON")  # until the transaction ends
    op.execute("CREATE TABLE invoice_lines_copy AS SELECT * FROM invoice_lines")
    op.execute("DROP TABLE invoice_lines")
    for definition in definitions:
        op.execute(definition.replace("BETWEEN -2 AND 2", "BETWEEN -50 AND 50"))
    op.execute("INSERT INTO invoice_lines SELECT * FROM invoice_lines_copy")
    op.execute("DROP TABLE invoice_lines_copy")
