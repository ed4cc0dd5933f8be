"""A credit's id and its period: a month ("2027-05"), a quarter ("2027-Q2"), a year ("2027"), or the instant
at which an outage began or a first response was due."""

from __future__ import annotations

import re
from datetime import date, timedelta
from functools import lru_cache

from garant.choices import PeriodLength
from garant.time import parse_instant
from shared.calendar import CalendarPeriod, local_date, month_of
from shared.terms.versions import TermsVersions

_PERIOD = re.compile(r"([2-8][0-9]{3}|19[0-9]{2})(?:-(0[1-9]|1[0-2])|-Q([1-4]))?")
_MAX_DATED_AHEAD = timedelta(days=92)
_MAX_DATED_BACK = timedelta(days=31)
"""A document that settles a credit may be dated this long before the credit's period begins. For example, an
invoice written in January and dated 31 December can deduct January's goodwill."""


def split_credit_id(credit: str) -> tuple[str, str, str]:
    """Splits `SUBSCRIPTION/CAUSE/PERIOD` or `SUBSCRIPTION/response/TICKET` into its three parts. Subscription
    and ticket ids from other systems may contain slashes."""
    subscription, cause, name = [*credit.rsplit("/", 2), "", ""][:3]
    before, found, ticket = credit.partition("/response/")
    if found and not re.match(r"(uptime|outage|price)/\d{4}(-|$)|goodwill/[0-9a-f]{12}$", f"{cause}/{name}"):
        return before, "response", ticket
    return subscription, cause, name


@lru_cache(maxsize=1_024)  # thousands of credits can have the same period
def read_period(period: str) -> CalendarPeriod | None:
    """Parses a month ("2027-05"), a quarter ("2027-Q2") or a year ("2027"). Otherwise returns None."""
    if (match := _PERIOD.fullmatch(period)) is None:
        return None
    year, month, quarter = match.groups()
    first = date(int(year), int(month) if month else 3 * int(quarter or 1) - 2, 1)
    return CalendarPeriod(first, "month" if month else "quarter" if quarter else "year")


def period_dates(period: str) -> tuple[date, date] | None:
    """Returns the first day and the exclusive end of a month, quarter or year, or None for other periods."""
    return (found.first, found.end) if (found := read_period(period)) else None


def period_length(period: str) -> PeriodLength:
    """Returns "month", "quarter" or "year" for a credit's period. An outage or a deadline gives "month"."""
    return found.length if (found := read_period(period)) else "month"


def credit_day(period: str, zone: str) -> date | None:
    """The local date on which the period of a credit begins. None where `period` is neither a month, a
    quarter, a year nor an instant."""
    if (dates := period_dates(period)) is not None:
        return dates[0]
    try:
        return local_date(parse_instant(period), zone)
    except ValueError:
        return None


def limit_document_dates(period: str, zone: str, today: date) -> tuple[date, date]:
    """Returns the earliest and the latest date allowed for a document that settles a credit of `period`. Any
    other date is assumed to be a typo, as when somebody still writes the old year in January."""
    arose_on = credit_day(period, zone)
    return arose_on - _MAX_DATED_BACK if arose_on else date.min, today + _MAX_DATED_AHEAD


def is_for_month(period: str, month: date, zone: str) -> bool:
    """Whether a credit is for the month, for its quarter or year, or for an outage or a deadline in it."""
    if (dates := period_dates(period)) is not None:
        return dates[0] <= month < dates[1]
    return (day := credit_day(period, zone)) is not None and month_of(day) == month


def is_credit_promised(terms: TermsVersions, period: str, starts_on: date) -> bool:
    """Whether a credit for `period` rests on terms that the vendor promised, not on built-in terms that never
    applied. The terms are looked up by date, because the version stored with a credit may be outdated:
    backdated terms do not revise a credit if they pay the same amount."""
    dates = period_dates(period)
    try:
        day = dates[0] if dates else local_date(parse_instant(period), terms.zone)
    except ValueError:  # not a period that Garant knows, so no terms judge it
        return True
    return terms.is_promised_on(max(day, starts_on))
