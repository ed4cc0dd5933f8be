"""Detects when the list of public holidays in the terms is about to run out."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, timedelta

from garant.terms import Terms
from shared.user_input.holiday_lines import date_and_hours

_NOTICE = timedelta(days=90)


def find_last_holiday(terms: Terms, plan: str | None) -> date | None:
    """Returns the date of the last listed holiday of `plan`, if any. None stands for the base terms."""
    holidays = support.holidays if (support := terms.for_plan(plan).support) else ()
    return max((date_and_hours(one)[0] for one in holidays), default=None)


def need_more_holidays(
    last: date, plan: str | None, coming: Sequence[tuple[date, Terms]], today: date
) -> bool:
    """Whether the list of holidays runs out within 90 days. The list covers the whole year of its `last`
    date. `coming` has (first day, terms) for each future version of the terms. The result is False if such a
    version begins by the time the list runs out, and either lists later holidays or promises no support."""
    soon = today + _NOTICE
    is_continued = any(
        (first_day - date(last.year, 12, 31)).days <= 1
        and (not one.for_plan(plan).support or (find_last_holiday(one, plan) or last).year >= soon.year)
        for first_day, one in coming
    )
    return last.year < soon.year and not is_continued
