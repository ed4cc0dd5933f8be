"""Cuts a list into pages."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from urllib.parse import urlencode


def cut_page[Row](
    rows: list[Row], most: int, following: Callable[[Row], Mapping[str, object]]
) -> tuple[list[Row], str]:
    """Returns the first `most` rows, and the query string of the next page or "". Pass up to `most` + 1 rows:
    the extra row shows that a next page exists. `following` builds the query from the last returned row."""
    return rows[:most], urlencode(following(rows[most - 1])) if len(rows) > most else ""
