"""Reads the text of a workbook's cell, and finds out which parts of it are struck through."""

from __future__ import annotations

import re
from typing import NamedTuple

from shared.user_input.sheets.work_budget import WorkBudget
from shared.user_input.sheets.xlsx_archive import Attributes, Handler, XmlPart

_ESCAPED = re.compile(r"_x(00[01][0-9A-Fa-f]|005[Ff])_")
_WORD = re.compile(r"[^\W\d_]{4}")
"""Matches a word that is too long to be a currency or a unit."""
_RUN_STEPS = 2


class RichText(NamedTuple):
    """A string in several fonts. A run without a font has that of its cell, so there are two readings. Each
    is the text to import, and whether the cell counts as struck through."""

    in_plain_cell: tuple[str, bool]
    in_struck_cell: tuple[str, bool]


class TextReader:
    """Collects the rich-text runs (pieces) of a string, and leaves out their phonetic guides."""

    def __init__(self, budget: WorkBudget) -> None:
        self._budget = budget
        self._runs: list[str] = []
        self._strikes: dict[int, bool] = {}
        """Whether each run that has its own font is struck through, by the run's index."""
        self.handlers: dict[str, Handler] = {"t": self.add, "rPr": self._end_font, "strike": self._end_strike}

    def add(self, parent: str, _: Attributes, text: str) -> None:
        if parent != "rPh":
            self._runs.append(text)

    def take(self) -> str | RichText:
        """Returns the string whose runs were collected, and begins the next one."""
        if not (self._runs or self._strikes):
            return ""
        runs, self._runs = self._runs, []
        if not self._strikes:
            return self._join(runs)
        strikes, self._strikes = self._strikes, {}
        self._budget.spend(_RUN_STEPS * len(runs))
        return RichText(self._read(runs, strikes, False), self._read(runs, strikes, True))

    def _end_font(self, _parent: str, _font: Attributes, _text: str) -> None:
        self._strikes.setdefault(len(self._runs), False)

    def _end_strike(self, parent: str, strike: Attributes, _text: str) -> None:
        if parent == "rPr":
            self._strikes[len(self._runs)] = _is_on(strike)

    def _read(self, runs: list[str], strikes: dict[int, bool], is_cell_struck: bool) -> tuple[str, bool]:
        """Drops struck text beside other text, as 500 and 800 must not become 500 800. A struck figure with
        another beside it is only a correction, whereas "left" beside a struck name may be about the row."""
        parts: tuple[list[str], list[str]] = [], []
        for index, run in enumerate(runs):
            parts[strikes.get(index, is_cell_struck)].append(run)
        whole, kept, struck = map(self._join, (runs, *parts))
        if not any(map(str.isalnum, struck)) or not any(map(str.isalnum, kept)):
            return whole, any(map(str.isalnum, struck))
        are_figures = all(re.search(r"\d", one) and not _WORD.search(one) for one in (kept, struck))
        are_apart = len(whole.split()) == len(kept.split()) + len(struck.split())
        return kept, not (are_figures and are_apart)

    def _join(self, runs: list[str]) -> str:
        if "_x" not in (text := "".join(runs)):
            return text
        self._budget.spend(text.count("_x"))
        return _ESCAPED.sub(lambda found: chr(int(found[1], 16)), text)


def read_struck_fonts(styles: XmlPart) -> set[int]:
    """Returns the index of each struck-through font. Those of conditional formats come later, and no cell
    refers to them."""
    struck, count = set[int](), 0

    def end_font(_parent: str, _font: Attributes, _text: str) -> None:
        nonlocal count
        count += 1

    styles.parse({"font": end_font, "strike": lambda _, one, __: struck.add(count) if _is_on(one) else None})
    return struck


def _is_on(element: Attributes) -> bool:
    """Whether a font's element such as `<strike/>` applies. Some programs write `<strike val="0"/>`."""
    return element.get("val") not in ("0", "false")
