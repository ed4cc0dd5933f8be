"""The fee of some dates, and shares of it; exact."""

from datetime import date
from fractions import Fraction

from tests.system.oracle.clock import dates, month_first, next_month, parse, term_dates
from tests.system.oracle.history import MONTHS_BILLED, History, active, ends_on, in_force, starts_on
from tests.system.oracle.terms import Body


def billing_period(history: History, subscription: str, day: date) -> tuple[date, date]:
    """The first date of the billing period that contains `day`, and that of the next."""
    months = MONTHS_BILLED[history.starts[subscription]["term"]]
    return term_dates(starts_on(history, subscription), months, day)


def daily_rate(history: History, subscription: str, day: date, basis: str = "days") -> Fraction:
    """The fee of one date, on a basis of `credits.fee`, with its usage."""
    return _price_of_day(history, subscription, day, basis) + _usage_of_day(history, subscription, day)


def _usage_of_day(history: History, subscription: str, day: date) -> Fraction:
    charges = [one for one in history.usage.get(subscription, []) if one["month"] == day.isoformat()[:7]]
    if not charges or not active(history, subscription, day):
        return Fraction(0)
    latest = max(reversed(charges), key=lambda one: parse(one["at"]))
    month = dates(month_first(day), next_month(month_first(day)))
    in_service = sum(active(history, subscription, one) for one in month)
    cases = {
        "usage out of order": latest is not charges[-1],
        "usage of a partial month": in_service < len(month),
        "usage without a price": not Fraction(in_force(history, subscription, "price", day)),
    }
    history.reached.update(filter(cases.get, cases))
    return Fraction(latest["amount"]) / in_service


def _price_of_day(history: History, subscription: str, day: date, basis: str) -> Fraction:
    price = Fraction(in_force(history, subscription, "price", day))
    months = MONTHS_BILLED[history.starts[subscription]["term"]]
    if basis == "price" or (basis == "twelfth" and months != 1):
        return price / months / (next_month(month_first(day)) - month_first(day)).days
    first, after = billing_period(history, subscription, day)
    return price / (after - first).days


def fee_of(history: History, subscription: str, days: list[date], basis: str) -> Fraction:
    """The fee of those of `days` that are in service."""
    key = (
        subscription,
        len(history.changes.get(subscription, [])),
        len(history.usage.get(subscription, [])),
        ends_on(history, subscription),
        basis,
        *days,
    )
    if key not in history.fees:
        in_service = [day for day in days if active(history, subscription, day)]
        history.fees[key] = sum(
            (daily_rate(history, subscription, day, basis) for day in in_service), Fraction(0)
        )
    return history.fees[key]


def share(rule: Body, fee: Fraction, rate: Fraction) -> Fraction:
    """The rule's percentage of `fee`, or its hours of the daily `rate`."""
    if rule.get("hours_of_fee") is not None:
        return Fraction(rule["hours_of_fee"]) * rate / 24
    return Fraction(rule["percent_of_fee"]) * fee / 100


def repeated(each: Fraction, times: int) -> Fraction:
    """A share so many times, but no more often than fits into the highest price, and at least once."""
    return each and each * min(times, max(10**12 // each, 1))


def rounded(exact: Fraction) -> int:
    """Hundredths, half up."""
    return int((exact * 100 + Fraction(1, 2)) // 1) if exact else 0
