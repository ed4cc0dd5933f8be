"""The column in which a table notes who inserted a row."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Column, String

from garant.client.author import AUTHOR_LENGTH, current_author


def author_column() -> Column[Any]:
    """A column with the staff id of whoever inserted the row."""
    return Column("author", String(AUTHOR_LENGTH), default=current_author)
