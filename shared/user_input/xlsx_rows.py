"""The rows of an Excel workbook's sheets, each cell as text that says what its owner sees in it."""

from __future__ import annotations

import io
import re
import warnings
from contextlib import closing
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import lru_cache
from typing import Any
from zipfile import ZipFile

from openpyxl import load_workbook

from shared.user_input.errors import TableUnreadable
from shared.user_input.numbers import ExactNumber, find_currency

MAX_UNPACKED_BYTES = 60_000_000

_NEVER_CALCULATED = re.compile(rb'<c (?![^<>]*t="str")[^<>]*><f[^<>]*>[^<]*</f>(?:<v ?/>|<v></v>)?</c>')
"""A formula that a program wrote without its result. It would read as an empty cell."""
_LITERALS = re.compile(r'"[^"]*"|\[[^\]]*\]|\\.|[_*].')

SheetRows = list[tuple[int, list[str]]]
"""The number and the cells of each row that has any."""


def read_sheets(data: bytes, max_rows: int, max_columns: int) -> dict[str, SheetRows]:
    """The visible sheets by their titles. Raises TableUnreadable."""
    try:
        _check_archive(data, max_rows)
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", module="openpyxl")  # about what it would lose when saving
            with closing(load_workbook(io.BytesIO(data), read_only=True, data_only=True)) as workbook:
                visible = (sheet for sheet in workbook.worksheets if sheet.sheet_state == "visible")
                return {sheet.title: _read_rows(sheet, max_columns) for sheet in visible}
    except TableUnreadable:
        raise
    except Exception as error:  # the library passes on whatever its zip and XML parsers raise
        raise TableUnreadable("is damaged, or no Excel workbook; save it again as xlsx or CSV") from error


def _check_archive(data: bytes, max_rows: int) -> None:
    with ZipFile(io.BytesIO(data)) as archive:
        files = archive.infolist()
        if sum(file.file_size for file in files) > MAX_UNPACKED_BYTES:
            most = MAX_UNPACKED_BYTES // 1_000_000
            raise TableUnreadable(f"is larger than {most} MB when unpacked; save the one sheet as CSV")
        if not any(file.filename.endswith("workbook.xml") for file in files):
            raise TableUnreadable("is no Excel workbook; save it as xlsx or CSV")
        for file in files:
            xml = archive.read(file) if "worksheets/" in file.filename else b""
            if xml.count(b"</row>") > max_rows:
                raise TableUnreadable(f"has a sheet with more than {max_rows:,} rows; split it")
            if _NEVER_CALCULATED.search(xml):
                raise TableUnreadable("has formulas without results; open it in a spreadsheet, and save it")


def _read_rows(sheet: Any, max_columns: int) -> SheetRows:
    sheet.reset_dimensions()  # some programs state too few rows there, and the others would be lost
    rows = []
    for number, cells in enumerate(sheet.iter_rows(), 1):
        if any(cell.value is not None for cell in cells[max_columns:]):
            raise TableUnreadable(f"has more than {max_columns} columns; delete those that are not needed")
        if any(texts := [_read_cell(cell) for cell in cells[:max_columns]]):
            rows.append((number, texts))
    return rows


def _read_cell(cell: Any) -> str:
    match cell.value:
        case None:
            return ""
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


def _read_number(value: float, number_format: str) -> ExactNumber:
    digits, currency = _read_format(number_format)
    exact = Decimal(value if isinstance(value, int) else f"{value:.15g}")  # Excel keeps 15 digits
    if "%" in digits:
        return ExactNumber(f"{(exact * 100).normalize():f}%")
    text = f"{exact.normalize():f}"
    if re.fullmatch("0+", digits) and text.isdigit():
        text = text.zfill(len(digits))  # the postal code 01067
    number = ExactNumber(f"{text} {currency}" if currency else text)
    number.shows_cents = re.search(r"\.00(?![0#?])", digits) is not None
    return number


@lru_cache(maxsize=256)
def _read_format(number_format: str) -> tuple[str, str | None]:
    """A format's digits, and the currency that it names. A bare $ is whichever currency the reader's computer
    has."""
    positive = number_format.partition(";")[0]
    named = re.search(r'\[\$([^\]-]+)|"([^"$]+)"|([€£])', positive)
    return _LITERALS.sub("", positive).strip(), find_currency("".join(named.groups(""))) if named else None
