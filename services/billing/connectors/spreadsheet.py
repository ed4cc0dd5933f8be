"""A CSV file that people edit and save with a spreadsheet program, and the amounts in its cells.

Rows that Garant does not change keep their bytes, and the file keeps its encoding, delimiter and columns.
"""

from __future__ import annotations

import csv
import io
import re
import unicodedata
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE
from collections.abc import Mapping, Sequence

from msgspec import Struct

from shared.money import Amount, parse_amount

_DELIMITERS = ";,\t|"
_BOMS = {BOM_UTF8: "utf-8", BOM_UTF16_LE: "utf-16-le", BOM_UTF16_BE: "utf-16-be"}
_BOM = "\ufeff"
_FORMULA = ("=", "+", "-", "@")
_SIGNS = {"CHF": ("SFr.", "Fr.", "Fr"), "EUR": ("€",), "USD": ("US$", "$"), "GBP": ("£",)}
_NUMBER = re.compile(
    r"(?P<whole>\d+|[1-9]\d{0,2}(?P<group>[.,'’])\d{3}(?:(?P=group)\d{3})*)"
    r"(?:(?P<point>[.,])(?P<decimals>\d{1,2}|\d\d0{2,}|-{1,2}))?",
    re.ASCII,
)
"""Three digits after a point or comma are never decimals."""


class SheetUnreadable(ValueError):
    """The file is not the table that it was. The message follows the file's name, and says what to do."""


class SheetRow(Struct, frozen=True):
    """A row, the `line` on which it begins, and its `text` in the file."""

    line: int
    cells: Sequence[str]
    text: str


class Sheet(Struct, frozen=True):
    """The `rows` below the header; `head` is the text before them. `columns` has the place of each of our
    columns among the `width` that the header has."""

    head: str
    rows: Sequence[SheetRow]
    columns: Mapping[str, int]
    width: int
    delimiter: str
    encoding: str

    def cell(self, row: SheetRow, column: str) -> str:
        """What the row has in one of our columns, without what marks it as text for a spreadsheet."""
        place = self.columns[column]
        text = row.cells[place].strip() if place < len(row.cells) else ""
        return text[2:-1] if text.startswith('="') and text.endswith('"') else text.removeprefix("'")

    def has_additions(self, row: SheetRow) -> bool:
        """Whether somebody has written into the row outside our columns."""
        return any(cell.strip() for place, cell in enumerate(row.cells) if place not in self.columns.values())

    def printable(self, text: str) -> str:
        """`text` as far as the file's encoding has its characters."""
        return (
            "".join(
                one if one.encode(self.encoding, "ignore") else unicodedata.normalize("NFKC", one)
                for one in text
            )
            .encode(self.encoding, "replace")
            .decode(self.encoding)
        )

    def encode_with(self, row: SheetRow | None, values: Mapping[str, str] | None) -> bytes:
        """The file with `values` in `row`; in a new last row where there is none; without `row` where there
        are no values."""
        line_end = "".join(re.findall(r"\r\n|\r|\n", self.head)[-1:]) or "\r\n"
        new = "" if values is None else self._format_row(row, values) + line_end
        text = self.head + "".join(new if one is row else one.text for one in self.rows)
        if row is None:
            text += new if text.endswith(("\r", "\n")) else line_end + new
        try:
            return text.encode(self.encoding, "surrogateescape")
        except UnicodeEncodeError:  # an id has a character that the old encoding lacks
            return text.encode("utf-8-sig", "surrogateescape")

    def _format_row(self, row: SheetRow | None, values: Mapping[str, str]) -> str:
        cells = list(row.cells if row else ())
        cells += [""] * (self.width - len(cells))
        for column, value in values.items():
            cells[self.columns[column]] = f"'{value}" if value.startswith((*_FORMULA, "'")) else value
        text = io.StringIO()
        csv.writer(text, delimiter=self.delimiter).writerow(cells)
        return text.getvalue().removesuffix("\r\n")


