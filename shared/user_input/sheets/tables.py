"""Reads a CSV or xlsx table into rows that hold the cells of the expected columns."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import compress, count, islice, pairwise

from msgspec import Struct

from garant.text import clean_text
from shared.user_input.errors import TableUnreadable
from shared.user_input.numbers import ExactNumber, MergedNumber, is_number
from shared.user_input.sheets.csv_rows import MAX_TITLE_ROWS, find_header, iterate_rows, split_lines
from shared.user_input.sheets.headers import Column, KnownColumns
from shared.user_input.sheets.hidden_rows import HiddenRows, HiddenRowsUndecided
from shared.user_input.sheets.spreadsheet_output import from_text_cell
from shared.user_input.sheets.work_budget import WorkBudget
from shared.user_input.text_files import TextUnreadable, decode_text
from shared.user_input.words import fold_text, nearest, plain_text

MAX_TABLE_BYTES = 10_000_000
MAX_ROWS = 50_000
MAX_COLUMNS = 256
MAX_LINE = 20_000
"""The maximum number of characters in a line of a CSV file."""

_OTHER_FORMATS = {b"\xd0\xcf\x11\xe0": "an old or encrypted Excel workbook", b"%PDF": "a PDF"}
_SPREADSHEET_ROWS = 2**20
"""The most rows that a spreadsheet can have. Spreadsheets save even empty rows that once had a format."""
_SAMPLES = 20
_LINE_STEPS = 5
_TOTALS = re.compile(
    r"((grand |sub)?totale?( general| complessivo)?|sum|somme|somma|gesamt|(gesamt)?(summe|ergebnis))"
    r"( chf| eur| usd| gbp)?"
)
_LINE_END = re.compile(r"\r\n?|\n")
_LOST_DIGITS = re.compile(r"\d(?:[.,]\d+)?E\+0?[1-9]\d")
_SPLIT_NUMBER = re.compile(r"(?<![\w.-])(?:\d{1,3},\d{3}(?:\.\d+)?|\d+(?:\.\d{3})*,\d\d?)$")
_SPREADSHEET_ERROR = re.compile(r"#(?:N/[AD]|NV|[A-Z]+(?:/0)?[!?])|#{3,}|Err:\d{3}")
_CONTROL = re.compile("[\0-\x08\x0e-\x1f\x7f-\x9f\ufffd]")
_Score = Callable[[Sequence[str]], int]
_Found = Mapping[str, Sequence[Column]]
_Samples = defaultdict[int, dict[str, None]]


class Row(Struct, frozen=True):
    """A table row that begins on `line`, with a cell for every column. The cells in `missing` are empty only
    because the line ended early. A row with a `problem` must be refused, as its cells may have shifted."""

    line: int
    cells: dict[str, str]
    problem: str | None = None
    missing: frozenset[str] = frozenset()
    alternatives: dict[str, tuple[str, ...]] = {}
    """For each column that several headers match, the cells under the headers that were not chosen."""


class Table(Struct, frozen=True):
    """A parsed table. `columns` are the expected columns that it has, `ignored_columns` its other headers."""

    columns: tuple[str, ...]
    ignored_columns: tuple[str, ...]
    rows: Sequence[Row]
    headers: dict[str, tuple[str, ...]] = {}
    """The file's headers that could mean each of the `columns`. The first is the one that is read."""
    samples: dict[str, set[str]] = {}
    """The first few distinct values under each unknown header."""

    def column(self, name: str) -> list[str]:
        """Returns a column's non-empty cells, skipping rows that have a problem."""
        return [row.cells[name] for row in self.rows if row.problem is None and row.cells.get(name)]


class Grid:
    """A table whose columns are not identified yet. The header is on `line`, and `rows()` gives (line, cells)
    for each row below it. `delimiter` is None for a workbook. `labels` are the columns' `names`, with a
    number such as "column 3" added where a name is missing or repeated. `hidden` has the lines of a
    workbook's rows that are hidden or struck through, each with whether it is struck."""

    def __init__(
        self,
        header: Sequence[str],
        rows: Callable[[], Iterable[tuple[int, Sequence[str]]]],
        delimiter: str | None = None,
        line: int = 1,
        hidden: Mapping[int, bool] | None = None,
    ) -> None:
        self.line, self.hidden = line, hidden or {}
        self.header, self.rows, self.delimiter = [_clean_cell(cell) for cell in header], rows, delimiter
        self.names = [" ".join(name.split()) for name in (self.header + [""] * MAX_COLUMNS)[:MAX_COLUMNS]]
        self.labels: list[str] = []
        for number, name in enumerate(self.names, 1):
            label = name or f"column {number}"
            self.labels.append(f"{label} (column {number})" if label in self.labels else label)


