"""Queries with more values than fit into one SQL statement, or with thousands of result rows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Select, Text, func, select

MAX_IN_QUERY = 500
"""The maximum number of values in one statement's IN list."""


def in_parts(values: Iterable[Any]) -> Iterator[list[Any]]:
    """Sorts the values and splits them into lists that are short enough for one statement."""
    ordered = sorted(values)
    return (ordered[start : start + MAX_IN_QUERY] for start in range(0, len(ordered), MAX_IN_QUERY))


def select_in(
    connection: Connection, query: Select[*tuple[Any, ...]], column: ColumnElement[Any], values: Iterable[Any]
) -> list[Row[*tuple[Any, ...]]]:
    """The rows of `query` in which `column` has one of the values."""
    return [row for part in in_parts(values) for row in connection.execute(query.where(column.in_(part)))]


def select_json(connection: Connection, query: Select[*tuple[Any, ...]]) -> str:
    """Has the database write the rows of `query` as JSON: an array for one column, an object for two."""
    columns, is_sqlite = query.subquery().c, connection.dialect.name == "sqlite"
    names = ("json_group_array", "json_group_object") if is_sqlite else ("json_agg", "json_object_agg")
    aggregate, empty = (names[0], "[]") if len(columns) == 1 else (names[1], "{}")
    return connection.scalar(select(getattr(func, aggregate)(*columns).cast(Text))) or empty
