"""The rows of an Excel workbook's sheets, each cell as text that says what its owner sees in it."""

from __future__ import annotations

import re
import warnings
from bisect import bisect_right
from contextlib import closing
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import lru_cache
from operator import itemgetter
from typing import Any, NamedTuple

from openpyxl import load_workbook
from openpyxl.cell.read_only import ReadOnlyCell
from openpyxl.worksheet._reader import WorkSheetParser

from shared.user_input.durations import UNITS
from shared.user_input.errors import TableUnreadable
from shared.user_input.numbers import ExactCents, ExactNumber, MergedNumber, find_currency
from shared.user_input.xlsx_archive import open_archive

_DIGITS_KEPT = 15
_LITERALS = re.compile(r'"[^"]*"|\[[^\]]*\]|\\.|[_*].')
_FORMAT_PART = re.compile(r'(0)|"([^"]*)"|\\(.)|\[[^\]]*\]|[_*].|(.)')
_ESCAPED_CONTROL = re.compile(r"_x(00[01][0-9A-Fa-f])_")

SheetRows = list[tuple[int, list[str]]]
"""The number and the cells of each row that has any."""


class _Format(NamedTuple):
    """`unit` is a currency or a unit of time. `pattern` is "S-{}{}{}" for a format that shows 42 as S-042."""

    digits: str
    unit: str | None
    pattern: str | None


def read_sheets(data: bytes, max_rows: int, max_columns: int) -> dict[str, SheetRows]:
    """The visible sheets by their titles. Raises TableUnreadable."""
    try:
        file = open_archive(data, max_rows)
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", module="openpyxl")  # about what it would lose when saving
            with closing(load_workbook(file, read_only=True, keep_links=False)) as workbook:
                visible = (sheet for sheet in workbook.worksheets if sheet.sheet_state == "visible")
                return {sheet.title: _read_rows(sheet, max_columns) for sheet in visible}
    except TableUnreadable:
        raise
    except Exception as error:  # the library passes on whatever its zip and XML parsers raise
        raise TableUnreadable("is damaged, or no Excel workbook; save it again as xlsx or CSV") from error


def _read_rows(sheet: Any, max_columns: int) -> SheetRows:
    # `iter_rows` would make up every empty row and cell before the last one, and hides which are merged.
    rows, workbook = [], sheet.parent
    with sheet._get_source() as source:
        parser: Any = WorkSheetParser(
            source,
            sheet._shared_strings,
            data_only=True,
            epoch=workbook.epoch,
            date_formats=workbook._date_formats,
            timedelta_formats=workbook._timedelta_formats,
        )
        for number, cells in parser.parse():
            parser.row_dimensions.clear()
            texts = {
                cell["column"]: text
                for cell in cells
                if cell["value"] is not None and (text := _read_cell(ReadOnlyCell(sheet, **cell)))
            }
            if max(texts, default=0) > max_columns:
                raise TableUnreadable(
                    f"has more than {max_columns} columns; delete those that are not needed"
                )
            if texts:
                rows.append((number, [texts.get(column + 1, "") for column in range(max(texts))]))
    for merged in parser.merged_cells.mergeCell if parser.merged_cells else ():
        first, last = (bisect_right(rows, one, key=itemgetter(0)) for one in (merged.min_row, merged.max_row))
        if 0 < first < last and rows[first - 1][0] == merged.min_row:
            _fill_down(rows[first - 1 : last], merged.min_col - 1)
    return rows


def _fill_down(rows: SheetRows, place: int) -> None:
    """A merged cell is stored in its first row alone, but stands beside all of them."""
    (_, first), *others = rows
    if place < len(first):
        text = MergedNumber(first[place]) if isinstance(first[place], ExactNumber) else first[place]
        for _, cells in others:
            cells += [""] * (place + 1 - len(cells))
            cells[place] = text


def _read_cell(cell: Any) -> str:
    match cell.value:
        case str(value):
            return _ESCAPED_CONTROL.sub(lambda found: chr(int(found[1], 16)), value)
        case bool(value):
            return str(value).lower()
        case int(value) | float(value):
            return _read_number(value, cell.number_format or "")
        case datetime() as value:
            return value.date().isoformat() if value.time() == time() else value.isoformat(" ")
        case date() | time() as value:
            return value.isoformat()
        case timedelta() as value:
            return ExactNumber(f"{value.total_seconds():.3f} s")
        case value:
            return str(value)


def _read_number(value: float, number_format: str) -> str:
    if abs(value) >= 10**_DIGITS_KEPT:
        return f"{Decimal(value):.5E}"  # as in CSV, where it shows that the last digits are lost
    digits, unit, pattern = _read_format(number_format)
    exact = Decimal(value if isinstance(value, int) else f"{value:.{_DIGITS_KEPT}g}")
    if "%" in digits:
        return ExactNumber(f"{(exact * 100).normalize():f}%")
    text = f"{exact.normalize():f}"
    if pattern and text.isdigit():
        places = pattern.count("{}")
        text = text.zfill(places)  # the postal code 01067
        split = len(text) - places + 1
        text = pattern.format(text[:split], *text[split:])
        if not text.isdigit():
            return text
    kind = ExactCents if re.search(r"\.00(?![0#?])", digits) else ExactNumber
    return kind(f"{text} {unit}" if unit else text)


@lru_cache(maxsize=256)
def _read_format(number_format: str) -> _Format:
    """A bare $ is whichever currency the reader's computer has."""
    positive = number_format.partition(";")[0]
    digits = _LITERALS.sub("", positive).strip()
    parts = _FORMAT_PART.findall(positive)
    shown = "".join("{}" if zero else re.sub("[{}]", "", "".join(texts)) for zero, *texts in parts).strip()
    if symbol := re.search(r"\[\$([^\]-]+)", positive):
        return _Format(digits, find_currency(symbol[1]), None)
    word = shown.replace("General", "").strip("{}#?.,'’-– ")
    if word.lower() in UNITS and not shown.startswith(word):
        return _Format(digits, word, None)
    is_prefix = shown.startswith(f"{word}-")  # the ALL of ALL-0042 is no currency
    if "$" in word or (not is_prefix and find_currency(word)):
        return _Format(digits, find_currency(word.replace("$", "")), None)
    is_id = re.fullmatch(r"[-/ ]*0[-/ 0]*", digits) and shown.endswith("{}")
    return _Format(digits, None, shown if is_id else None)