def read_table(
    data: bytes,
    columns: Mapping[str, Sequence[str]],
    *,
    required: Collection[str] = (),
    skip: Collection[str] = (),
    hidden_rows: HiddenRows | None = None,
) -> Table:
    """Reads a CSV or xlsx file. `columns` maps each expected column's name to its aliases.

    Titles, empty rows, a repeated header and a last row of totals are left out, as are the columns with a
    header in `skip`. Raises TableUnreadable, or HiddenRowsUndecided if `hidden_rows` is needed.
    """
    grid = read_grid(data, columns, required=required, hidden_rows=hidden_rows)
    found = KnownColumns(columns).find_all(["" if name in skip else name for name in grid.names])
    table = select_columns(grid, found)
    for name in required:
        if name not in found:
            close = nearest(name, table.ignored_columns)
            raise TableUnreadable(
                f"has no column {name}; " + (f"is it {close!r}? Rename it" if close else "add it")
            )
    return table


def read_grid(
    data: bytes,
    columns: Mapping[str, Sequence[str]],
    *,
    required: Collection[str],
    any_header: bool = False,
    or_fullest: bool = False,
    hidden_rows: HiddenRows | None = None,
) -> Grid:
    """Reads a CSV or xlsx file. The header is the row that names the most `columns`. Two options add a
    fallback for unknown headers: `any_header` takes the first row with the most cells that begin with a
    letter, and `or_fullest` the first row with the most filled cells. Raises TableUnreadable, or
    HiddenRowsUndecided if `hidden_rows` is needed."""
    if len(data) > MAX_TABLE_BYTES:
        raise TableUnreadable(f"is larger than {MAX_TABLE_BYTES // 1_000_000} MB; split it")
    if kind := next((kind for start, kind in _OTHER_FORMATS.items() if data.startswith(start)), None):
        raise TableUnreadable(f"is {kind}; save the table as xlsx or CSV, without a password")
    known, budget = KnownColumns(columns), WorkBudget(len(data))

    def score(cells: Sequence[str]) -> int:
        named, first = _count_known(cells, known, budget), cells[:MAX_COLUMNS]
        if or_fullest and len(cells) == 1 and re.search(r"[,;|\t]", cells[0]):
            named = 0  # "Contact,Email" was split at the wrong delimiter, and is not "contact email"
        # Beside an email address, a word such as "confirmed" is a value, and names no column.
        if or_fullest and (not named or re.search(r"\w@\w", " ".join(first))):
            return sum(map(bool, first[: MAX_COLUMNS - 1]))
        if not any_header or named > 1 or (named and known.match_all(first)[0].name in required):
            return named * MAX_COLUMNS
        return max(0, sum(cell[:1].isalpha() for cell in first) - 1)

    if data.startswith(b"PK\x03\x04"):
        grid = _read_xlsx(data, known, required, score, budget, or_fullest)
    else:
        grid = _read_csv(data, score, budget)
    if grid is None:
        wanted = ", ".join(required or columns)
        raise TableUnreadable(f"has no header; name the columns in a row above the data: {wanted}")
    return decide_hidden_rows(grid, hidden_rows)


def decide_hidden_rows(grid: Grid, answer: HiddenRows | None) -> Grid:
    """Returns `grid` with or without its hidden and struck-through rows, as the user's `answer` says. Without
    an answer, raises HiddenRowsUndecided for those that hold data: a title, header or total does not."""
    if not grid.hidden or answer == "import":
        return grid
    if answer is None and (lines := [one.line for one in _read_rows(grid, {})[0] if one.line in grid.hidden]):
        raise HiddenRowsUndecided(lines)
    skipped = {line for line, is_struck in grid.hidden.items() if is_struck or answer != "skip-struck"}
    shown = [(line, cells) for line, cells in grid.rows() if line not in skipped]
    return Grid(grid.header, shown.copy, grid.delimiter, grid.line)


def select_columns(grid: Grid, found: _Found) -> Table:
    """Reads the rows of `grid` into a table that has only the `found` columns. Raises TableUnreadable."""
    (rows, filled), names = _read_rows(grid, found), grid.names
    headers = {name: tuple(grid.labels[column.place] for column in found[name]) for name in found}
    unknown = filled.keys() - {column.place for columns in found.values() for column in columns}
    samples = {name: set(filled[place]) for place, name in enumerate(names) if name and place in unknown}
    return Table(tuple(found), _find_ignored(names, found, set(filled)), rows, headers, samples)


