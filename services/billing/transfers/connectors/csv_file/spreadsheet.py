"""A CSV file that people edit and save with a spreadsheet program, and the amounts in its cells.

Rows that Garant does not change keep their bytes, and the file keeps its encoding, delimiter and columns.
"""

from __future__ import annotations

import csv
import io
import re
import unicodedata
from codecs import BOM_UTF8
from collections.abc import Mapping, Sequence

from msgspec import Struct

from garant.money import Amount
from shared.user_input.errors import TableUnreadable, UnreadableValue
from shared.user_input.numbers import read_amount
from shared.user_input.sheets.csv_rows import CsvRow, find_header, split_lines, split_rows
from shared.user_input.sheets.headers import KnownColumns
from shared.user_input.sheets.spreadsheet_output import as_text_cell, from_text_cell
from shared.user_input.text_files import find_encoding

_NOT_TEXT = ("amount", "service_date")


class Sheet(Struct, frozen=True):
    """A parsed CSV file. `head` is the text up to and including the header, and `rows` are the rows below it.
    `columns` maps each of Garant's columns to its index, and `width` is the header's number of columns."""

    head: str
    rows: Sequence[CsvRow]
    columns: Mapping[str, int]
    width: int
    delimiter: str
    encoding: str
    by_first_column: dict[str, list[CsvRow]] = {}
    """The rows, grouped by their value in the first of Garant's columns."""

    def cell(self, row: CsvRow, column: str) -> str:
        """Returns the row's value in `column`, without the apostrophe that marks text for a spreadsheet."""
        place = self.columns.get(column, len(row.cells))  # an optional column may be missing
        text = row.cells[place].strip() if place < len(row.cells) else ""
        return text[1:] if text.startswith("'") else from_text_cell(text)

    def has_additions(self, row: CsvRow) -> bool:
        """Whether somebody has written into the row outside our columns."""
        return any(cell.strip() for place, cell in enumerate(row.cells) if place not in self.columns.values())

    def printable(self, text: str) -> str:
        """Returns `text`, with substitutes for the characters that the file's encoding lacks."""
        return (
            "".join(
                one if one.encode(self.encoding, "ignore") else unicodedata.normalize("NFKC", one)
                for one in text
            )
            .encode(self.encoding, "replace")
            .decode(self.encoding)
        )

    def encode_with(self, row: CsvRow | None, values: Mapping[str, str] | None) -> bytes:
        """Returns the file's bytes with `values` written into `row`. If `row` is None, a new row is appended.
        If `values` is None, `row` is deleted."""
        line_end = "".join(re.findall(r"\r\n|\r|\n", self.head)[-1:]) or "\r\n"
        new = "" if values is None else self._format_row(row, values) + line_end
        text = self.head + "".join(new if one is row else one.text for one in self.rows)
        if row is None:
            text += new if text.endswith(("\r", "\n")) else line_end + new
        try:
            return text.encode(self.encoding, "surrogateescape")
        except UnicodeEncodeError:  # an id has a character that the old encoding lacks
            return text.encode("utf-8-sig", "surrogateescape")

    def _format_row(self, row: CsvRow | None, values: Mapping[str, str]) -> str:
        cells = list(row.cells if row else ())
        cells += [""] * (self.width - len(cells))
        for column, value in values.items():
            cells[self.columns[column]] = value if column in _NOT_TEXT else as_text_cell(value)
        text = io.StringIO()
        csv.writer(text, delimiter=self.delimiter).writerow(cells)
        return text.getvalue().removesuffix("\r\n")


def parse_sheet(data: bytes, columns: Sequence[str], optional: Sequence[str] = ()) -> Sheet:
    """Parses the table with these `columns` from a file, or starts a new table if the file is empty. An
    existing table may lack the `optional` columns. Raises TableUnreadable."""
    # Garant's own file stays UTF-8, even if a script has appended a cell in another encoding.
    encoding = "utf-8-sig" if data.startswith(BOM_UTF8) else find_encoding(data)
    try:
        text = data.decode(
            encoding, "surrogateescape"
        )  # bytes that mean nothing are written back as they are
    except UnicodeDecodeError:
        raise TableUnreadable("is cut off or damaged; save it again as CSV") from None
    if not text.strip():
        text, encoding = ";".join([*columns, *optional]) + "\r\n", "utf-8-sig"
    lines, known = split_lines(text), KnownColumns(dict.fromkeys(columns, ()))
    found = find_header(lines, lambda cells: known.count(cells) == len(columns), len(lines), enough=1)
    if found is None:
        raise TableUnreadable(
            f"has lost columns; save it as CSV, with a row {';'.join(columns)} above the credits"
        )
    start, delimiter = found
    header, *rows = split_rows(lines, start, delimiter)
    known = KnownColumns(dict.fromkeys([*columns, *optional], ()))
    places = {name: column.place for name, column in known.find(header.cells).items()}
    head = "".join(lines[:start]) + header.text
    sheet = Sheet(head, rows, places, len(header.cells), delimiter, encoding)
    for row in rows:
        sheet.by_first_column.setdefault(sheet.cell(row, columns[0]), []).append(row)
    return sheet


def parse_cell_amount(cell: str, currency: str) -> Amount:
    """Parses an amount as spreadsheets show it: -20, 1'200.00, 1.200,00 €, CHF 20.–, (20.00). Raises
    ValueError for anything else, such as another currency, or 1.200, whose value depends on the locale."""
    try:
        return read_amount(cell, currency)
    except UnreadableValue as problem:
        raise ValueError(f"{cell[:40]!r} is not clearly an amount in {currency}: {problem}") from None
