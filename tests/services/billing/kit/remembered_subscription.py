"""A subscription as people remember it, and what its days cost. This shares no code with billing."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import date, timedelta
from fractions import Fraction
from itertools import count

Prices = list[tuple[date, int]]


def price_on(prices: Prices, day: date) -> int:
    return max((since, order, price) for order, (since, price) in enumerate(prices) if since <= day)[2]


def days_of(start: date, end: date) -> list[date]:
    return [start + timedelta(days=n) for n in range((end - start).days)]


@dataclass
class Remembered:
    id: str
    months: int
    starts_on: date
    prices: Prices
    ends_on: date | None = None
    end_entered_on: date = date.min
    is_changed_in_one_step: bool = False
    is_undone: bool = False
    """Whether it came from a change in one step, and was then cancelled from its first day."""
    invoice_from: date = date.min
    left_behind: set[date] = field(default_factory=set)
    """The billing periods that were Garant's to invoice, and had no invoice when another system took over."""
    begun_elsewhere: set[date] = field(default_factory=set)
    """The billing periods that fell due while another system issued the invoices."""
    was_ended_elsewhere: bool = False
    """Whether another system issued the invoices when the end was entered."""
    elsewhere: dict[date, dict[date, int]] = field(default_factory=dict)
    """The price at which another system has charged each day, by the first day of the billing period."""

    def runs_on(self, day: date) -> bool:
        return self.starts_on <= day < (self.ends_on or date.max)

    def terms(self, through: date):
        """The billing periods that begin by `through`, whether or not the subscription has ended."""
        start = self.starts_on
        for number in count(1):
            if start > through:
                return
            year, month = divmod(self.starts_on.month - 1 + number * self.months, 12)
            first = date(self.starts_on.year + year, month + 1, 1)
            last = (first + timedelta(days=31)).replace(day=1) - timedelta(days=1)
            end = first.replace(day=min(self.starts_on.day, last.day))
            yield start, end
            start = end

    def list_prices(self, start: date, end: date) -> dict[date, int]:
        return {day: price_on(self.prices, day) for day in days_of(start, end)}

    def cost(self, start: date, end: date, after_end: Mapping[date, int]) -> Fraction:
        """What a billing period costs: its prices for the days in service, and `after_end` for the others."""
        prices = self.list_prices(start, end)
        total = sum(price if self.runs_on(day) else after_end.get(day, 0) for day, price in prices.items())
        return Fraction(total, len(prices))
