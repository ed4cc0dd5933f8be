"""The schema refuses what must never happen to money, on SQLite and on PostgreSQL."""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from sqlalchemy import (
    ColumnElement,
    Connection,
    Executable,
    Table,
    delete,
    func,
    insert,
    select,
    text,
    update,
)
from sqlalchemy.exc import DBAPIError, IntegrityError

from services.billing.credits.holds.store import store_closed_months
from services.billing.subscriptions.quota_warnings import store_warning
from services.billing.subscriptions.store import set_invoice_from
from services.billing.tables import (
    APPEND_ONLY,
    BILLING_DATABASE,
    claim_holds,
    credit_notes,
    invoices,
    ledger_entries,
    limit_checks,
    metadata,
    releases,
    write_offs,
)
from shared.database import migrate, write_transaction
from tests.services.billing.kit.basics import ON_BOTH, Billing, credit, month_closed, quota_warning

pytestmark = ON_BOTH


@pytest.fixture
def billing(billing: Billing) -> Billing:
    """With a row in every append-only table."""
    billing.start()
    billing.book(credit("33.27"))
    first, *_ = billing.issue("2026-01-15")
    billing.void(first.number)
    store_warning(billing.engine, quota_warning(), billing.clock)
    set_invoice_from(billing.engine, "S-1", date(2025, 1, 1), billing.clock)
    store_closed_months(billing.engine, [month_closed("2025-11")], "sla.credits/0", 0)
    billing.book(credit("20000.00", subscription="S-2", claim={"until": None}))
    billing.claim("S-2/uptime/2025-11")
    billing.release("S-2/uptime/2025-11")
    note = {"number": "2026-000009", "subscription": "S-1", "account": "A-1", "currency": "CHF", "total": 1}
    note |= {"issued_on": date(2026, 1, 15), "issued_at": 0, "document": "{}"}
    with write_transaction(billing.engine) as connection:
        connection.execute(insert(credit_notes).values(note))
        connection.execute(insert(write_offs).values(entry=1))
        connection.execute(insert(claim_holds).values(entry=1))
    return billing


def row_of(billing: Billing, table: Table, criterion: ColumnElement[bool] | None = None) -> dict[str, Any]:
    """A row of the table, without the number that the database gives it."""
    query = select(table) if criterion is None else select(table).where(criterion)
    row = billing.read(lambda connection: dict(connection.execute(query).mappings().first() or {}))
    assert row
    return {name: value for name, value in row.items() if name != "sequence"}


def read_rows(connection: Connection, table: Table) -> list[Any]:
    return list(connection.execute(select(table)))


def insert_row(billing: Billing, table: Table, row: dict[str, Any]) -> None:
    with write_transaction(billing.engine) as connection:
        connection.execute(insert(table).values(row))


def test_the_migrated_schema_is_the_one_the_code_declares_and_migrating_again_changes_nothing(
    billing: Billing,
) -> None:
    migrate(billing.engine, BILLING_DATABASE)
    with billing.engine.connect() as connection:
        assert compare_metadata(MigrationContext.configure(connection), metadata) == []
        assert connection.execute(select(func.count()).select_from(ledger_entries)).scalar_one() == 4


def test_an_append_only_row_can_be_neither_changed_nor_deleted(billing: Billing) -> None:
    for name in APPEND_ONLY:
        table = metadata.tables[name]
        column = next(iter(table.c))
        before = billing.read(read_rows, table)
        assert before, name
        statements: list[Executable] = [update(table).values({column.name: column}), delete(table)]
        if billing.engine.dialect.name == "postgresql":
            statements.append(text(f"TRUNCATE {name} CASCADE"))
        for statement in statements:
            with (
                pytest.raises(DBAPIError, match="append-only"),
                write_transaction(billing.engine) as connection,
            ):
                connection.execute(statement)
        assert billing.read(read_rows, table) == before


@pytest.mark.parametrize(
    "changed",
    [
        pytest.param({"journal_offset": 99}, id="another record of the same revision"),
        pytest.param({"revision": 2, "period": "2025-12"}, id="the same record of another revision"),
    ],
)
def test_a_credit_booked_twice_is_impossible_by_constraint(
    billing: Billing, changed: dict[str, object]
) -> None:
    row = row_of(billing, ledger_entries, ledger_entries.c.kind == "credit")
    with pytest.raises(IntegrityError):
        insert_row(billing, ledger_entries, {**row, **changed})


def test_a_deduction_is_reversed_at_most_once_by_constraint(billing: Billing) -> None:
    row = row_of(billing, ledger_entries, ledger_entries.c.kind == "reversal")
    with pytest.raises(IntegrityError):
        insert_row(billing, ledger_entries, row)


@pytest.mark.parametrize("same", ["release_key", "through_entry"])
def test_a_hold_is_released_once_and_a_key_used_once_by_constraint(billing: Billing, same: str) -> None:
    row = row_of(billing, releases)
    first = billing.read(
        lambda connection: connection.execute(select(func.min(limit_checks.c.entry))).scalar()
    )
    new = {"release_key": "R-2", "through_entry": first}
    insert_row(billing, releases, {**row, **new})
    with pytest.raises(IntegrityError):
        insert_row(billing, releases, {**row, **new, same: row[same]})


def test_a_revision_is_checked_once_and_a_hold_names_its_limit_by_constraint(billing: Billing) -> None:
    row = row_of(billing, limit_checks, limit_checks.c.hold_reason.is_not(None))
    is_deduction = ledger_entries.c.kind == "deduction"
    deduction = billing.read(
        lambda connection: connection.execute(select(ledger_entries.c.sequence).where(is_deduction)).scalar()
    )
    with pytest.raises(IntegrityError):
        insert_row(billing, limit_checks, row)
    for wrong in (
        {"credit_limit": None},
        {"hold_reason": None},
        {"hold_reason": "held-credit"},
        {"hold_reason": "somehow"},
    ):
        with pytest.raises(IntegrityError):
            insert_row(billing, limit_checks, {**row, "entry": deduction, **wrong})


def test_an_invoice_below_zero_is_impossible_by_constraint(billing: Billing) -> None:
    row = {**row_of(billing, invoices), "number": "2026-999999", "edition": 9}
    for wrong in ({"total": -1}, {"held": -1}):
        with pytest.raises(IntegrityError):
            insert_row(billing, invoices, {**row, **wrong})
