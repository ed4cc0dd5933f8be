"""Support in words: its hours, the times for a first response, and the hours that are included."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from itertools import groupby

from msgspec.structs import astuple

from shared.terms.model import HolidayHours, QuotaTerms, SupportTerms
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.options import state_options
from shared.terms.wording.sections import Block, Table


def describe_support(locale: TermsLocale, support: SupportTerms, zone: str, since: date) -> Iterator[Block]:
    """The times for a first response, and the hours in which they run, in the time zone `zone`."""
    yield _response_times(locale, support)
    yield locale.paragraph("acknowledgement")
    yield from state_options(locale, "support", support)
    always = [name for severity, name in locale.severity_names.items() if severity in support.always_open]
    if len(always) == len(locale.severity_names):
        yield locale.paragraph("clock", "always")
        return
    severities = locale.listing([locale.text("quoted", name=name) for name in always])
    yield locale.paragraph("clock", "mixed" if always else "open", severities=severities)
    rows = support.first_response
    if any(allowance.endswith("bd") for allowance in (*astuple(rows.cloud), *astuple(rows.on_premises))):
        yield locale.paragraph("business_day", length=locale.minutes(support.business_day_minutes))
    if days := tuple((name[0].upper() + name[1:], hours) for name, hours in locale.week(support.week)):
        head = locale.text("head_days"), locale.text("head_hours")
        yield Table("week", locale.text("week", zone=zone), head, days)
    yield from _holidays(locale, support, since)


def describe_quota(locale: TermsLocale, quota: QuotaTerms) -> Iterator[Block]:
    """The hours of support that a subscription includes."""
    yield locale.paragraph("quota", amount=locale.number(quota.chf_per_hour))
    yield locale.paragraph("quota_price")
    yield locale.paragraph("quota_work")
    if quota.warn_percent:
        percents = locale.listing([locale.share(percent) for percent in sorted(set(quota.warn_percent))])
        yield locale.paragraph("quota_warnings", percents=percents)
    yield from state_options(locale, "quota", quota)


def _response_times(locale: TermsLocale, support: SupportTerms) -> Table:
    rows = support.first_response
    cloud, on_premises = (
        [locale.allowance(getattr(row, severity)) for severity in locale.severity_names]
        for row in (rows.cloud, rows.on_premises)
    )
    columns = {"response": cloud} if cloud == on_premises else {"cloud": cloud, "on_premises": on_premises}
    return Table(
        "responses",
        locale.text("responses"),
        tuple(locale.text(f"head_{name}") for name in ("severity", *columns)),
        tuple(zip(locale.severity_names.values(), *columns.values(), strict=True)),
    )


def _holidays(locale: TermsLocale, support: SupportTerms, since: date) -> Iterator[Table]:
    """The closed dates, a row for each year; then the dates with hours of their own."""
    hours: dict[date, str] = {}
    for holiday in support.holidays:  # of two for one date the later counts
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
