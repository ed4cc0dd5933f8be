"""The period in a credit's id: a month ("2027-05"), a quarter ("2027-Q2"), or the instant at which an outage
began."""

from __future__ import annotations

import re
from datetime import date

from shared.calendar import add_months

_MONTH_OR_QUARTER = re.compile(r"([2-8][0-9]{3}|19[0-9]{2})-(?:(0[1-9]|1[0-2])|Q([1-4]))")


def period_dates(period: str) -> tuple[date, date] | None:
    """The first date of a month or quarter, and the first one after it; None for any other period."""
    if (match := _MONTH_OR_QUARTER.fullmatch(period)) is None:
        return None
    year, month, quarter = match.groups()
    first = date(int(year), int(month) if month else 3 * int(quarter) - 2, 1)
    return first, add_months(first, 1 if month else 3)


def is_quarter(period: str) -> bool:
    return period[4:6] == "-Q" and period_dates(period) is not None
