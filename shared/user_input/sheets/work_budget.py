"""One limit on the work of reading a table, because a small file can stand for a great deal."""

from __future__ import annotations

import re
from collections.abc import Sequence

from shared.user_input.errors import TableUnreadable

MAX_STEPS = 4_000_000
"""Enough for a workbook with 500,000 filled cells, or for one whose million rows all have a format."""

_FREE_STEPS = 500_000
_STEPS_PER_BYTE = 10
"""Only a file that repeats itself packs more work than this into a byte."""
_STACKED_ACCENTS = re.compile(r"[^\w\0-\x7f]{30,}")


class WorkBudget:
    """Counts steps: one is an XML element or a filled cell, and other work counts by its cost in time or
    memory. Readers spend before they work, so that a file beyond the limit is refused early."""

    def __init__(self, file_bytes: int) -> None:
        self._left = min(MAX_STEPS, _FREE_STEPS + _STEPS_PER_BYTE * file_bytes)

    def spend(self, steps: int) -> None:
        """Raises TableUnreadable once the limit is exceeded."""
        self._left -= steps
        if self._left < 0:
            raise TableUnreadable(
                "has too many cells, empty rows, formats or long texts; "
                "save only the rows and columns that you need as CSV, or split it"
            )

    def spend_on_cells(self, cells: Sequence[str], times: int = 1) -> None:
        """Pays for keeping and cleaning cells. Long text costs more than its share: matching patterns and
        ordering accents can take quadratic time."""
        empty, length = cells.count(""), sum(map(len, cells))
        self.spend(times * (len(cells) - empty + empty // 3 + length // 8 + length**2 // 100_000))
        if length > 200 and not (text := " ".join(cells)).isascii():
            self.spend(times * sum(len(run) ** 2 // 100 for run in _STACKED_ACCENTS.findall(text)))
