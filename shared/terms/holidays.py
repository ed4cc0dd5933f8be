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
    """Whether the list of holidays, whose last date is `last`, runs out within 90 days. A list covers the
    whole year of `last`. False if a coming version takes over in time, with later holidays or without
    support. `coming` has (first day, terms) for each version that is not in force yet."""
    soon = today + _NOTICE
    is_continued = any(
        (first_day - date(last.year, 12, 31)).days <= 1
        and (not one.for_plan(plan).support or (find_last_holiday(one, plan) or last).year >= soon.year)
        for first_day, one in coming
    )
    return last.year < soon.year and not is_continued
