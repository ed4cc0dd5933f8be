"""Functions and constants that earlier releases offered, and that the SLA service itself no longer uses."""

from __future__ import annotations

from datetime import date
from fractions import Fraction

from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import CreditKey, uptime_key
from services.sla.projections.measures.periods import has_window
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from shared import calendar
from shared.terms.versions import TermsVersion
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES

GLOBAL_TOPICS = (UPTIME_CHANGES, TERMS_EVENTS)


def twelfth_rate(subscription: SubscriptionHistory, day: date) -> Fraction:
    """A twelfth of the yearly price on `day`, divided by the days of its calendar month."""
    month = calendar.month_of(day)
    days = (calendar.next_month(month) - month).days
    return Fraction(subscription.prices.on(day), subscription.term_months * days)


def quarter_terms(self: SubscriptionView, month: date) -> TermsVersion | None:
    """Returns the terms of `month` if they measure uptime by the quarter, and otherwise None."""
    return self.terms_of(month) if self.period(month).length == "quarter" else None


def quarter_key(view: SubscriptionView, quarter: date) -> CreditKey:
    return uptime_key(view, calendar.CalendarPeriod(quarter, "quarter"))


def months_of_quarter(month: date) -> list[date]:
    return calendar.period_containing(month, "quarter").months


def ends_quarter(view: SubscriptionView, month: date) -> bool:
    """Whether `month` is the quarter's last month in which the subscription is in service with a target."""
    return [each for each in months_of_quarter(month) if has_window(view, each)][-1:] == [month]
