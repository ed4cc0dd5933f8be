"""What the raw lines of one or more runs say about each part.

A run's lines are a `machine`, then for each part a `began`, the part's own lines, and an `ended`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec

from bench.machine import QUIET_PERCENT
from bench.parts import PARTS
from bench.row import Row
from bench.throughput import Line


class Result(NamedTuple):
    """A part's rows, and how they were measured."""

    name: str
    command: str
    machine: Line
    rows: list[Row]
    idle_percent: int | None = None
    """The lesser of before and after the part; None where nobody looked."""
    complete: bool = True

    @property
    def quiet(self) -> bool:
        """Whether the machine is known to have been quiet."""
        return self.idle_percent is not None and self.idle_percent >= QUIET_PERCENT


def rows_of(name: str, lines: Iterable[Line]) -> list[Row]:
    """Returns the rows that the part `name` makes of `lines`."""
    return [row for line in lines for rows in PARTS[name].rows for row in rows(line)]


def find_results(lines: Iterable[Line]) -> dict[str, Result]:
    """Returns the last result of each part; one that failed or was cut off never replaces a complete one.
    Raises ValueError if the lines do not say on which machine they were measured."""
    found: dict[str, Result] = {}
    for result in _results(lines):
        if result.complete or result.name not in found:
            found[result.name] = result
    return found


def _results(lines: Iterable[Line]) -> Iterator[Result]:
    for machine, *run in _split(lines, "machine"):
        if machine["part"] != "machine":
            raise ValueError(
                "the lines do not begin with the machine: save all that `python -m bench` prints"
            )
        for group in _split(run, "began"):
            first = group[0]
            if first["part"] == "began":
                rows = rows_of(first["name"], group)
                ended = next((line for line in group if line["part"] == "ended"), {"failed": True})
                idle = min(first["idle_percent"], ended.get("idle_percent", 100))
                complete = not ended["failed"] and bool(rows)
                yield Result(first["name"], first["command"], machine, rows, idle, complete)
                continue
            for name in PARTS:  # lines straight from the modules' `measure`
                if rows := rows_of(name, group):
                    yield Result(name, f"python -m bench --only {name}", machine, rows)


def _split(lines: Iterable[Line], before: str) -> list[list[Line]]:
    groups: list[list[Line]] = []
    for line in lines:
        if not groups or line["part"] == before:
            groups.append([])
        groups[-1].append(line)
    return groups


def read_lines(file: Path) -> list[Line]:
    """Returns the raw lines in a run's saved output, without what make and the services print between them.
    Raises OSError, and ValueError for a line that is damaged."""
    lines = []
    for number, text in enumerate(file.read_bytes().splitlines(), 1):
        if text.startswith(b"{") and b'"part"' in text:
            try:
                lines.append(msgspec.json.decode(text))
            except msgspec.DecodeError as error:
                raise ValueError(f"{file} line {number}: {error}") from error
    return lines
