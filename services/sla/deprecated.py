"""Released names that the SLA service itself no longer uses."""

from __future__ import annotations

from datetime import date
from fractions import Fraction

from services.sla.projections.measures.subscriptions import SubscriptionHistory
from shared import calendar


def twelfth_rate(subscription: SubscriptionHistory, day: date) -> Fraction:
    """A twelfth of the yearly price on `day`, divided by the days of its calendar month."""
    month = calendar.month_of(day)
    days = (calendar.next_month(month) - month).days
    return Fraction(subscription.prices.on(day), subscription.term_months * days)