def sample_columns(grid: Grid, most: int = _SAMPLES) -> dict[str, list[str]]:
    """Returns the first `most` distinct values of each column that has a header or a value, by label."""
    _, filled = _read_rows(grid, {}, most)
    places = (place for place, name in enumerate(grid.names) if name or place in filled)
    return {grid.labels[place]: list(filled.get(place, ())) for place in places}


def _read_csv(data: bytes, score: _Score, budget: WorkBudget) -> Grid | None:
    too_many = TableUnreadable(f"has more than {MAX_ROWS:,} rows; split it")
    if max(data.count(b"\n"), data.count(b"\r")) > _SPREADSHEET_ROWS:
        raise too_many
    filled = len(data.rstrip(b';,|\t\r\n "\0'))
    budget.spend(_LINE_STEPS * max(data.count(end, 0, filled) for end in b"\r\n"))
    try:
        text = decode_text(data)
    except TextUnreadable as error:
        raise TableUnreadable(str(error)) from None
    if not text.strip():
        raise TableUnreadable("is empty; export the table again")
    line_end = _LINE_END.search(text, len(text.rstrip(";,|\t\r\n ")))
    lines = split_lines(text[: line_end.end()] if line_end else text)
    if too_long := next((number for number, line in enumerate(lines, 1) if len(line) > MAX_LINE), None):
        raise TableUnreadable(f"has more than {MAX_LINE:,} characters on line {too_long}; save it as CSV")
    while lines and re.fullmatch(r'[\s;,|"`\x1a]*', lines[-1]) and lines[-1].count('"') % 2 == 0:
        lines.pop()
    if len(lines) > MAX_ROWS + MAX_TITLE_ROWS:
        raise too_many
    found = find_header(lines, score)
    if found is None:
        return None
    header = next(iterate_rows(lines, *found))
    if any(header.cells[MAX_COLUMNS:]):
        raise TableUnreadable(f"has more than {MAX_COLUMNS} columns; delete those that are not needed")
    for row in iterate_rows(lines, *found):  # splitting rows is quick, unlike cleaning their cells
        budget.spend_on_cells([*row.cells, *[""] * (len(header.cells) - len(row.cells))])
    return Grid(
        header.cells,
        lambda: ((row.line, row.cells) for row in islice(iterate_rows(lines, *found), 1, None)),
        found[1],
        header.line,
    )


