"""The money in a budget. A credit is proportional to the price until it is rounded, so the projection's
functions compute it once for all subscriptions whose daily rates differ by a factor."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from datetime import date
from fractions import Fraction

from msgspec import Struct
from msgspec.structs import replace

from services.sla.projections.credit_amounts import CreditAmount
from services.sla.projections.subscriptions import SubscriptionHistory
from shared import calendar
from shared.money import Amount, round_half_up
from shared.terms.plans import ByDate

UnitCredits = tuple[Fraction, ...]
"""Credits at the prices of a `Payer.unit`: hundredths, exact."""


class Payer(Struct, frozen=True, gc=False):
    """A subscription whose daily rates are `factor` times those of its `unit`."""

    account: str
    subscription: str
    currency: str
    factor: int
    rates: tuple[Hashable, ...]
    """Equal for payers whose units have the same daily rates. It begins with the prices if they change."""
    source: SubscriptionHistory

    @property
    def unit(self) -> SubscriptionHistory:
        """The subscription at a price of one hundredth, unless that changes. Read it within `reading`."""
        return self.source if self.rates[0] else replace(self.source, prices=ByDate([date.min], [Amount(1)]))

    def total(self, credits: UnitCredits) -> int:
        """What these credits are at its own price (hundredths). Each is rounded by itself."""
        return sum(round_half_up(each * self.factor) for each in credits)


def payer_between(subscription: SubscriptionHistory, first: date, end: date) -> Payer:
    """The subscription as a payer of the dates in [first, end)."""
    day = first = max(first, subscription.starts_on)
    lengths: list[tuple[date, int]] = []
    while day < end:
        begins, following = calendar.term_of(day, subscription.starts_on, subscription.term_months)
        if not lengths or lengths[-1][1] != (following - begins).days:
            lengths.append((day, (following - begins).days))
        day = following
    prices = subscription.prices
    changes = [each for each in zip(prices.days, prices.values, strict=True) if first < each[0] < end]
    own = (prices.on(first), *changes) if changes else None
    ids = subscription.account, subscription.subscription, subscription.currency
    factor = 1 if changes else prices.on(first)
    return Payer(*ids, factor, (own, subscription.term_months, *lengths), subscription)


def before_rounding(credits: Iterable[CreditAmount]) -> UnitCredits:
    return tuple(Fraction(each.calculation["exact"]) * 100 for each in credits)
