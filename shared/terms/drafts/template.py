"""Writes terms as YAML that explains itself, for people to edit."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import date
from typing import Any

import msgspec
import yaml

from shared.events import TermsPublished, TermsPublishedV2
from shared.terms.model import WEEKDAYS, HolidayHours
from shared.user_input.errors import UnreadableValue
from shared.user_input.holiday_lines import Holiday, date_and_hours, format_holiday, read_holiday
from shared.user_input.terms_values import format_hours, read_business_hours
from shared.user_input.words import clean_text

_COMMENTS = {
    "version": "any name that no other version has",
    "effective_on": "tomorrow or later; only the first terms may begin in the past",
    "major": "true: every customer with an active subscription is emailed",
    "zone": "of months and dates; the first terms fix it for good",
    "target_percent": "the uptime commitment for a calendar {period}",
    "period": "month or quarter",
    "min_outage_minutes": "a shorter outage counts as up",
    "step_minutes": "an outage counts in whole steps of this length, rounded down",
    "close_after_hours": "how long after its end a month waits for late results",
    "bridge_hours": "unknown time between two outages counts as down, up to this long",
    "excluded": "true: announced maintenance is not downtime",
    "notice_hours": "if it was announced this long before",
    "counts_as_up": "true: maintenance counts as up; false: it is left out of the period",
    "limit": "downtime in maintenance beyond this counts; per month, quarter or year",
    "uptime.credit": "the rule is started-day, exact, tiers or per-day; see `garant terms template --help`",
    "tiers": "the lowest one reached counts; each has percent_of_fee or hours_of_fee",
    "times": "the fee for the downtime, so many times",
    "longer_than_minutes": "each date that a longer outage touches earns",
    "hours_of_fee": "the fee for so many hours",
    "longer_than_hours": "a single longer outage is credited, whatever the uptime",
    "outage.credit": "started-day or exact",
    "week": "such as 08:00-12:00, 13:00-17:00, or closed",
    "support.zone": "of the business hours and holidays, if it is not that of the terms",
    "business_day_minutes": "the length of 1bd",
    "holidays": "a date each, with hours for a half day: 2027-12-24 08:00-12:00",
    "at_risk_percent": "staff are warned when this much of the response time has passed",
    "news_grace_minutes": "how long after its deadline a response counts as missed",
    "first_response": "in business minutes (30m), hours (4h) or days (2bd)",
    "always_open": "these severities run around the clock, on holidays too",
    "chf_per_hour": "an hour of support a year for each full amount of the annual fee",
    "warn_percent": "customers are warned when they have used this much",
    "claim": "customers must ask for a credit; null: it is automatic",
    "within_days": "after the last day of the period or outage; null: at any time",
    "fee": "twelfth: a month's fee is 1/12 of a yearly price; days: by its days",
    "at_end": "credit left when a subscription ends is owed, or forfeited",
    "plans": "a section replaces that of the base whole; one left out is the base's",
}
_IF_NULL = {
    "uptime": "no uptime commitment, and no credits",
    "outage": "no credit of its own for a long outage: all downtime counts in the period",
    "support": "no first response times; `garant terms template plans --yaml` has some",
    "quota": "no included support hours",
}
_OPTIONS = {
    "uptime": {"period": "quarter", "min_outage_minutes": "5", "step_minutes": "5"},
    "maintenance": {"counts_as_up": "true", "limit": "{hours: 4, per: month}"},
    "support": {"zone": "America/New_York", "always_open": "[down]"},
    "credits": {"claim": "{within_days: 30}", "fee": "twelfth", "at_end": "forfeited"},
}
"""Optional fields, which are shown as comments where they are not used."""
_PLAIN = re.compile(r"[A-Za-z0-9][A-Za-z0-9./+-]*(?:[ _][A-Za-z][A-Za-z0-9./+-]*)*")
_AMOUNTS = ("times", "hours_of_fee", "chf_per_hour")


def file_fields(draft: TermsPublished) -> dict[str, Any]:
    """A draft as a file of JSON has it."""
    fields: dict[str, Any] = _without_ambiguity(msgspec.to_builtins(draft))
    del fields["type"]
    return fields


def _without_ambiguity(value: Any, name: str = "") -> Any:
    if isinstance(value, dict):
        return {key: _without_ambiguity(one, key) for key, one in value.items()}
    if isinstance(value, list | tuple):
        return [_without_ambiguity(one) for one in value]
    # The reader would ask whether 1.125 is more than a thousand.
    return f"{value}0" if name in _AMOUNTS and re.fullmatch(r"\d{1,3}\.\d{3}", str(value)) else value


def format_yaml(terms: TermsPublished, holiday_names: Mapping[date, str]) -> str:
    """Any terms as a file that `read_terms_file` reads. The names of holidays become comments."""
    fields = file_fields(terms)
    writer = _Writer(holiday_names, shows_options=isinstance(terms, TermsPublishedV2))
    base, plans = fields["terms"], fields["terms"].pop("plans", {})
    if writer.shows_options and base["uptime"]:
        base.setdefault("credits", {})
    lists = [one["support"]["holidays"] for one in (base, *plans.values()) if one.get("support")]
    writer.shared_holidays = lists[0] if lists and lists[0] in lists[1:] else None
    lines = list(writer.format_lines(fields, "", ""))
    if plans:
        lines.append(_with_comment("  plans:", _COMMENTS["plans"]))
        writer.shows_options = False
    for name, sections in plans.items():
        lines.append(f"    {_format_text(name)}:{'' if sections else ' {}'}")
        lines += writer.format_lines(sections, "plan", "      ")
    return "\n".join(lines)


class _Writer:
    def __init__(self, holiday_names: Mapping[date, str], shows_options: bool) -> None:
        self._holiday_names, self.shows_options = holiday_names, shows_options
        self.shared_holidays: list[Any] | None = None
        """A list that several plans have is written once, so that nobody extends only one copy."""
        self._has_anchor = False

    def format_lines(self, fields: dict[str, Any], parent: str, indent: str) -> Iterator[str]:
        for name, value in fields.items():
            text, nested = self._format_field(name, value, f"{indent}  ")
            comment = _IF_NULL.get(name) if value is None else None
            comment = (comment or _find_comment(parent, name)).replace(
                "{period}", fields.get("period", "month")
            )
            yield _with_comment(f"{indent}{name}: {text}".rstrip(), comment)
            yield from nested
        for name, example in _OPTIONS.get(parent, {}).items():
            if self.shows_options and name not in fields:
                yield _with_comment(f"{indent}# {name}: {example}", _find_comment(parent, name))

    def _format_field(self, name: str, value: Any, indent: str) -> tuple[str, list[str]]:
        """What follows the key on its line, and the lines below it."""
        if name == "holidays":
            is_shared = value == self.shared_holidays
            if is_shared and self._has_anchor:
                return "*holidays", []
            self._has_anchor |= is_shared
            lines = [f"{indent}- {self._format_holiday(one)}" for one in value]
            return "&holidays" if is_shared else "", lines
        if name == "tiers" and value:
            return "", [f"{indent}- {_format_flow(one)}" for one in value]
        if name in WEEKDAYS:
            hours = tuple(map(tuple, value))
            return _readable(format_hours(hours) or "closed", read_business_hours, hours), []
        if isinstance(value, dict) and name != "limit" and (value or self.shows_options):
            return "", list(self.format_lines(value, name, indent))
        return _format_text(value) if name in ("version", "zone") else _format_flow(value), []

    def _format_holiday(self, written: Any) -> str:
        holiday: Holiday = msgspec.convert(written, date | HolidayHours)
        name = self._holiday_names.get(date_and_hours(holiday)[0], "")
        return _readable(format_holiday(holiday, name), read_holiday, holiday)


def _readable(text: str, read: Callable[[str], object], value: object) -> str:
    """`text`, or JSON for what only programs write, such as hours from 00:00 to 00:00."""
    with suppress(UnreadableValue):
        if read(text) == value:
            return text
    return json.dumps(msgspec.to_builtins(value))


def _find_comment(parent: str, name: str) -> str:
    return _COMMENTS.get(f"{parent}.{name}") or _COMMENTS.get(name, "")


def _with_comment(line: str, comment: str) -> str:
    return f"{line:<31}  # {comment}" if comment else line


def _format_flow(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {_format_flow(one)}" for name, one in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(_format_flow, value))}]"
    return value if isinstance(value, str) else json.dumps(value)


def _format_text(text: str) -> str:
    """Somebody's own text, in quotes where YAML would make something else of it."""
    if _PLAIN.fullmatch(text) and text.lower() != "null":
        return text
    is_visible = text.isprintable() and text == clean_text(text)
    return yaml.safe_dump(text, default_style='"', allow_unicode=is_visible, width=10_000).rstrip("\n")
