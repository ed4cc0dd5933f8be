"""A subscription as people remember it, and what its days cost. This shares no code with billing."""

from __future__ import annotations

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
    invoice_from: date = date.min
    elsewhere: dict[date, Prices] = field(default_factory=dict)
    """The prices that another system has charged, by the first day of the billing period."""
    prices_at_switch: Prices = field(default_factory=list)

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

    def cost(self, start: date, end: date, prices: Prices, after_end: Prices) -> Fraction:
        """What a billing period costs: `prices` for the days in service, and `after_end` for the others."""
        days = days_of(start, end)
        return Fraction(
            sum(price_on(prices if self.runs_on(day) else after_end, day) for day in days), len(days)
        )
