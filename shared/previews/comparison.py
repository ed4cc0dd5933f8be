"""The result of comparing the real terms with other terms."""

from collections.abc import Iterator, Sequence

from msgspec import Struct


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


def sum_optional_figures(comparisons: Sequence[Comparison]) -> Iterator[tuple[str, int, int]]:
    """Yields each nonzero figure of `OPTIONAL_FIGURES`, summed under the real and the compared terms."""
    for name in OPTIONAL_FIGURES:
        before = sum(getattr(each.before, name) for each in comparisons)
        after = sum(getattr(each.after, name) for each in comparisons)
        if before or after:
            yield name, before, after
