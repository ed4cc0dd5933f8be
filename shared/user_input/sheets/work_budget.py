"""Limits the total work of reading a table, because a small file can expand to a huge amount of data."""

from __future__ import annotations

import re
from collections.abc import Sequence

from shared.user_input.errors import TableUnreadable

MAX_STEPS = 4_000_000
"""Enough steps for a workbook with 500,000 filled cells, or with a million rows that all have a format."""

_FREE_STEPS = 500_000
_STEPS_PER_BYTE = 10
"""The steps allowed for each byte of the file. Only a highly repetitive file needs more."""
_STACKED_ACCENTS = re.compile(r"[^\w\0-\x7f]{30,}")


class WorkBudget:
    """Counts the work of reading a table, in steps. An XML element or a filled cell is one step, and other
    work is weighted by its time or memory. Readers pay in advance, so a huge file is refused early."""

    def __init__(self, file_bytes: int) -> None:
        self._left = min(MAX_STEPS, _FREE_STEPS + _STEPS_PER_BYTE * file_bytes)

    def spend(self, steps: int) -> None:
        """Deducts `steps` from the budget. Raises TableUnreadable once the budget is exceeded."""
        self._left -= steps
        if self._left < 0:
            raise TableUnreadable(
                "has too many cells, empty rows, formats or long texts; "
                "save only the rows and columns that you need as CSV, or split it"
            )

    def spend_on_cells(self, cells: Sequence[str], times: int = 1) -> None:
        """Deducts the cost of storing and cleaning `cells`. Long text costs extra, because matching patterns
        and ordering accents can take quadratic time."""
        empty, length = cells.count(""), sum(map(len, cells))
        self.spend(times * (len(cells) - empty + empty // 3 + length // 8 + length**2 // 100_000))
        if length > 200 and not (text := " ".join(cells)).isascii():
            self.spend(times * sum(len(run) ** 2 // 100 for run in _STACKED_ACCENTS.findall(text)))
