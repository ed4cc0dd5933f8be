"""Reads the rows of an Excel workbook's sheets. Each cell becomes the text that a user sees in it.

openpyxl's own reader is not used: it builds objects for every row, style and range, with no limit.
"""

from __future__ import annotations

import posixpath
from bisect import bisect_right
from collections.abc import Callable
from operator import itemgetter
from typing import NamedTuple
from zipfile import ZipFile

from openpyxl.styles.numbers import BUILTIN_FORMATS
from openpyxl.utils.cell import column_index_from_string, range_boundaries
from openpyxl.utils.datetime import MAC_EPOCH, WINDOWS_EPOCH, from_ISO8601

from shared.user_input.errors import TableUnreadable
from shared.user_input.numbers import ExactNumber, MergedNumber
from shared.user_input.sheets.work_budget import WorkBudget
from shared.user_input.sheets.xlsx_archive import (
    Attributes,
    Handler,
    XmlPart,
    check_size,
    open_archive,
    read_elements,
)
from shared.user_input.sheets.xlsx_numbers import format_time, make_formatter
from shared.user_input.sheets.xlsx_text import RichText, TextReader, read_struck_fonts

_TRUE = ("1", "true")
_FORMAT_STEPS = 50
_RANGE_STEPS = 10
_MIN_HEIGHT = 2
"""In points. A row that somebody has dragged shut may keep a height of a pixel or two."""


class Worksheet(NamedTuple):
    """`rows` has the number and the cells of each row that is not empty. `hidden` has the numbers of those
    that are hidden or have a struck-through cell, each with whether it is struck."""

    rows: list[tuple[int, list[str]]]
    hidden: dict[int, bool]


def read_sheets(
    data: bytes, max_rows: int, max_columns: int, budget: WorkBudget | None = None
) -> dict[str, Worksheet]:
    """Returns the rows of each visible sheet, keyed by the sheet's title. Raises TableUnreadable."""
    try:
        with ZipFile(open_archive(data, max_rows)) as archive:
            workbook = _Workbook(archive, budget or WorkBudget(len(data)))
            return {
                title: _SheetReader(workbook, max_rows, max_columns).read(part)
                for title, part in workbook.sheets.items()
            }
    except TableUnreadable:
        raise
    except Exception as error:  # whatever the zip and XML parsers raise, or a reference to nothing
        raise TableUnreadable("is damaged, or no Excel workbook; save it again as xlsx or CSV") from error


