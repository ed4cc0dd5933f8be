"""Fields for what the notes and keys of settlements used to say, the dates of their documents, the authors of
credit events, and the tax rates of batches."""

import sqlalchemy as sa
from alembic import op

from services.billing.migrations.versions.v0001_initial import _refuse_changes

revision = "20270114_ledger_fields"
down_revision = "20270113_products_and_usage"

_IS_WRITE_OFF = "substr({row}settlement_key, 1, 10) = 'write-off/'"
_IS_DECLINE = "substr({row}settlement_key, 1, 18) = 'write-off/decline/'"
_IS_CREDIT_NOTE = (
    "substr({row}note, 1, 12) = 'credit note ' AND length({row}note) > 12"
    " AND ({row}cause = 'price' OR substr({row}settlement_key, 1, 9) = 'restored/'"
    " OR substr({row}settlement_key, 1, length({row}note) - 11) = substr({row}note, 13) || '/')"
)
"""For a price change, earlier releases went by the note alone."""
_PURPOSE = f"""CASE
    WHEN {_IS_DECLINE} THEN 'decline'
    WHEN {{row}}note = 'offset against other credits of the subscription' THEN 'offset'
    WHEN {_IS_WRITE_OFF} AND {{row}}note = 'write-off reversed' THEN 'write-back'
    WHEN {_IS_WRITE_OFF} AND {{row}}note = 'declined: never promised' THEN 'unpromised'
    WHEN {_IS_WRITE_OFF} AND substr({{row}}note, 1, 9) = 'forfeited' THEN 'earlier-forfeit'
    WHEN {{row}}cause = 'price' AND substr({{row}}note, 1, 17) = 'refund not owed: ' THEN 'not-owed'
    WHEN {_IS_CREDIT_NOTE} THEN 'credit-note'
    ELSE 'payment' END"""
_REVISION = {
    "postgresql": "CAST(substring({row}settlement_key FROM '/([0-9]{{1,9}})$') AS integer)",
    "sqlite": "CAST(substr(settlement_key, 19 + instr(substr(settlement_key, 19), '/')) AS integer)",
}
_BATCH_DAY = "'20' || substr(batch, 5, 2) || '-' || substr(batch, 7, 2) || '-' || substr(batch, 9, 2)"
"""The date of a batch's credit notes, from an id like SLA-270103-0A1B2C."""


def upgrade() -> None:
    op.create_table(
        "country_taxes",
        sa.Column("country", sa.String(2), primary_key=True),
        sa.Column("tax", sa.Text(), nullable=False),
    )
    op.add_column("ledger_entries", sa.Column("purpose", sa.String(20)))
    op.add_column("ledger_entries", sa.Column("credit_note", sa.Text()))
    op.add_column("ledger_entries", sa.Column("declined_revision", sa.Integer()))
    op.add_column("ledger_entries", sa.Column("document_date", sa.Date()))
    op.add_column("credit_events", sa.Column("author", sa.String(200)))
    op.add_column("credit_conditions", sa.Column("is_renewed", sa.Boolean()))
    dialect = op.get_bind().dialect.name
    day = _BATCH_DAY if dialect == "sqlite" else f"CAST({_BATCH_DAY} AS date)"
    fields = {
        "purpose": _PURPOSE,
        "credit_note": f"CASE WHEN {_IS_CREDIT_NOTE} THEN substr({{row}}note, 13) END",
        "declined_revision": f"CASE WHEN {_IS_DECLINE} THEN {_REVISION[dialect]} END",
        "document_date": f"(SELECT {day} FROM batch_lines WHERE number = {{row}}document)",  # noqa: S608
    }
    if dialect == "sqlite":
        op.execute("DROP TRIGGER ledger_entries_no_update")
        op.execute("DROP TRIGGER ledger_entries_no_delete")
    else:
        op.execute("DROP TRIGGER ledger_entries_append_only ON ledger_entries")
        _fill_for_older_instances(fields)
    filled = ", ".join(f"{name} = {value.format(row='')}" for name, value in fields.items())
    op.execute(f"UPDATE ledger_entries SET {filled} WHERE kind = 'settlement'")  # noqa: S608
    _refuse_changes("ledger_entries")


def _fill_for_older_instances(fields: dict[str, str]) -> None:
    """Instances of earlier releases go on booking until they are replaced."""
    steps = "".join(f"NEW.{name} := {value.format(row='NEW.')}; " for name, value in fields.items())
    op.execute(
        "CREATE FUNCTION fill_ledger_fields() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT"
        f" AS $$ BEGIN {steps}RETURN NEW; END $$"
    )
    op.execute(
        "CREATE TRIGGER fill_ledger_fields BEFORE INSERT ON ledger_entries FOR EACH ROW"
        " WHEN (NEW.kind = 'settlement' AND NEW.purpose IS NULL) EXECUTE FUNCTION fill_ledger_fields()"
    )