def _read_xlsx(
    data: bytes,
    known: KnownColumns,
    required: Collection[str],
    score: _Score,
    budget: WorkBudget,
    or_fullest: bool,
) -> Grid | None:
    from shared.user_input.sheets.xlsx_rows import read_sheets

    grids = {}
    for title, (rows, hidden) in read_sheets(data, MAX_ROWS + MAX_TITLE_ROWS, MAX_COLUMNS, budget).items():
        counts = [score(cells) for _, cells in rows[:MAX_TITLE_ROWS]]
        if any(counts):
            start = counts.index(max(counts))
            grids[title] = Grid(rows[start][1], rows[start + 1 :].copy, line=rows[start][0], hidden=hidden)
    candidates = [grid for grid in grids.values() if known.count(grid.header)] or grids.values()
    best = max(candidates, key=lambda grid: (bool(grid.rows()), known.count(grid.header)), default=None)
    if best is None:
        return None
    # Refuse a second sheet with the same kind of table, because the user expects its rows to be read, too.
    needed = max(len(required), 2, known.count(best.header) // 2)
    tables = [
        title
        for title, grid in grids.items()
        if grid.rows() and (known.count(grid.header) >= needed or grid.header == best.header)
    ]
    if or_fullest and not known.count(best.header):
        tables = list(grids)
    if len(tables) > 1:
        raise TableUnreadable(f"has such a table on several sheets ({', '.join(tables)}); hide all but one")
    return best


def _count_known(cells: Sequence[str], known: KnownColumns, budget: WorkBudget) -> int:
    """Counts the expected columns that a row names. Charges `budget` according to the length of the cells.
    Normalising a name takes time for every letter."""
    names = cells[:MAX_COLUMNS]
    budget.spend(len(cells) // 30 + sum(len(name[:100]) + 4 for name in names if name) // 2)
    return known.count(names)


def _read_rows(grid: Grid, found: _Found, most: int = _SAMPLES) -> tuple[list[Row], _Samples]:
    """Returns the rows, with only the `found` columns, and up to `most` sample values by column index."""
    rows: list[Row] = []
    header, filled = grid.header, _Samples(dict)
    last: Sequence[str] = ()
    for line, typed in grid.rows():
        cells = [cell and _clean_cell(cell) for cell in typed]
        if any(cells) and cells != header:
            if rows and not rows[-1].problem:
                _add_samples(filled, last, most)
            rows.append(_read_row(line, cells, header, found, grid.delimiter))
            last = cells
    if rows and _is_total(last, rows[-1]):
        del rows[-1]
    elif rows and not rows[-1].problem:
        _add_samples(filled, last, most)
    return rows, filled


def _add_samples(samples: _Samples, cells: Sequence[str], most: int) -> None:
    for place in compress(count(), cells):
        if len(samples[place]) < most:
            samples[place][cells[place]] = None


def _clean_cell(cell: str) -> str:
    if isinstance(cell, ExactNumber) or (cell.isascii() and cell.isalnum()):
        return cell
    text = clean_text(cell.strip("\0")).replace("\u00a0", " ").replace("\t", " ")
    return from_text_cell(re.sub("\r\n?", "\n", text) if "\r" in text else text)


def _read_row(
    line: int, cells: Sequence[str], header: Sequence[str], found: _Found, delimiter: str | None
) -> Row:
    def read(column: Column) -> str:
        return _with_unit(cells[column.place] if column.place < len(cells) else "", column.unit)

    values = {name: read(columns[0]) for name, columns in found.items()}
    alternatives = {
        name: tuple(map(read, columns[1:])) for name, columns in found.items() if len(columns) > 1
    }
    missing = frozenset(name for name in found if delimiter and found[name][0].place >= len(cells))
    problem = _find_moved_cells(cells, header, delimiter) if delimiter else None
    for name, value in values.items():
        problem = problem or _find_cell_problem(name, value)
    return Row(line, values, problem, missing, alternatives)


def _find_cell_problem(name: str, cell: str) -> str | None:
    if isinstance(cell, MergedNumber):
        return f"{name} is merged with the cell above; give each row its own number"
    if _SPREADSHEET_ERROR.fullmatch(cell):
        return f"{name} has the spreadsheet error {cell}; correct the cell"
    if _LOST_DIGITS.fullmatch(cell):
        return f"{name} has {cell}, which has lost digits; format the cell as text, and type it again"
    if _CONTROL.search(cell):
        return f"{name} has a control character or a garbled letter; type it again"
    return None


def _with_unit(cell: str, unit: str) -> str:
    """Appends the header's unit to a cell that lacks one, so that the value's reader sees the unit."""
    if unit.upper() == "UTC":
        return _in_utc(cell)
    # Only into numbers: the s of "Server(s)" is no unit.
    if unit and (is_number(cell) or re.fullmatch(r"\d+:\d\d", cell)):
        return type(cell)(f"{cell} {unit}")
    return cell


def _in_utc(cell: str) -> str:
    text = plain_text(cell).lower()
    has_zone = re.search(r"(z|utc|gmt|ces?t)([+-][\d:]+)?$|:\d\d(\.\d+)? ?([ap]m ?)?[+-]\d\d?:?\d*$", text)
    if has_zone or text.isdigit() or not re.search(r"\d", text):
        return cell
    has_time = re.search(r":|\d ?(h|uhr|[ap]\.?m)|\d,? (\D+ )?\d\d?\.\d\d(\.\d\d)?$", text)
    return f"{cell} UTC" if has_time else f"{cell} 00:00 UTC"


def _find_moved_cells(cells: Sequence[str], header: Sequence[str], delimiter: str) -> str | None:
    """Returns a problem if a row has too many cells, as when an unquoted 1,200.00 is split in two. A split
    number is detected even if the extra cell is empty."""
    named = max(place for place, name in enumerate(header, 1) if name)
    is_split = (
        delimiter == ","
        and (len(cells) > len(header) or any(cells[named:]))
        and any(other and _SPLIT_NUMBER.search(f"{one},{other}") for one, other in pairwise(cells))
    )
    if is_split or any(cells[len(header) :]):
        return f"has more cells than columns; put quotes around values that contain {delimiter!r}"
    return None


def begins_like_total(label: str) -> bool:
    """Whether a label begins like that of a totals row, as "Total (5 customers)" does."""
    return bool(re.match(rf"{_TOTALS.pattern}\b", fold_text(label)))


def _is_total(cells: Sequence[str], row: Row) -> bool:
    label, *figures = filter(None, cells)
    has_only_figures = not any(re.search(r"[^\W\d]{4}|\d[./-]\d+[./-]\d", one) for one in figures)
    has_gaps = not row.cells or not all(row.cells.values())
    return bool(_TOTALS.fullmatch(fold_text(label).rstrip(": "))) and has_only_figures and has_gaps


def _find_ignored(header: Sequence[str], found: _Found, filled: set[int]) -> tuple[str, ...]:
    names = {place: f"column {place + 1}" for place in filled}
    names |= {place: name for place, name in enumerate(header) if name}
    used = {columns[0].place for columns in found.values()}
    return tuple(names[place] for place in sorted(names.keys() - used))
