"""Adds the public holidays of a country or canton to the form's list, where people review them."""

from __future__ import annotations

from contextlib import suppress
from datetime import date

import msgspec

from garant.terms import Week
from services.console.screens.terms.section_fields import read_week
from shared.pages.forms import Form
from shared.user_input.errors import UnreadableValue
from shared.user_input.holiday_lines import date_and_hours, find_order, format_holiday, read_holiday
from shared.user_input.terms_values import read_day


def add_public_holidays(form: Form, today: date, language: str, home: str = "CH") -> tuple[str, int] | None:
    """Appends the region's public holidays to the form's list, skipping dates that are already listed.
    Returns the region's name and the number of new lines, or None if the form has errors."""
    from shared.terms.drafts import public_holidays  # the library takes a while to load

    region = form.read("region", lambda typed: public_holidays.read_region(typed, home))
    years = form.read("years", public_holidays.read_years, required=False)
    week = read_week(form)
    if region is None or form.errors:
        return None
    first_day = today
    with suppress(UnreadableValue):
        first_day = read_day(form.values.get("effective_on", ""))
    years = years or public_holidays.default_years(first_day, today)
    lines = form.values.get("holidays", "").strip().splitlines()
    listed, order = set[date](), find_order(lines)
    for line in lines:
        with suppress(UnreadableValue):
            listed.add(date_and_hours(read_holiday(line, order))[0])
    found = public_holidays.list_public_holidays(region, years, msgspec.convert(week, Week), language)
    new = [format_holiday(one, name) for one, name in found if date_and_hours(one)[0] not in listed]
    form.values = {**form.values, "holidays": "\n".join([*lines, *new]), "region": ""}
    return region.name(language), len(new)


def suggest_regions(language: str, home: str = "CH") -> list[str]:
    from shared.terms.drafts import public_holidays

    return public_holidays.suggest_regions(language, home)
