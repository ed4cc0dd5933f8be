"""Lays out a chart in percent of its width and height, so that it fits any screen and its texts keep their
size."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from decimal import Decimal
from math import ceil, floor
from typing import NamedTuple

_STEPS_MOST = 4
_LABELS_MOST = 12


class Column(NamedTuple):
    """A chart's data for one month or severity. `title` describes the values in words."""

    label: str
    title: str
    bar: Decimal | int = 0
    bad_bar: int = 0
    """The height of a second bar, stacked on `bar`, for the responses that were late or missing."""
    point: Decimal | None = None
    is_bad: bool = False
    limit: Decimal | None = None
    """The promised value, such as the promised uptime or the included hours."""


class PlacedColumn(NamedTuple):
    """A column with its coordinates in percent. Each `y` is measured from the top."""

    column: Column
    x: float
    bar_y: float
    bad_bar_y: float
    point_y: float | None
    limit_y: float | None
    is_labelled: bool


class Chart(NamedTuple):
    columns: list[PlacedColumn]
    column_width: float
    ticks: list[tuple[float, str]]


def lay_out_chart(columns: Sequence[Column], write: Callable[[Decimal], str], least_step: Decimal) -> Chart:
    """Places the columns. A bar chart's axis starts at 0. A point chart shows percentages, and its axis ends
    at 100. `write` formats the axis labels."""
    limits = [one.limit for one in columns if one.limit is not None]
    if points := [one.point for one in columns if one.point is not None]:
        depth = 100 - min(*points, *limits)
        step = _round_step(depth, least_step)
        low, high = max(100 - (floor(depth / step) + 1) * step, Decimal(0)), Decimal(100)
    else:
        height = max([Decimal(one.bar + one.bad_bar) for one in columns] + limits, default=Decimal(0))
        step = _round_step(height, least_step)
        low, high = Decimal(0), max(ceil(height / step), 1) * step

    def y(value: Decimal | int) -> float:
        return round(float((high - max(value, low)) / (high - low)) * 100, 2)

    width, every = 100 / max(len(columns), 1), ceil(len(columns) / _LABELS_MOST)
    placed = [
        PlacedColumn(
            one,
            round((number + 0.5) * width, 2),
            y(one.bar),
            y(one.bar + one.bad_bar),
            None if one.point is None else y(one.point),
            None if one.limit is None else y(one.limit),
            (len(columns) - 1 - number) % every == 0,
        )
        for number, one in enumerate(columns)
    ]
    values = (high - number * step for number in range(int((high - low) / step) + 1))
    return Chart(placed, round(width, 2), [(y(value), write(value)) for value in values])


def _round_step(span: Decimal, least: Decimal) -> Decimal:
    """The smallest of 1, 2, 5, 10, 20 ... times `least` that covers `span` in a few steps."""
    while True:
        for times in (1, 2, 5):
            if least * times * _STEPS_MOST >= span:
                return least * times
        least *= 10
