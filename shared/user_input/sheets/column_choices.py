"""Stops an import at an unknown column that may matter, until the user maps it to a field or ignores it."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Callable, Collection, Mapping, Sequence

from msgspec.structs import replace

from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.headers import Column, KnownColumns, find_unit
from shared.user_input.sheets.tables import Grid, Table, sample_columns, select_columns
from shared.user_input.words import fold_text

_CHOSEN = -1
"""The `Column.rank` of a header that the user has mapped. The lowest rank wins, so it beats all guesses."""


class ColumnsUndecided(TableUnreadable):
    """The user must say what some columns mean. `examples` maps each such header to a few of its values."""

    def __init__(self, problem: str, values: Mapping[str, Sequence[str]], fields: Collection[str]) -> None:
        self.examples = {header: [cell[:40] for cell in cells[:3]] for header, cells in values.items()}
        listed = ", ".join(f"{header!r} {cells}" for header, cells in self.examples.items())
        header = next(iter(values)) if len(values) == 1 else "HEADER"
        super().__init__(
            f"{problem}: {listed}. Say what a column is with --column {shlex.quote(f'{header}=FIELD')}, "
            f"or ignore it with --column {shlex.quote(f'{header}=')}. The fields are {', '.join(fields)}."
        )


def decide_columns(
    grid: Grid,
    columns: Mapping[str, Sequence[str]],
    chosen: Mapping[str, str],
    may_matter: Callable[[str, Sequence[str]], bool],
    *,
    required: Collection[Collection[str]],
    unique: Collection[str] = (),
    combined: Collection[str] = (),
    fits: Mapping[str, Callable[[str], bool]] | None = None,
) -> Table:
    """Reads `grid` as a table by matching the file's headers to the expected `columns`. The file needs one
    column of each group in `required`. `chosen` has the user's answers: a column by header, or "" to ignore
    the header. If several headers match a column, the likeliest is read, or all for a column in `combined`.

    Raises TableUnreadable if no answer would help, and ColumnsUndecided to ask the user when:
    - several headers match a column equally well, or match a column in `unique`;
    - a required column is missing, or `may_matter(header, distinct values)` is true for an ignored header;
    - no cell under an ambiguous header passes its test in `fits` ("Stato" is a state or a country).
    """
    values = sample_columns(grid, most=sys.maxsize)
    chosen = {_find_header(typed, values): name for typed, name in chosen.items()}
    found = _find_columns(grid, columns, chosen)

    def ask(problem: str, headers: Sequence[str]) -> None:
        if headers:
            raise ColumnsUndecided(problem, {header: values[header] for header in headers}, columns)

    read, settled = set[str](), set(chosen)
    for name, candidates in found.items():
        ranks = {grid.labels[one.place]: one.rank for one in candidates}
        best = [header for header, rank in ranks.items() if rank == candidates[0].rank]
        if name in unique:
            best = best if candidates[0].rank == _CHOSEN else list(ranks)
            settled.update(ranks)
        if len(best) > 1 and name not in combined:
            ask(f"has several columns that could be the {name}", best)
        read.update(ranks if name in combined else best)
    ignored = tuple(header for header in values if header not in read)
    doubtful = [
        header
        for name, is_fitting in (fits or {}).items()
        for header in (grid.labels[column.place] for column in found.get(name, ()) if column.rank > 0)
        if header in read and values[header] and not any(map(is_fitting, values[header]))
    ]
    for names in required:
        if found.keys().isdisjoint(names):
            problem = f"has no column {' or '.join(names)}"
            ask(f"{problem}, unless it is one of these", [one for one in ignored if one not in chosen])
            raise TableUnreadable(f"{problem}; add it")
    for header in ignored:
        if header not in settled and may_matter(header, values[header]):
            doubtful.append(header)
            # show the suspicious values first
            values[header].sort(key=lambda cell: not may_matter("", [cell]))
    ask("has unknown columns that may change what is imported", doubtful)
    return replace(select_columns(grid, found), ignored_columns=ignored)


def _find_columns(
    grid: Grid, columns: Mapping[str, Sequence[str]], chosen: Mapping[str, str]
) -> dict[str, list[Column]]:
    found: dict[str, list[Column]] = {}
    for header, name in chosen.items():
        if name in columns:
            column = Column(name, grid.labels.index(header), _CHOSEN, find_unit(header))
            found.setdefault(name, []).append(column)
        elif name:
            raise TableUnreadable(f"cannot have a field {name!r}; choose one of {', '.join(columns)}")
    for column in KnownColumns(columns).match_all(grid.names):
        if grid.labels[column.place] not in chosen:
            found.setdefault(column.name, []).append(column)
    return found


def _find_header(typed: str, headers: Collection[str]) -> str:
    header = typed if typed in headers else {fold_text(one): one for one in headers}.get(fold_text(typed))
    if header is None:
        raise TableUnreadable(f"has no column {typed!r}; name one of {', '.join(map(repr, headers))}")
    return header
