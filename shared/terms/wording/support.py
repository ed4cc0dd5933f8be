"""The SLA page's text on support: opening hours, response and resolution times, and the included hours."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from itertools import groupby

from garant.terms import NEXT_BUSINESS_DAY, FirstResponseTerms, HolidayHours, QuotaTerms, SupportTerms
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.options import state_options
from shared.terms.wording.sections import Block, Table


def describe_support(locale: TermsLocale, support: SupportTerms, zone: str, since: date) -> Iterator[Block]:
    """Yields the SLA page's text on response and resolution times, and on the support hours in `zone`."""
    yield _deadlines(locale, "response", support.first_response)
    yield locale.paragraph("acknowledgement")
    if support.resolution is not None:
        yield _deadlines(locale, "resolution", support.resolution)
        yield locale.paragraph("resolved")
    yield from state_options(locale, "support", support)
    always = [name for severity, name in locale.severity_names.items() if severity in support.always_open]
    if len(always) == len(locale.severity_names):
        yield locale.paragraph("clock", "always")
    else:
        severities = locale.listing([locale.text("quoted", name=name) for name in always])
        yield locale.paragraph("clock", "mixed" if always else "open", severities=severities)
    if not support.uses_hours:
        return
    allowances = {one for severity in locale.severity_names for one in support.allowances(severity)}
    if any(one.endswith("bd") for one in allowances - {NEXT_BUSINESS_DAY}):
        yield locale.paragraph("business_day", length=locale.minutes(support.business_day_minutes))
    if NEXT_BUSINESS_DAY in allowances:
        yield locale.paragraph("next_business_day")
    yield from locale.week_table("week", support.week, zone=zone)
    yield from _holidays(locale, support, since)
    if support.out_of_hours is not None:
        yield _deadlines(locale, "closed_response", support.out_of_hours, locale.text("allowance_usual"))


def describe_quota(locale: TermsLocale, quota: QuotaTerms) -> Iterator[Block]:
    """Yields the SLA page's text on the hours of support that a subscription includes."""
    if quota.per_hour:
        rows = tuple((currency, locale.number(amount)) for currency, amount in sorted(quota.per_hour.items()))
        head = locale.text("head_currency"), locale.text("head_amount")
        yield Table("quota", locale.text("quota_by_currency"), head, rows)
    else:
        yield locale.paragraph("quota", amount=locale.number(quota.chf_per_hour))
    yield locale.paragraph("quota_price")
    yield locale.paragraph("quota_plan")
    yield locale.paragraph("quota_work")
    if quota.warn_percent:
        percents = locale.listing([locale.share(percent) for percent in sorted(set(quota.warn_percent))])
        yield locale.paragraph("quota_warnings", percents=percents)
    yield from state_options(locale, "quota", quota)


def _deadlines(locale: TermsLocale, kind: str, rows: FirstResponseTerms, if_null: str = "") -> Table:
    cloud, on_premises = (
        [
            (not (one := getattr(row, name)) and if_null) or locale.allowance(one)
            for name in locale.severity_names
        ]
        for row in (rows.cloud, rows.on_premises)
    )
    columns = {kind: cloud} if cloud == on_premises else {"cloud": cloud, "on_premises": on_premises}
    return Table(
        f"{kind}s",
        locale.text(f"{kind}s"),
        tuple(locale.text(f"head_{name}") for name in ("severity", *columns)),
        tuple(zip(locale.severity_names.values(), *columns.values(), strict=True)),
    )


def _holidays(locale: TermsLocale, support: SupportTerms, since: date) -> Iterator[Table]:
    """Yields a table of closed dates with a row for each year, then a table of dates with special hours."""
    hours: dict[date, str] = {}
    for holiday in support.holidays:  # if a date is listed twice, the later entry wins
        if isinstance(holiday, HolidayHours):
            hours[holiday.date] = locale.opening_hours(holiday.hours)
        else:
            hours[holiday] = ""
    dates = sorted(day for day in hours if day >= since)
    if closed := [day for day in dates if not hours[day]]:
        years = tuple(
            (str(year), ", ".join(map(locale.day_of_year, days)))
            for year, days in groupby(closed, lambda day: day.year)
        )
        yield Table(
            "holidays", locale.text("holidays"), (locale.text("head_year"), locale.text("head_closed")), years
        )
    if special := tuple((locale.day(day), hours[day]) for day in dates if hours[day]):
        head = locale.text("head_date"), locale.text("head_hours")
        yield Table("special_hours", locale.text("special_hours"), head, special)
