"""A row of the benchmarks' table."""

from __future__ import annotations

from typing import NamedTuple


class Row(NamedTuple):
    """What was measured, its goal, and the result. `met` is None where there is no goal."""

    what: str
    goal: str
    reached: str
    met: bool | None
