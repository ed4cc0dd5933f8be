"""Value added tax: the date of a supply decides its rate, and tax is computed once for each rate.

Amounts are hundredths, and percentages are texts such as "8.1". This module reads no clock and no database.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from fractions import Fraction
from functools import lru_cache
from typing import Protocol

from msgspec import Struct

from garant.money import Amount, round_half_up


class VatRate(Struct, frozen=True):
    """A VAT rate from the local date `since` on. `percent` is None while the seller is not registered."""

    since: date
    percent: str | None


NO_SWISS_VAT = (VatRate(date.min, "0"),)
"""The 0 % rate for customers abroad, whose own country is the place of supply."""
EU_VAT_AREA = frozenset(
    "AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IT LT LU LV MC MT NL PL PT RO SE SI SK".split()  # noqa: SIM905
)
"""The country codes of the EU's member states, and of Monaco, which has French VAT."""


class VatAmount(Struct, frozen=True):
    """The VAT on all invoice lines with the same rate. `net` is the sum of those lines."""

    percent: str
    net: Amount
    vat: Amount


class TaxedLine(Protocol):
    """An invoice line, as the VAT calculation sees it. A `vat_percent` of None means that it is not taxed."""

    @property
    def amount(self) -> int: ...
    @property
    def vat_percent(self) -> str | None: ...


def is_reverse_charged(seller_country: str, customer_country: str, customer_vat_number: str) -> bool:
    """Whether the customer owes the VAT (reverse charge). True for an EU business that buys from abroad."""
    return bool(customer_vat_number) and customer_country in EU_VAT_AREA - {seller_country}


def rate_on(rates: Sequence[VatRate], day: date) -> str | None:
    """Returns the VAT percentage on `day`, or None without `rates`. A day before the first rate began gets
    that first rate."""
    begun = [rate for rate in rates if rate.since <= day]
    return begun[-1].percent if begun else rates[0].percent if rates else None


def split_by_rate(
    rates: Sequence[VatRate], amount: int, first: date, end: date
) -> Iterator[tuple[date, date, Amount, str | None]]:
    """Splits `amount`, which is for the days from `first` to `end` (exclusive), pro rata at each change of
    the VAT rate. Yields (first, end, amount, percentage) for each part. The parts add up to `amount`."""
    days, charged = max(1, (end - first).days), 0
    starts = [first, *(rate.since for rate in rates if first < rate.since < end)]
    for start, stop in zip(starts, [*starts[1:], end], strict=True):
        until_stop = amount if stop == end else round_half_up(Fraction(amount * (stop - first).days, days))
        yield start, stop, Amount(until_stop - charged), rate_on(rates, start)
        charged = until_stop


def sum_vat(lines: Iterable[TaxedLine]) -> tuple[VatAmount, ...]:
    """The tax for each rate, the highest rate first."""
    net = _sum_by_rate(lines)
    return tuple(
        VatAmount(percent, Amount(net[percent]), _tax(net[percent], percent))
        for percent in sorted(net, key=Fraction, reverse=True)
    )


def total_with_vat(lines: Sequence[TaxedLine]) -> int:
    """Returns the sum of the lines and their VAT, in hundredths."""
    taxes = (_tax(net, percent) for percent, net in _sum_by_rate(lines).items())
    return sum(line.amount for line in lines) + sum(taxes)


def _sum_by_rate(lines: Iterable[TaxedLine]) -> dict[str, int]:
    net = defaultdict[str, int](int)
    for line in lines:
        if line.vat_percent is not None:
            net[line.vat_percent] += line.amount
    return net


@lru_cache(maxsize=4_096)
def _tax(net: int, percent: str) -> Amount:
    return round_half_up(net * Fraction(percent) / 100)
