"""A row of the benchmarks' page."""

from __future__ import annotations

from typing import NamedTuple


class Row(NamedTuple):
    """A description of what was measured, and the result with its unit."""

    what: str
    measured: str
