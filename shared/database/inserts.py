"""Inserts and upserts that work alike on SQLite and PostgreSQL."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

from sqlalchemy import ColumnElement, Connection, Executable, Table
from sqlalchemy.dialects import postgresql, sqlite


def insert_missing(
    connection: Connection,
    table: Table,
    rows: Sequence[Mapping[str, Any]],
    unique: Sequence[str] | None = None,
) -> list[Any]:
    """Inserts the rows whose key `table` does not have yet, and leaves those that it has as they are.

    The key is the primary key, or the columns `unique`, which must have a unique index. Returns the first
    column of the primary key of each row that was inserted.
    """
    if not rows:
        return []
    statement = _build_insert_missing(connection.dialect.name, table, tuple(unique or ()))
    return list(connection.execute(statement, [dict(row) for row in rows]).scalars())


@cache  # building it takes longer than running it
def _build_insert_missing(dialect: str, table: Table, unique: tuple[str, ...]) -> Executable:
    key = list(table.primary_key.columns)
    names = unique or [column.name for column in key]
    return _insert(dialect, table).on_conflict_do_nothing(index_elements=names).returning(key[0])


def upsert(
    connection: Connection,
    table: Table,
    values: Mapping[str, Any],
    only_if: ColumnElement[bool] | None = None,
) -> bool:
    """Inserts a row, or updates the row with the same primary key. With `only_if`, an existing row is updated
    only if it meets that criterion. Returns whether anything was written."""
    key = [column.name for column in table.primary_key.columns]
    statement = (
        _insert(connection.dialect.name, table)
        .values(**values)
        .on_conflict_do_update(
            index_elements=key,
            set_={name: value for name, value in values.items() if name not in key},
            where=only_if,
        )
    )
    return connection.execute(statement.returning(*table.primary_key.columns)).one_or_none() is not None


def insert_all(connection: Connection, table: Table, rows: Sequence[Mapping[str, Any]]) -> None:
    """Inserts `rows` in order, as one batch. All rows must have the same columns."""
    if rows:
        connection.execute(table.insert(), rows)


def upsert_all(
    connection: Connection, table: Table, rows: Sequence[Mapping[str, Any]], rising: str | None = None
) -> None:
    """Upserts `rows` in order, as one batch. All rows must have the same columns. If `rising` names a column,
    an existing row is updated only if the new value of that column is higher."""
    if rows:
        connection.execute(_build_upsert(connection.dialect.name, table, tuple(rows[0]), rising), rows)


@cache  # building it takes longer than running it
def _build_upsert(dialect: str, table: Table, columns: tuple[str, ...], rising: str | None) -> Executable:
    key = [column.name for column in table.primary_key.columns]
    statement = _insert(dialect, table)
    new = statement.excluded
    changes = {name: new[name] for name in columns if name not in key}
    only_if = None if rising is None else table.c[rising] < new[rising]
    return statement.on_conflict_do_update(index_elements=key, set_=changes, where=only_if)


def _insert(dialect: str, table: Table) -> postgresql.Insert | sqlite.Insert:
    if dialect == "postgresql":
        return postgresql.insert(table)
    return sqlite.insert(table)
