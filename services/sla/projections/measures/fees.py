"""Computes the fee of a period, which is the sum of the rates of its days in service.

Credits and caps can be a percentage of this fee.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from fractions import Fraction
from typing import Any

from msgspec import Struct

from garant.events.subscriptions import MAX_PRICE
from garant.money import Amount, format_exact
from garant.terms import FeeBasis, Share
from garant.time import MINUTE
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_amounts import by_hours
from services.sla.projections.measures.subscriptions import SubscriptionHistory, usage_between
from shared import calendar


class FeePart(Struct, frozen=True):
    """Consecutive days that have the same fee per day: `days` days, starting on `first`.

    Each day costs `price / months / of_days`. If the terms' `credits.fee` is `days`, then `months` is 1 and
    `of_days` is the number of days in the billing period. Otherwise `months` is the number of months in the
    billing period, and `of_days` is the number of days in the calendar month.
    """

    first: date
    days: int
    price: Amount
    months: int
    of_days: int

    @property
    def exact(self) -> Fraction:
        """The unrounded fee for these days, in hundredths of the currency unit."""
        return Fraction(self.price * self.days, self.months * self.of_days)


def fee_basis(subscription: SubscriptionHistory, basis: FeeBasis) -> FeeBasis:
    """Resolves the terms' `credits.fee` for a subscription. "twelfth" is a hybrid: it means "days" if the
    subscription is billed monthly, and otherwise works like "price". Other values are returned unchanged."""
    return "days" if basis == "twelfth" and subscription.term_months == 1 else basis


def fee_parts(
    subscription: SubscriptionHistory, first: date, end: date, basis: FeeBasis
) -> Iterator[FeePart]:
    """Splits the days in service within [first, end) into runs of days that have the same rate. The runs
    hold the fixed price only, without usage."""
    day, end = max(first, subscription.starts_on), min(end, subscription.ends_on or end)
    while day < end:
        if fee_basis(subscription, basis) == "days":
            months, (begins, ends) = (
                1,
                calendar.term_of(day, subscription.starts_on, subscription.term_months),
            )
        else:
            months, begins = subscription.term_months, calendar.month_of(day)
            ends = calendar.next_month(begins)
        until = min(end, ends, *(change for change in subscription.prices.days if change > day))
        yield FeePart(day, (until - day).days, subscription.prices.on(day), months, (ends - begins).days)
        day = until


def fee_between(subscription: SubscriptionHistory, first: date, end: date, basis: FeeBasis) -> Fraction:
    """Returns the unrounded fee for the days in service within [first, end), with usage, in hundredths."""
    parts = fee_parts(subscription, first, end, basis)
    return sum((part.exact for part in parts), usage_between(subscription, first, end))


def by_share(
    view: SubscriptionView,
    share: Share,
    basis: FeeBasis,
    period: tuple[date, date],
    days: list[date],
    *,
    is_monthly: bool = False,
) -> tuple[Fraction, dict[str, Any]]:
    """Computes a credit that is a `share` of the fee. The share is paid once for each date in `days`.

    A share in hours is priced at each date's daily rate. A share in percent refers to the fee for `period`,
    or with `is_monthly` to the average monthly fee in that period. Returns the exact amount in hundredths,
    and the fields that explain the amount in the credit's `calculation`.
    """
    if share.hours_of_fee is not None:
        return by_hours(view, days, share.hours_of_fee)
    fee, basis = fee_between(view.subscription, *period, basis), fee_basis(view.subscription, basis)
    fields = {"percent_of_fee": str(share.percent_of_fee), "fee": format_exact(fee)}
    usage = usage_between(view.subscription, *period) if view.subscription.usage else 0
    if is_monthly:  # partial months count pro rata, or a few more days would lower the credit
        parts = fee_parts(view.subscription, *period, "price")
        months = max(sum(Fraction(part.days, part.of_days) for part in parts), 1)
        fee, usage = Fraction(fee, months), Fraction(usage, months)
        fields |= {"fee": format_exact(fee), "mean_of_months": str(months)}
    if usage:
        fields["usage"] = format_exact(Fraction(usage))
    percent = Fraction(share.percent_of_fee or 0) * len(days)
    exact = fee * percent / 100
    return exact, fields if basis == "days" else fields | {"fee_basis": basis}


def for_each_block(share: Fraction, length_ms: int, minutes: int) -> tuple[Fraction, dict[str, Any]]:
    """Credits the amount `share` (hundredths) once for each full block of `minutes` in `length_ms`.

    Returns the exact amount, and the fields that explain it in the credit's `calculation`.
    """
    times = length_ms // (minutes * MINUTE)
    if share * times > MAX_PRICE:  # it must not outgrow what an event and the ledger can hold
        times = max(MAX_PRICE // share, 1)
    return share * times, {"every_ms": minutes * MINUTE, "times": str(times)}
