"""Puts results into docs/reference/benchmarks.md.

The page is written by hand, except for a list of figures for each part. That list is found by the caption
below it, which begins with the part's command.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from bench.results import Result

PAGE = Path(__file__).resolve().parents[1] / "docs" / "reference" / "benchmarks.md"
_BUSY = "**on a machine that was not quiet**"


def renew(text: str, results: Iterable[Result]) -> str:
    """Returns the page `text` with the figures of `results`. Raises ValueError if a part has no list."""
    for result in results:
        figures = "".join(f"- {row.what}: {row.measured}.\n" for row in result.rows)
        text = text.replace(block(text, result.name), f"{figures}\n{_caption(result)}")
    return text


def block(text: str, name: str) -> str:
    """Returns the figures of the part `name`, with their caption. Raises ValueError if there are none."""
    found = re.search(rf"^(?:- .*\n)+\n\*`python -m bench --only {re.escape(name)}[ `].*", text, re.M)
    if found is None:
        raise ValueError(f"{PAGE.name} lacks a list above *`python -m bench --only {name}`*: add one")
    return found[0]


def _caption(result: Result) -> str:
    about = result.machine
    processor = re.sub(r"\(\w+\)| Processor| CPU| @", "", about["processor"])
    when = about["at"][:10] if result.quiet else f"{about['at'][:10]}, {_BUSY}"
    return f"*`{result.command}`, {when}, {processor}, {about['cores']} cores.*"
