"""The question whether a workbook's hidden and struck-through rows are imported. People use both for rows
that no longer count, but a forgotten filter also hides rows that do."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Literal

from garant.errors import OperatorError

HiddenRows = Literal["skip", "skip-struck", "import"]
_MAX_RANGES = 100


class HiddenRowsUndecided(OperatorError):
    """The user must say whether the hidden or struck-through rows with the numbers `lines` are imported."""

    def __init__(self, lines: Sequence[int]) -> None:
        super().__init__(
            f"Nothing was imported. The workbook has rows that are hidden or have struck-through text "
            f"({len(lines)} in all): {format_lines(lines)}. Add --hidden-rows skip to leave them out, "
            "--hidden-rows skip-struck to leave out only the struck ones, or --hidden-rows import."
        )
        self.lines = list(lines)


def format_lines(lines: Sequence[int]) -> str:
    """Writes ascending row numbers like "3, 7–9". A very long list ends with an ellipsis."""
    runs = ([line for _, line in run] for _, run in groupby(enumerate(lines), lambda one: one[1] - one[0]))
    ranges = [f"{run[0]}–{run[-1]}" if run[1:] else str(run[0]) for run in runs]
    return ", ".join(ranges[:_MAX_RANGES]) + (", …" if ranges[_MAX_RANGES:] else "")
