"""The sections of the base terms, or of a plan, as the fields of a form, and back."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any

from services.console.pages.forms import Form
from services.console.screens.terms import field_values as kinds
from services.console.screens.terms.field_values import (
    Kind,
    choice,
    decimal,
    optional,
    read_field,
    whole,
    write_field,
)
from shared.terms.model import WEEKDAYS, Interval
from shared.user_input import terms_values as values
from shared.user_input.numbers import read_percent

Section = dict[str, Any]
"""As the API has it."""

SEVERITIES = ("down", "serious", "moderate", "limited")
TIERS_MOST = 4
"""Rows for tiers, unless the terms have more."""
TIERS_LIMIT = 100

_HOURS = whole(0, 8_760, values.read_hours)
_MINUTES = whole(0, 100_000, values.read_minutes)
_PERCENT = decimal(0, 100, read_percent)
_HOURS_OF_FEE = decimal(0, 100_000, values.read_hours_of_fee)
_TIMES = optional(decimal(0, 1_000, values.read_times), "1")
_PRICE = decimal(1, 1_000_000, values.read_price)._replace(
    write=lambda price: values.format_decimal(Decimal(price))
)
_CLAIM_DAYS = whole(0, 3_660, values.read_days)
_TIER_FEES = {"percent_of_fee": decimal(0, 1_000, read_percent), "hours_of_fee": _HOURS_OF_FEE}
_PLAIN: dict[str, dict[str, tuple[str, Kind]]] = {
    "uptime": {
        "target_percent": ("target_percent", _PERCENT),
        "close_after_hours": ("close_after_hours", _HOURS),
        "bridge_hours": ("bridge_hours", _HOURS),
        "period": ("period", optional(choice("month", "quarter"), "month")),
        "min_outage_minutes": ("min_outage_minutes", optional(_MINUTES, 0)),
        "step_minutes": ("step_minutes", optional(_MINUTES, 0)),
    },
    "outage": {"longer_than_hours": ("longer_than_hours", _HOURS)},
    "support": {
        "business_day_minutes": ("business_day_hours", kinds.DAY_LENGTH),
        "holidays": ("holidays", kinds.HOLIDAYS),
        "at_risk_percent": ("at_risk_percent", whole(1, 100, values.read_whole_percent)),
        "news_grace_minutes": ("news_grace_minutes", whole(0, 1_440, values.read_minutes)),
        "zone": ("support_zone", optional(kinds.ZONE, None)),
    },
    "quota": {
        "chf_per_hour": ("price_per_hour", _PRICE),
        "warn_percent": ("warn_percent", kinds.PERCENTAGES),
    },
    "credits": {
        "fee": ("fee_basis", optional(choice("days", "twelfth"), "days")),
        "at_end": ("at_end", optional(choice("owed", "forfeited"), "owed")),
    },
}
"""By section, the keys that have one field each: its name and kind."""
SECTIONS = tuple(_PLAIN)
_RULE_FIELDS: dict[str, dict[str, tuple[str, Kind]]] = {
    "exact": {"times": ("times", _TIMES)},
    "per-day": {
        "longer_than_minutes": ("longer_than_minutes", _MINUTES),
        "hours_of_fee": ("hours_of_fee", _HOURS_OF_FEE),
    },
}
_RULES = {"uptime": ("started-day", "exact", "tiers", "per-day", "none"), "outage": ("started-day", "exact")}


def write_section(name: str, section: Section) -> dict[str, str]:
    """The fields of a section. An option that it does not use may have none."""
    fields = _write_keys(_PLAIN[name], section)
    match name:
        case "uptime":
            return fields | _write_maintenance(section["maintenance"]) | _write_rule(name, section["credit"])
        case "outage":
            return fields | _write_rule(name, section["credit"])
        case "support":
            return fields | _write_response_times(section)
        case "credits" if claim := section.get("claim"):
            if claim["within_days"] is None:
                return fields | {"claim": "any_time"}
            return fields | {"claim": "within"} | write_field("claim_days", _CLAIM_DAYS, claim["within_days"])
    return fields


def read_section(form: Form, name: str) -> Section:
    """The section that was typed. Worth nothing where the form has errors."""
    section = _read_keys(form, _PLAIN[name])
    match name:
        case "uptime":
            section |= {"maintenance": _read_maintenance(form), "credit": _read_rule(form, name)}
        case "outage":
            section["credit"] = _read_rule(form, name)
        case "support":
            section |= _read_response_times(form)
        case "credits" if claim := read_field(form, "claim", optional(choice("within", "any_time"), None)):
            days = read_field(form, "claim_days", _CLAIM_DAYS) if claim == "within" else None
            section["claim"] = {"within_days": days}
    return section


def find_field(form: Form, path: Sequence[str | int]) -> str:
    """The field nearest to a place in the sections of `form`, such as ("uptime", "credit", "tiers", 0)."""
    match path:
        case ["uptime", "credit", "tiers", int(index), *key]:
            return f"{'fee' if key and key[0] in _TIER_FEES else 'below'}-{_used_tiers(form)[index]}"
        case [section, "credit", "times" | "longer_than_minutes" | "hours_of_fee" as key]:
            return f"{section}_{key}"
        case [section, "credit", *_]:
            return f"{section}_rule"
        case ["uptime", "maintenance", *key]:
            names = {"notice_hours": "notice_hours", "counts_as_up": "counts_as_up", "limit": "limit_hours"}
            return names.get(str(key[0]) if key else "", "maintenance")
        case ["support", "week", *day]:
            return str(day[0]) if day else WEEKDAYS[0]
        case ["support", "first_response", deployment, severity]:
            return f"{deployment}-{severity}"
        case ["support", "always_open", *_]:
            return "always_open"
        case ["credits", "claim", *_]:
            return "claim"
        case [str(section), str(key), *_] if key in _PLAIN[section]:
            return _PLAIN[section][key][0]
    return f"has-{path[0]}"


def list_used_options(fields: Mapping[str, str]) -> set[str]:
    """The names of the fields that have a value, and "credits" if any of that section has."""
    used = {name.partition("-")[0] for name, value in fields.items() if value.strip()}
    return used | {"credits"} if used & {"claim", "at_end", "fee_basis"} else used


def read_week(form: Form) -> dict[str, tuple[Interval, ...]]:
    """The business hours of each weekday; none for a closed day."""
    return {day: read_field(form, day, kinds.BUSINESS_HOURS) or () for day in WEEKDAYS}


def count_tiers(fields: Mapping[str, str]) -> int:
    """How many rows for tiers the form has."""
    rows = range(TIERS_MOST, TIERS_LIMIT + 1)
    return max(number for number in rows if number == TIERS_MOST or f"below-{number}" in fields)


def _write_keys(keys: Mapping[str, tuple[str, Kind]], found: Section, prefix: str = "") -> dict[str, str]:
    fields: dict[str, str] = {}
    for key, (name, kind) in keys.items():
        if key in found:
            fields |= write_field(prefix + name, kind, found[key])
    return fields


def _read_keys(form: Form, keys: Mapping[str, tuple[str, Kind]], prefix: str = "") -> Section:
    return {key: read_field(form, prefix + name, kind) for key, (name, kind) in keys.items()}


def _write_maintenance(maintenance: Section) -> dict[str, str]:
    fields = {"maintenance": "excluded" if maintenance["excluded"] else "counts"}
    if maintenance.get("counts_as_up"):
        fields["counts_as_up"] = "yes"
    if limit := maintenance.get("limit"):
        fields |= write_field("limit_hours", _HOURS, limit["hours"]) | {"limit_per": limit["per"]}
    return fields | write_field("notice_hours", _HOURS, maintenance["notice_hours"])


def _read_maintenance(form: Form) -> Section:
    maintenance: Section = {
        "excluded": form.choice("maintenance", ("counts", "excluded")) == "excluded",
        "notice_hours": read_field(form, "notice_hours", _HOURS),
        "counts_as_up": bool(form.values.get("counts_as_up")),
    }
    if (hours := read_field(form, "limit_hours", optional(_HOURS, None))) is not None:
        maintenance["limit"] = {"hours": hours, "per": form.choice("limit_per", ("month", "quarter", "year"))}
    return maintenance


def _write_rule(section: str, credit: Section) -> dict[str, str]:
    rule = "none" if credit["rule"] == "tiers" and not credit["tiers"] else credit["rule"]
    fields = {f"{section}_rule": rule} | _write_keys(_RULE_FIELDS.get(rule, {}), credit, f"{section}_")
    for number, tier in enumerate(credit.get("tiers", ()), 1):
        unit = next(key for key in _TIER_FEES if tier.get(key) is not None)
        fields |= write_field(f"below-{number}", _PERCENT, tier["below_percent"])
        fields |= write_field(f"fee-{number}", _TIER_FEES[unit], tier[unit]) | {f"fee-{number}-unit": unit}
    return fields


def _read_rule(form: Form, section: str) -> Section:
    match rule := form.choice(f"{section}_rule", _RULES[section]):
        case "none":
            return {"rule": "tiers", "tiers": []}
        case "tiers":
            return {"rule": rule, "tiers": [_read_tier(form, number) for number in _used_tiers(form) or [1]]}
    return {"rule": rule} | _read_keys(form, _RULE_FIELDS.get(rule or "", {}), f"{section}_")


def _used_tiers(form: Form) -> list[int]:
    """The numbers of the rows for tiers that are not empty."""
    return [
        number
        for number in range(1, count_tiers(form.values) + 1)
        if any(form.values.get(f"{name}-{number}", "").strip() for name in ("below", "fee"))
    ]


def _read_tier(form: Form, number: int) -> Section:
    unit = read_field(form, f"fee-{number}-unit", optional(choice(*_TIER_FEES), "percent_of_fee"))
    return {
        "below_percent": read_field(form, f"below-{number}", _PERCENT),
        unit: unit and read_field(form, f"fee-{number}", _TIER_FEES[unit]),
    }


def _allowances() -> Iterator[tuple[str, str, str]]:
    """The name of each field for a first response, with its deployment and severity."""
    for deployment in ("cloud", "on-premises"):
        for severity in SEVERITIES:
            yield f"{deployment}-{severity}", deployment, severity


def _allowance_kind(unit: str | None) -> Kind:
    number = whole(0, 9_999 if unit == "m" else 1_000)
    return Kind(lambda typed: str(number.read(typed)))


def _write_response_times(support: Section) -> dict[str, str]:
    always_open = support.get("always_open", ())
    fields = {f"always_open-{severity}": "on" for severity in always_open}
    fields |= write_field("always_open", kinds.in_order(SEVERITIES), always_open)
    del fields["always_open"]  # its boxes stand for it
    for day in WEEKDAYS:
        fields |= write_field(day, kinds.BUSINESS_HOURS, support["week"].get(day, ()))
    for name, deployment, severity in _allowances():
        allowance = support["first_response"][deployment][severity]
        unit = allowance.lstrip("0123456789")
        fields |= write_field(name, _allowance_kind(unit), allowance.removesuffix(unit))
        fields[f"{name}-unit"] = unit
    return fields


def _read_response_times(form: Form) -> Section:
    ticked = " ".join(severity for severity in SEVERITIES if f"always_open-{severity}" in form.values)
    always_open = read_field(form, "always_open", kinds.in_order(SEVERITIES), ticked)
    allowances: dict[str, dict[str, str]] = {}
    for name, deployment, severity in _allowances():
        unit = form.choice(f"{name}-unit", ("m", "h", "bd"))
        number = read_field(form, name, _allowance_kind(unit))
        allowances.setdefault(deployment, {})[severity] = f"{number}{unit}"
        if unit == "bd" and severity in ticked.split():  # such a section could not even be put aside
            form.refuse(name, "finding_always_open_in_business_days")
    return {"week": read_week(form), "first_response": allowances, "always_open": always_open}