def parse_sheet(data: bytes, columns: Sequence[str]) -> Sheet:
    """The table with these `columns` in a file; a new one in an empty file. Raises SheetUnreadable."""
    text, encoding = _decode(data)
    bom, text = _BOM if text.startswith(_BOM) else "", text.removeprefix(_BOM)
    if not text.strip():
        bom, text, encoding = _BOM, ";".join(columns) + "\r\n", "utf-8"
    lines = io.StringIO(text, newline="").readlines()
    start, delimiter = _find_header(lines, columns)
    header, *rows = _split_rows(lines, start, delimiter)
    names = _column_names(header.cells)
    for column in columns:
        if names.count(column) != 1:
            raise SheetUnreadable(f"has {names.count(column)} columns {column}; give each another name")
    places = {column: names.index(column) for column in columns}
    return Sheet(bom + "".join(lines[:start]) + header.text, rows, places, len(names), delimiter, encoding)


def _decode(data: bytes) -> tuple[str, str]:
    """The text and its encoding. Bytes that mean nothing in it are kept as they are."""
    marked = next((name for bom, name in _BOMS.items() if data.startswith(bom)), None)
    try:
        return data.decode(marked or "utf-8"), marked or "utf-8"
    except UnicodeDecodeError:
        if marked not in (None, "utf-8"):
            raise SheetUnreadable("is cut off or damaged; save it again as CSV") from None
    # Excel's "CSV (Macintosh)", which has line ends of its own, or its "CSV" on Windows
    encoding = marked or ("mac_roman" if b"\n" not in data else "cp1252")
    return data.decode(encoding, "surrogateescape"), encoding


def _column_names(cells: Sequence[str]) -> list[str]:
    return [re.sub(r"[\s-]+", "_", cell.strip().casefold()) for cell in cells]


def _find_header(lines: Sequence[str], columns: Sequence[str]) -> tuple[int, str]:
    """The index of the line with which the header begins, below any title, and the delimiter."""
    for index, line in enumerate(lines):
        if any(column in line.casefold() for column in columns):
            for delimiter in _DELIMITERS:
                try:
                    cells = next(csv.reader(lines[index:], delimiter=delimiter, skipinitialspace=True))
                except csv.Error:
                    continue
                if set(columns) <= set(_column_names(cells)):
                    return index, delimiter
    raise SheetUnreadable(
        f"has lost columns; save it as CSV, with a row {';'.join(columns)} above the credits"
    )


def _split_rows(lines: Sequence[str], start: int, delimiter: str) -> list[SheetRow]:
    # Unless it is strict, a quote that is never closed swallows all rows after it.
    reader = csv.reader(lines[start:], delimiter=delimiter, strict=True, skipinitialspace=True)
    rows: list[SheetRow] = []
    first = start
    try:
        for cells in reader:
            rows.append(SheetRow(first + 1, cells, "".join(lines[first : start + reader.line_num])))
            first = start + reader.line_num
    except csv.Error as error:
        raise SheetUnreadable(f"is no CSV file: {error}; correct the row on line {first + 1}") from error
    return rows


def parse_cell_amount(cell: str, currency: str) -> Amount:
    """An amount as spreadsheets show it: -20, 1'200.00, 1.200,00 €, CHF 20.–, (20.00). Raises ValueError for
    anything else, such as another currency, or 1.200, which means different amounts in different places."""
    text = re.sub("[−–—]", "-", cell)
    for sign in (currency, *_SIGNS.get(currency, ())):
        text = re.sub(re.escape(sign), "", text, count=1, flags=re.IGNORECASE)
    text = re.sub(r"\s", "", re.sub(r"(?<=\d)\s(?=\d)", "'", text))
    negative = re.fullmatch(r"-(.+)|\((.+)\)|(.*\d)-", text)
    found = _NUMBER.fullmatch("".join(negative.groups("")) if negative else text.removeprefix("+"))
    if found is None or (found["group"] in (".", ",") and found["point"] in (None, found["group"])):
        raise ValueError(f'{cell[:40]!r} is not clearly an amount in {currency}; write it like "1200.00"')
    whole, decimals = re.sub(r"\D", "", found["whole"]), (found["decimals"] or "0").replace("-", "0")
    return parse_amount(f"{'-' if negative else ''}{whole}.{decimals[:2]}")
