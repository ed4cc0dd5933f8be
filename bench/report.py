"""Puts results into docs/reference/benchmarks.md.

The page is written by hand, but for what stands between `<!-- NAME -->` and `<!-- end -->`: a table for each
part, and `missed`, which is made from those tables.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from bench.machine import LIBRARIES, machine
from bench.parts import PARTS
from bench.results import Result, find_results, rows_of
from bench.row import Row

__all__ = ["LIBRARIES", "PAGE", "block", "machine", "page", "renew", "rows"]

PAGE = Path(__file__).resolve().parents[1] / "docs" / "reference" / "benchmarks.md"
_VERDICTS = {True: "met", False: "**missed**", None: ""}
_HEAD = ("| what | goal | measured | verdict |", "| --- | --- | --- | --- |")
_BUSY = "**on a machine that was not quiet**"


def rows(lines: Iterable[dict[str, Any]]) -> list[tuple[str, str, str]]:
    """Returns what was measured, the goal and the result, for the parts that ran."""
    found = (row for line in lines for name in PARTS for row in rows_of(name, [line]))
    return [(row.what, row.goal, row.reached) for row in found]


def page(lines: Sequence[dict[str, Any]]) -> str:
    """Returns the whole page, with new tables for the parts that are complete in `lines`."""
    return renew(PAGE.read_text(), [each for each in find_results(lines).values() if each.complete])


def renew(text: str, results: Iterable[Result]) -> str:
    """Returns the page `text` with the tables of `results`, and the goals that are missed in any of its
    tables. Raises ValueError if it has no place for one."""
    for result in results:
        table = "\n".join((*_HEAD, *map(_table_row, result.rows)))
        text = _replace(text, result.name, f"{table}\n\n{_caption(result)}")
    return _replace(text, "missed", _missed(text))


def block(text: str, name: str) -> str:
    """Returns what stands between the markers of `name`. Raises ValueError if there are none."""
    return _find(text, name)[1].strip()


def _find(text: str, name: str) -> re.Match[str]:
    found = re.search(rf"<!-- {re.escape(name)} -->\n((?:(?!<!--).)*)<!-- end -->", text, re.S)
    if found is None:
        raise ValueError(f"{PAGE.name} lacks the lines `<!-- {name} -->` and `<!-- end -->`: add them")
    return found


def _replace(text: str, name: str, new: str) -> str:
    start, end = _find(text, name).span(1)
    return f"{text[:start]}\n{new}\n\n{text[end:]}"


def _table_row(row: Row) -> str:
    cells = (row.what, row.goal, row.reached, _VERDICTS[row.met])
    return "| " + " | ".join(cell.replace("|", "&#124;") for cell in cells) + " |"


def _caption(result: Result) -> str:
    about = result.machine
    hardware = f"{about['processor']}, {about['cores']} cores, {about['memory_gb']} GB"
    software = f"{about['system'].partition('-')[0]}, Python {about['python']}, Kafka {about['kafka']}"
    when = about["at"][:10] if result.quiet else f"{about['at'][:10]}, {_BUSY}"
    return f"`{result.command}`, {when}; {hardware}; {software}."


def _missed(text: str) -> str:
    missed, busy, absent = list[str](), list[str](), list[str]()
    for name in sorted(PARTS, key=lambda name: _find(text, name).start()):
        title = re.findall(r"^#+ (.+)$", text[: _find(text, name).start()], re.M)[-1]
        anchor = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        link, table = f"[{title}](#{anchor})", block(text, name)
        cells = re.findall(rf"^\| (.*) \| {re.escape(_VERDICTS[False])} \|$", table, re.M)
        missed += [f"| {each} | {link} |" for each in cells]
        if _BUSY in table:
            busy.append(link)
        if table.count("\n| ") < len(_HEAD) or "| not measured" in table:  # no row, or one without a figure
            absent.append(link)
    head = ("| what | goal | measured | under |", _HEAD[1])
    said = ["\n".join((*head, *missed)) if missed else "Every goal that was measured is met."]
    if busy:
        said.append(f"Measured on a machine that was not quiet: {', '.join(busy)}.")
    if absent:
        said.append(f"Not measured: {', '.join(absent)}.")
    return "\n\n".join(said)