class _Workbook:
    """The visible `sheets`, and the strings and styles that their cells refer to."""

    def __init__(self, archive: ZipFile, budget: WorkBudget) -> None:
        self.budget, self.filled_cells = budget, 0
        name = next(one for one in archive.namelist() if one.endswith("workbook.xml"))
        folder, file = posixpath.split(name)
        sheets, settings, calculation = read_elements(
            archive, name, budget, "sheets/sheet", "workbook/workbookPr", "workbook/calcPr"
        )
        self._epoch = MAC_EPOCH if any(one.get("date1904") in _TRUE for one in settings) else WINDOWS_EPOCH
        self.awaits_calculation = any(one.get("fullCalcOnLoad") == "1" for one in calculation)
        relations = posixpath.join(folder, "_rels", f"{file}.rels")
        (links,) = read_elements(archive, relations, budget, "Relationships/Relationship")
        without_cells = {"", *(one["Id"] for one in links if one["Type"].endswith("chartsheet"))}
        paths = {one["Id"]: posixpath.join("/", folder, one["Target"]) for one in links}
        self.sheets = {
            sheet["name"]: XmlPart(archive, posixpath.normpath(paths[link])[1:], budget)
            for sheet in sheets
            for key, link in sheet.items()
            if key.endswith(":id")
            and link not in without_cells
            and sheet.get("state", "visible") == "visible"
        }
        self.strings = self._read_strings(archive)
        self._formats, self.struck_styles = ["General"], set[int]()
        if (styles := posixpath.join(folder, "styles.xml")) in archive.namelist():
            self._read_styles(archive, styles)
        self._formatters: dict[str, Callable[[float], str]] = {}

    def format_number(self, value: float, style: int) -> str:
        code = self._formats[style]
        if code not in self._formatters:
            self.budget.spend(_FORMAT_STEPS + len(code) + len(code) ** 2 // 100)
            self._formatters[code] = make_formatter(code, self._epoch)
        return self._formatters[code](value)

    def _read_strings(self, archive: ZipFile) -> list[str | RichText]:
        strings, text = list[str | RichText](), TextReader(self.budget)
        (parts,) = read_elements(archive, "[Content_Types].xml", self.budget, "Types/Override")
        if shared := next((one for one in parts if one["ContentType"].endswith("sharedStrings+xml")), None):
            part = XmlPart(archive, shared["PartName"][1:], self.budget)
            part.parse({**text.handlers, "si": lambda *_: strings.append(text.take())})
        return strings

    def _read_styles(self, archive: ZipFile, name: str) -> None:
        custom, styles = read_elements(archive, name, self.budget, "numFmts/numFmt", "cellXfs/xf")
        codes = BUILTIN_FORMATS | {int(one["numFmtId"]): one["formatCode"] for one in custom}
        self._formats = [codes.get(int(one.get("numFmtId", 0)), "General") for one in styles] or ["General"]
        fonts = read_struck_fonts(XmlPart(archive, name, self.budget))
        self.struck_styles = {index for index, one in enumerate(styles) if int(one.get("fontId", 0)) in fonts}


class _SheetReader:
    """Collects the filled cells of one sheet while its XML is parsed. Rows and cells may lack an address."""

    def __init__(self, workbook: _Workbook, max_rows: int, max_columns: int) -> None:
        self._workbook, self._max_rows, self._max_columns = workbook, max_rows, max_columns
        self._rows: list[tuple[int, list[str]]] = []
        self._cells: list[str] = []
        self._hidden: dict[int, bool] = {}
        self._struck: dict[int, int] = {}
        """The struck-through cells of each row that has any, as one bit for each column."""
        self._number = self._column = self._struck_columns = 0
        self._inline, self._value = TextReader(workbook.budget), TextReader(workbook.budget)
        self._has_formula = self._has_plain_cell = False

    def read(self, part: XmlPart) -> Worksheet:
        values: dict[str, Handler] = {**self._inline.handlers, "v": self._value.add, "f": self._end_formula}
        part.parse({**values, "c": self._end_cell, "row": self._end_row, "mergeCell": self._fill_down})
        return Worksheet(self._rows, self._hidden)

    def _end_formula(self, _parent: str, _formula: Attributes, _text: str) -> None:
        self._has_formula = True

    def _end_cell(self, _parent: str, cell: Attributes, _text: str) -> None:
        letters = cell.get("r", "").rstrip("0123456789")
        self._column = column_index_from_string(letters) if letters else self._column + 1
        inline, stored = self._inline.take(), self._value.take()
        value = inline if cell.get("t") == "inlineStr" else stored
        if self._has_formula:
            self._has_formula = False
            is_text = cell.get("t") in ("str", "inlineStr")
            # XlsxWriter, and so pandas, stores 0 as the result of every formula.
            if (value == "0" and self._workbook.awaits_calculation) or not (value or is_text):
                raise TableUnreadable("has formulas without results; open it in a spreadsheet, and save it")
        if value and cell.get("t") == "s":
            value = self._workbook.strings[int(str(value))]
        is_struck = bool(value) and int(cell.get("s") or 0) in self._workbook.struck_styles
        if isinstance(value, RichText):
            value, is_struck = value.in_struck_cell if is_struck else value.in_plain_cell
        if value and (text := self._read_value(value, cell)):
            if self._column > self._max_columns:
                raise TableUnreadable(
                    f"has more than {self._max_columns} columns; delete those that are not needed"
                )
            self._workbook.filled_cells += 1
            check_size(len(self._rows) + 1, self._workbook.filled_cells, self._max_rows)
            _put_cell(self._cells, self._column, text)
            self._has_plain_cell |= "s" not in cell
            if is_struck and not text.isspace():
                self._struck_columns |= 1 << self._column

    def _read_value(self, value: str, cell: Attributes) -> str:
        match cell.get("t", "n"):
            case "n":
                number = int(value) if value.lstrip("-").isdigit() else float(value)
                return self._workbook.format_number(number, int(cell.get("s") or 0))
            case "b":
                return "true" if value.strip() in _TRUE else "false"
            case "d" if (moment := from_ISO8601(value)) is not None:
                return format_time(moment)
            case _:
                return value

    def _end_row(self, _parent: str, row: Attributes, _text: str) -> None:
        self._number, self._column = int(float(row["r"])) if "r" in row else self._number + 1, 0
        if self._cells:
            self._workbook.budget.spend_on_cells(self._cells)
            self._rows.append((self._number, self._cells))
            if self._struck_columns:
                self._struck[self._number] = self._struck_columns
            # LibreOffice gives a row's style to the cells that have none.
            is_styled = self._has_plain_cell and int(row.get("s", -1)) in self._workbook.struck_styles
            if (is_struck := is_styled or bool(self._struck_columns)) or _is_hidden(row):
                self._hidden[self._number] = is_struck
            self._cells, self._struck_columns, self._has_plain_cell = [], 0, False

    def _fill_down(self, _parent: str, merged: Attributes, _text: str) -> None:
        """Copies a merged cell's value into the other rows that it spans. Only the first row stores it."""
        rows, budget = self._rows, self._workbook.budget
        budget.spend(_RANGE_STEPS)
        column, top, _, bottom = (one or 0 for one in range_boundaries(merged["ref"]))
        first, last = (bisect_right(rows, one, key=itemgetter(0)) for one in (top, bottom))
        if 0 < first < last and rows[first - 1][0] == top and 0 < column <= len(rows[first - 1][1]):
            text = rows[first - 1][1][column - 1]
            text = MergedNumber(text) if isinstance(text, ExactNumber) else text
            budget.spend_on_cells([*[""] * column, text or " "], times=last - first)
            for _, cells in rows[first:last]:
                _put_cell(cells, column, text)
            if self._struck.get(top, 0) >> column & 1:
                self._hidden.update((number, True) for number, _ in rows[first:last])


def _is_hidden(row: Attributes) -> bool:
    """Whether the row's own attributes hide it, as filters and collapsed groups do too."""
    return row.get("hidden") in _TRUE or float(row.get("ht") or _MIN_HEIGHT) < _MIN_HEIGHT


def _put_cell(cells: list[str], column: int, text: str) -> None:
    cells += [""] * (column - len(cells))
    cells[column - 1] = text
