"""The result of comparing the real terms with other terms."""

from collections.abc import Iterator, Sequence
from datetime import date

from msgspec import Struct


class DateRange(Struct, frozen=True, rename={"first": "from", "last": "to"}):
    """The days that are compared, both included, in the time zone of the terms. None leaves an end open.
    Raises ValueError if the range is reversed."""

    first: date | None = None
    last: date | None = None

    def __post_init__(self) -> None:
        if self.first and self.last and self.last < self.first:
            raise ValueError(f"The range ends on {self.last}, before it begins on {self.first}.")

    def __contains__(self, day: date) -> bool:
        return (self.first or day) <= day <= (self.last or day)

    def cuts(self, first: date, last: date) -> bool:
        """Whether the range has some of the days from `first` to `last`, but not all."""
        return first < (self.first or first) <= last or first <= (self.last or last) < last


class Figures(Struct):
    """Totals under one set of terms. `credits` is in hundredths; `missed` counts missed first responses."""

    credits: int = 0
    missed: int = 0
    late_credits: int = 0
    """The part of `credits` that is for late responses."""
    missed_resolutions: int = 0
    termination_rights: int = 0


OPTIONAL_FIGURES = ("late_credits", "missed_resolutions", "termination_rights")
"""The names of the figures that occur only under some terms."""


class Comparison(Struct, frozen=True):
    """The figures of one month, account and currency, under the real terms and under the compared terms."""

    month: str
    account: str
    currency: str
    before: Figures
    after: Figures


class ComparisonProgress(Struct, frozen=True):
    """How far a comparison is. Once it `is_done`, it has `found` its rows, or has a `problem`."""

    is_done: bool
    percent: int = 0
    problem: str = ""
    found: list[Comparison] = []
    range: DateRange = DateRange()
    cut_periods: list[str] = []
    """The periods, like "2026-Q4", that have a credit or a right to terminate and that the range cuts."""


def sum_optional_figures(comparisons: Sequence[Comparison]) -> Iterator[tuple[str, int, int]]:
    """Yields each nonzero figure of `OPTIONAL_FIGURES`, summed under the real and the compared terms."""
    for name in OPTIONAL_FIGURES:
        before = sum(getattr(each.before, name) for each in comparisons)
        after = sum(getattr(each.after, name) for each in comparisons)
        if before or after:
            yield name, before, after
