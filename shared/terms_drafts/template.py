"""Writes terms as YAML that explains itself, for people to edit."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any

import msgspec

from shared.events import TermsPublished
from shared.terms import WEEKDAYS
from shared.terms_drafts.holiday_lines import date_and_hours, format_holiday
from shared.terms_drafts.values import format_hours

_COMMENTS = {
    "version": "any name that no other version has",
    "effective_on": "tomorrow or later; only the first terms may begin in the past",
    "major": "true: every customer with an active subscription is emailed",
    "zone": "cannot be changed",
    "target_percent": "the uptime commitment for a calendar month",
    "close_after_hours": "how long after its end a month waits for late results",
    "bridge_hours": "unknown time between two outages counts as down, up to this long",
    "excluded": "true: announced maintenance is not downtime",
    "notice_hours": "if it was announced this long before",
    "uptime.credit": "started-day, exact, or tiers, with tiers: [{below_percent: 99, percent_of_fee: 10}]",
    "longer_than_hours": "a single longer outage is credited, whatever the uptime",
    "outage.credit": "started-day or exact",
    "week": "such as 08:00-12:00, 13:00-17:00, or closed",
    "business_day_minutes": "the length of 1bd",
    "holidays": "a date each, with hours for a half day: 2027-12-24 08:00-12:00",
    "at_risk_percent": "staff are warned when this much of the response time has passed",
    "news_grace_minutes": "how long after its deadline a response counts as missed",
    "first_response": "in business hours (4h) or business days (2bd)",
    "chf_per_hour": "an hour of support a year for each full amount of the annual fee",
    "warn_percent": "customers are warned when they have used this much",
}


def format_yaml(terms: TermsPublished, holiday_names: Mapping[date, str]) -> str:
    """The built-in terms with another date and holidays. Text is not quoted: it must need no quotes."""
    fields = msgspec.to_builtins(terms)
    del fields["type"]
    fields["terms"]["support"]["holidays"] = [
        format_holiday(one, holiday_names.get(date_and_hours(one)[0], ""))
        for one in terms.terms.support.holidays
    ]
    return "\n".join(_format_lines(fields, "", ""))


def _format_lines(fields: dict[str, Any], parent: str, indent: str) -> Iterator[str]:
    for name, value in fields.items():
        comment = _COMMENTS.get(f"{parent}.{name}") or _COMMENTS.get(name)
        is_nested = isinstance(value, dict) or name == "holidays"
        line = f"{indent}{name}:" if is_nested else f"{indent}{name}: {_format_value(name, value)}"
        yield f"{line:<31}  # {comment}" if comment else line
        if isinstance(value, dict):
            yield from _format_lines(value, name, f"{indent}  ")
        elif is_nested:
            yield from (f"{indent}  - {one}" for one in value)


def _format_value(name: str, value: Any) -> str:
    if name in WEEKDAYS:
        return format_hours(value) or "closed"
    if isinstance(value, tuple | list):
        return str(list(value))
    return str(value).lower() if isinstance(value, bool) else str(value)
