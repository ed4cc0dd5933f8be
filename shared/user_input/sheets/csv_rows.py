"""Splits a CSV file into rows, detecting its delimiter and skipping any lines above its header."""

from __future__ import annotations

import csv
import io
from collections.abc import Callable, Iterator, Sequence

from msgspec import Struct

from shared.user_input.errors import TableUnreadable

MAX_TITLE_ROWS = 100
"""How many rows at the top of a file are searched for the header."""
_DELIMITERS = ";,\t|"


class CsvRow(Struct, frozen=True):
    """A row, the `line` on which it begins, and its `text` in the file."""

    line: int
    cells: Sequence[str]
    text: str


def split_lines(text: str) -> list[str]:
    """Returns the lines with their endings. Unlike `str.splitlines`, splits only at LF, CRLF and CR."""
    return io.StringIO(text, newline="").readlines()


def find_header(
    lines: Sequence[str],
    count_known: Callable[[Sequence[str]], int],
    within: int = MAX_TITLE_ROWS,
    enough: int | None = None,
) -> tuple[int, str] | None:
    """Returns (line index, delimiter) of the header: the first line that names the most known columns, or
    None if no line names any. The search stops early at a line that names `enough` columns."""
    best, most = None, 0
    for index in range(min(within, len(lines))):
        for delimiter in _DELIMITERS:
            following = lines[index : index + MAX_TITLE_ROWS]  # a header may have line breaks
            try:
                known = count_known(next(csv.reader(following, delimiter=delimiter, skipinitialspace=True)))
            except csv.Error:
                continue
            if known == enough:
                return index, delimiter
            if known > most:
                best, most = (index, delimiter), known
    return best


def split_rows(lines: Sequence[str], start: int, delimiter: str) -> list[CsvRow]:
    """Parses `lines` into rows, starting at the index `start`. Raises TableUnreadable."""
    return list(iterate_rows(lines, start, delimiter))


def iterate_rows(lines: Sequence[str], start: int, delimiter: str) -> Iterator[CsvRow]:
    """Like `split_rows`, but holds the cells of one row at a time."""
    # Without `strict`, a quote that is never closed would swallow all rows after it.
    reader = csv.reader(lines[start:], delimiter=delimiter, strict=True, skipinitialspace=True)
    while (first := start + reader.line_num) < len(lines):
        try:
            cells = next(reader)
        except csv.Error as error:
            line = lines[first]
            if (
                start + reader.line_num > first + 1
                or line.count('"') % 2
                or len(line) > csv.field_size_limit()
            ):
                raise TableUnreadable(
                    f"is no CSV file: {error}; correct the row on line {first + 1}"
                ) from error
            # Something follows a closing quote, as in `"Rose" AG`. Spreadsheets read that, too.
            cells = next(csv.reader([line], delimiter=delimiter, skipinitialspace=True))
        yield CsvRow(first + 1, cells, "".join(lines[first : start + reader.line_num]))
