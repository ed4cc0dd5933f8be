"""A row of the benchmarks' page."""

from __future__ import annotations

from typing import NamedTuple

DATABASES = {"sqlite": "SQLite", "postgresql": "PostgreSQL"}
"""The kinds of database that are measured, with their names on the page."""


class Row(NamedTuple):
    """A description of what was measured, and the result with its unit."""

    what: str
    measured: str
