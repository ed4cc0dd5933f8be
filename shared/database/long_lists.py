"""Statements about more values than the database takes as parameters of one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Select

MAX_IN_QUERY = 500
"""How many values one statement may name."""


def in_parts(values: Iterable[Any]) -> Iterator[list[Any]]:
    """The values in order, in lists that are short enough for one statement."""
    ordered = sorted(values)
    return (ordered[start : start + MAX_IN_QUERY] for start in range(0, len(ordered), MAX_IN_QUERY))


def select_in(
    connection: Connection, query: Select[*tuple[Any, ...]], column: ColumnElement[Any], values: Iterable[Any]
) -> list[Row[*tuple[Any, ...]]]:
    """The rows of `query` in which `column` has one of the values."""
    return [row for part in in_parts(values) for row in connection.execute(query.where(column.in_(part)))]
