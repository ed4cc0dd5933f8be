"""The terms as the fields of a form, and back. A value that makes no sense has a message beside its field."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from typing import Any, TypeVar

import msgspec

from services.console.forms import Form
from shared.terms import WEEKDAYS, Interval
from shared.terms_drafts import values
from shared.terms_drafts.holiday_lines import Holiday, find_order, format_holiday, read_holiday
from shared.terms_drafts.values import format_decimal, format_hours
from shared.time import HOUR
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.numbers import read_percent

__all__ = [
    "TIERS_MOST",
    "WEEKDAYS",
    "Hours",
    "count_tiers",
    "format_hours",
    "read_terms",
    "read_week",
    "write_fields",
]

Number = TypeVar("Number", int, Decimal)

_SEVERITIES = ("down", "serious", "moderate", "limited")
_DEPLOYMENTS = ("cloud", "on-premises")
_RULES = ("started-day", "exact", "tiers")
_HOURS_MOST = 8_760
TIERS_MOST = 4
"""Rows for tiers, unless the terms have more."""
_HOLIDAYS_MOST = 1_000
_WARNINGS_MOST = 20

Hours = list[tuple[str, str]]


def write_fields(terms: dict[str, Any]) -> dict[str, str]:
    """The values of all fields for terms as the API has them."""
    uptime, outage, support, quota = (terms[name] for name in ("uptime", "outage", "support", "quota"))
    fields = {
        "target_percent": uptime["target_percent"],
        "uptime_rule": uptime["credit"]["rule"],
        "maintenance": "excluded" if uptime["maintenance"]["excluded"] else "counts",
        "notice_hours": uptime["maintenance"]["notice_hours"],
        "close_after_hours": uptime["close_after_hours"],
        "bridge_hours": uptime["bridge_hours"],
        "longer_than_hours": outage["longer_than_hours"],
        "outage_rule": outage["credit"]["rule"],
        "holidays": "\n".join(map(format_holiday, msgspec.convert(support["holidays"], list[Holiday]))),
        "business_day_hours": f"{support['business_day_minutes'] / 60:.2f}".rstrip("0").rstrip("."),
        "at_risk_percent": support["at_risk_percent"],
        "news_grace_minutes": support["news_grace_minutes"],
        "price_per_hour": format_decimal(Decimal(quota["chf_per_hour"])),
        "warn_percent": ", ".join(map(str, quota["warn_percent"])),
    }
    for number, tier in enumerate(uptime["credit"].get("tiers", ()), 1):
        fields |= {f"below-{number}": tier["below_percent"], f"fee-{number}": tier["percent_of_fee"]}
    for day in WEEKDAYS:
        fields[day] = format_hours(support["week"].get(day, ()))
    for name, deployment, severity in _allowances():
        allowance = support["first_response"][deployment][severity]
        unit = "bd" if allowance.endswith("bd") else "h"
        fields |= {name: allowance.removesuffix(unit), f"{name}-unit": unit}
    return {name: str(value) for name, value in fields.items()}


def read_terms(form: Form, zone: str) -> dict[str, Any]:
    """The terms that were typed. Worth nothing where the form has errors."""
    excluded = form.choice("maintenance", ("counts", "excluded")) == "excluded"
    return {
        "zone": zone,
        "uptime": {
            "target_percent": _read_decimal(form, "target_percent", read_percent, 0, 100),
            "close_after_hours": _read_number(form, "close_after_hours", values.read_hours, 0, _HOURS_MOST),
            "bridge_hours": _read_number(form, "bridge_hours", values.read_hours, 0, _HOURS_MOST),
            "maintenance": {
                "excluded": excluded,
                "notice_hours": _read_number(form, "notice_hours", values.read_hours, 0, _HOURS_MOST),
            },
            "credit": _read_rule(form),
        },
        "outage": {
            "longer_than_hours": _read_number(form, "longer_than_hours", values.read_hours, 0, _HOURS_MOST),
            "credit": {"rule": form.choice("outage_rule", _RULES[:2])},
        },
        "support": {
            "week": read_week(form),
            "business_day_minutes": round(
                (_read_number(form, "business_day_hours", _read_day_length, 1, 24, "between") or 0) * 60
            ),
            "holidays": _read_holidays(form),
            "at_risk_percent": _read_number(form, "at_risk_percent", values.read_whole_percent, 1, 100),
            "news_grace_minutes": _read_number(form, "news_grace_minutes", values.read_minutes, 0, 1_440),
            "first_response": _read_allowances(form),
        },
        "quota": {
            "chf_per_hour": _read_decimal(form, "price_per_hour", values.read_price, 1, 1_000_000),
            "warn_percent": _read_percentages(form),
        },
    }


def read_week(form: Form) -> dict[str, tuple[Interval, ...]]:
    """The business hours of each weekday; none for a closed day."""
    week = {}
    for day in WEEKDAYS:
        try:
            week[day] = values.read_business_hours(form.text(day, required=False)[:1_000])
        except UnreadableValue as problem:
            form.refuse(day, "hours_order" if problem.kind == "hours_order" else "hours_format")
    return week


def count_tiers(fields: Mapping[str, str]) -> int:
    """How many rows for tiers the form has."""
    return max(
        number for number in range(TIERS_MOST, 101) if number == TIERS_MOST or f"below-{number}" in fields
    )


def _allowances() -> Iterator[tuple[str, str, str]]:
    """The name of each field for a first response, with its deployment and severity."""
    for deployment in _DEPLOYMENTS:
        for severity in _SEVERITIES:
            yield f"{deployment}-{severity}", deployment, severity


def _read_allowances(form: Form) -> dict[str, dict[str, str]]:
    found: dict[str, dict[str, str]] = {deployment: {} for deployment in _DEPLOYMENTS}
    for name, deployment, severity in _allowances():
        unit = form.choice(f"{name}-unit", ("h", "bd"))
        found[deployment][severity] = f"{form.number(name, 0, 1_000)}{unit}"
    return found


def _read_number(
    form: Form,
    name: str,
    reader: Callable[[str], Number],
    least: int,
    most: int,
    message: str = "form_number",
) -> Number | None:
    """What `reader` makes of a field, if it lies from `least` to `most`."""

    def read(typed: str) -> Number | None:
        try:
            return reader(typed)
        except AmbiguousValue:
            raise
        except UnreadableValue:
            return None

    value = form.read(name, read)
    if value is None or not least <= value <= most or round(value, 9) != value:
        form.refuse(name, message, least=least, most=most)
        return None
    return value


def _read_decimal(
    form: Form, name: str, reader: Callable[[str], Decimal], least: int, most: int
) -> str | None:
    """A number such as 99.5, as the API writes it."""
    value = _read_number(form, name, reader, least, most, "between")
    return None if value is None else f"{value:f}"


def _read_day_length(typed: str) -> Decimal:
    return round(Decimal(read_duration(typed, HOUR)) / HOUR, 4)


def _read_rule(form: Form) -> dict[str, Any]:
    rule = form.choice("uptime_rule", _RULES)
    if rule != "tiers":
        return {"rule": rule}
    used = [
        number
        for number in range(1, count_tiers(form.values) + 1)
        if number == 1 or form.values.get(f"below-{number}") or form.values.get(f"fee-{number}")
    ]
    return {
        "rule": rule,
        "tiers": [
            {
                "below_percent": _read_decimal(form, f"below-{number}", read_percent, 0, 100),
                "percent_of_fee": _read_decimal(form, f"fee-{number}", read_percent, 0, 1_000),
            }
            for number in used
        ],
    }


def _read_percentages(form: Form) -> list[int]:
    with suppress(UnreadableValue):
        found = sorted(set(values.read_whole_percents(form.text("warn_percent", required=False))))
        if len(found) <= _WARNINGS_MOST and all(1 <= one <= 1_000 for one in found):
            return found
    form.refuse("warn_percent", "percentages")
    return []


def _read_holidays(form: Form) -> list[Any]:
    """A holiday on each line."""
    lines = [line for line in form.values.get("holidays", "").splitlines() if line.partition("#")[0].strip()]
    if len(lines) > _HOLIDAYS_MOST:
        form.refuse("holidays", "too_many_holidays", most=_HOLIDAYS_MOST)
        return []
    found, order = [], find_order(lines)
    for line in lines:
        try:
            found.append(msgspec.to_builtins(read_holiday(line, order)))
        except AmbiguousValue as problem:
            first, second = problem.readings
            form.refuse("holidays", "form_ambiguous", typed=problem.typed, first=first, second=second)
        except UnreadableValue:
            form.refuse("holidays", "holiday_format", line=line.strip()[:40])
    return found
