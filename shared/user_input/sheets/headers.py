"""Matches the cells of a table's header to the columns that an import expects."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import permutations
from typing import NamedTuple

from shared.user_input.durations import UNITS
from shared.user_input.errors import TableUnreadable, UnreadableValue
from shared.user_input.numbers import read_currency
from shared.user_input.words import fold_text, plain_text, word_keys

_LONGEST = 100
_FILLERS = ("of", "der", "de", "d", "du", "di", "del")
_WITH_UNIT = re.compile(r"(.+?)(?: ?[(\[](?:in |en )?([^()\[\]]+)[)\]]| (?:in |en )?([^\s(\[]+))")


class Column(NamedTuple):
    """An expected column, found at index `place` in the header. `unit` is the EUR of "Price (EUR)". If two
    headers match the column, the lower `rank` wins: the column's own name ranks before its aliases."""

    name: str
    place: int
    rank: int
    unit: str = ""


class KnownColumns:
    """Recognises the expected columns in a header row. `columns` maps each column's name to its aliases."""

    def __init__(self, columns: Mapping[str, Sequence[str]]) -> None:
        names = [(rank, name, one) for name in columns for rank, one in enumerate((name, *columns[name]))]
        self._by_key = {
            key: (name, rank) for rank, name, one in sorted(names)[::-1] for key in word_keys(one)
        }

    def count(self, header: Sequence[str]) -> int:
        return len({column.name for column in self.match_all(header)})

    def find(self, header: Sequence[str]) -> dict[str, Column]:
        """Returns the expected columns found in `header`. Raises TableUnreadable if one is there twice."""
        return {name: columns[0] for name, columns in self.find_all(header).items()}

    def find_all(self, header: Sequence[str]) -> dict[str, list[Column]]:
        """Like `find`, but lists every header cell that matches each column, the likeliest first."""
        found: dict[str, list[Column]] = {}
        for column in self.match_all(header):
            if column.name in found and found[column.name][0].rank == column.rank:
                raise TableUnreadable(f"has 2 columns {column.name}; give one of them another name")
            found.setdefault(column.name, []).append(column)
        return dict(sorted(found.items(), key=lambda item: item[1][0].place))

    def match_all(self, header: Sequence[str]) -> list[Column]:
        """Returns a Column for each header cell that matches an expected column, the likeliest first."""
        matched = (self._match(cell, place) for place, cell in enumerate(header) if 0 < len(cell) <= _LONGEST)
        return sorted(filter(None, matched), key=lambda one: one.rank)

    def _match(self, cell: str, place: int) -> Column | None:
        if known := self._look_up(cell):
            return Column(known[0], place, known[1])
        found = _WITH_UNIT.fullmatch(plain_text(cell))
        if found and (known := self._look_up(found[1])) and _is_unit(unit := found[2] or found[3]):
            return Column(known[0], place, known[1], unit)
        return None

    def _look_up(self, text: str) -> tuple[str, int] | None:
        return next(filter(None, map(self._by_key.get, sorted(word_keys(text)))), None)


def in_any_order(headers: str) -> tuple[str, ...]:
    """Turns comma-separated headers into aliases for `KnownColumns`, with the words in every order. Words
    like "of" become optional. "Netto Betrag" then matches both "Nettobetrag" and "Betrag (netto)"."""
    orders: list[tuple[str, ...]] = []
    for header in headers.split(", "):
        words = re.split("[ ’]", header)
        orders += [tuple(words), *permutations(word for word in words if word not in _FILLERS)]
    return tuple(dict.fromkeys(map(" ".join, orders)))


def find_unit(header: str) -> str:
    """Returns the unit in a header, such as the EUR of "MRR (EUR)", or "" if there is none."""
    found = _WITH_UNIT.fullmatch(plain_text(header[-_LONGEST:]))
    return unit if found and _is_unit(unit := found[2] or found[3]) else ""


def _is_unit(text: str) -> bool:
    """Whether a header's suffix is a unit. Any other suffix may change the meaning, as in "Price (gross)"."""
    if fold_text(text).removesuffix(".") in (*UNITS, "%", "utc"):
        return True
    try:
        return read_currency(text) == text or len(text) > 3 or not text.isalpha()
    except UnreadableValue:
        return False
