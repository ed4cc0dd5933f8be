"""The fields of the terms and their values in the words of the form."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from msgspec import UNSET, Struct, structs

from shared.locales.locale import Locale
from shared.terms.model import (
    WEEKDAYS,
    Claim,
    Exact,
    Interval,
    MaintenanceLimit,
    PerDay,
    Plan,
    StartedDay,
    Tier,
    Tiers,
)
from shared.user_input.terms_values import format_decimal, format_hours

HEADINGS = {
    "uptime": "uptime",
    "outage": "long_outages",
    "support": "support",
    "quota": "quota",
    "credits": "credit_conditions",
}
_FIELDS = {
    "zone": ("general", "zone"),
    "plan": ("general", "plan"),
    "effective_on": ("general", "effective_on"),
    "uptime.target_percent": ("uptime", "target_percent"),
    "uptime.credit": ("uptime", "credit_below"),
    "uptime.period": ("uptime", "period"),
    "uptime.min_outage_minutes": ("uptime", "min_outage_minutes"),
    "uptime.step_minutes": ("uptime", "step_minutes"),
    "uptime.maintenance.excluded": ("uptime", "maintenance"),
    "uptime.maintenance.notice_hours": ("uptime", "notice_hours"),
    "uptime.maintenance.counts_as_up": ("uptime", "counts_as_up"),
    "uptime.maintenance.limit": ("uptime", "limit"),
    "uptime.close_after_hours": ("fine_points", "close_after_hours"),
    "uptime.bridge_hours": ("fine_points", "bridge_hours"),
    "outage.longer_than_hours": ("long_outages", "longer_than_hours"),
    "outage.credit": ("long_outages", "credit"),
    "support.zone": ("support_hours", "support_zone"),
    "support.always_open": ("first_response", "always_open"),
    "support.business_day_minutes": ("fine_points", "business_day_hours"),
    "support.at_risk_percent": ("fine_points", "at_risk_percent"),
    "support.news_grace_minutes": ("fine_points", "news_grace_minutes"),
    "quota.chf_per_hour": ("quota", "price_per_hour"),
    "quota.warn_percent": ("quota", "warn_percent"),
    "credits.fee": ("credit_conditions", "fee_basis"),
    "credits.claim": ("credit_conditions", "claim"),
    "credits.at_end": ("credit_conditions", "at_end"),
}
"""The heading and the label of each field."""
_CHOICES: dict[str, dict[Any, str]] = {
    **{name: {True: "promised", False: "not_promised"} for name in HEADINGS},
    "plan": {True: "plan_offered", False: "plan_not_offered"},
    "uptime.period": {"month": "per_month", "quarter": "per_quarter"},
    "uptime.maintenance.excluded": {True: "maintenance_not_counted", False: "maintenance_counts"},
    "uptime.maintenance.counts_as_up": {True: "excluded_is_up", False: "excluded_left_out"},
    "credits.fee": {"days": "fee_days", "twelfth": "fee_twelfth"},
    "credits.at_end": {"owed": "at_end_owed", "forfeited": "at_end_forfeited"},
}
_WITHOUT = {"uptime.maintenance.limit": "no_limit", "credits.claim": "claim_automatic"}


def find_label(path: str, locale: Locale) -> tuple[str, str]:
    """The key of the heading and the label of a field such as "uptime.target_percent", or of the field that
    has `path` in it."""
    match path.split("."):
        case ["support", "week", day]:
            return "support_hours", locale.translations["weekdays"][WEEKDAYS.index(day)]
        case ["support", "first_response", deployment, severity]:
            return "first_response", f"{locale.text(f'severity_{severity}')}, {locale.text(deployment)}"
    if path in _FIELDS:
        return _FIELDS[path][0], locale.text(_FIELDS[path][1])
    if "." in path:
        return find_label(path.rpartition(".")[0], locale)
    return HEADINGS[path], locale.text(HEADINGS[path])


def describe_value(path: str, value: Any, locale: Locale) -> str:
    """The value of a field; a dash for UNSET, which stands for a section that is not promised."""
    if value is None and path in _WITHOUT:
        return locale.text(_WITHOUT[path])
    if value is None or value is UNSET:
        return "–"
    if path in _CHOICES:
        return locale.text(_CHOICES[path][value])
    if isinstance(value, Struct):
        return _describe_struct(value, locale)
    match path.split("."):
        case [*_, "zone"]:
            return str(value)
        case ["support", "week", _]:
            return describe_hours(value, locale)
        case ["support", "first_response", *_]:
            return describe_allowance(value, locale)
        case ["support", "always_open"]:
            return locale.listing([locale.text(f"severity_{one}") for one in value]) or "–"
        case ["support", "business_day_minutes"]:
            return format_decimal(round(Decimal(value) / 60, 2))
        case ["quota", "warn_percent"]:
            return ", ".join(map(str, value)) or "–"
    return format_decimal(Decimal(value))


def describe_options(path: str, section: Struct, locale: Locale) -> list[tuple[str, str]]:
    """The label and the value of each optional field of `section` that it uses."""
    return [
        (find_label(at := f"{path}.{field.name}", locale)[1], describe_value(at, value, locale))
        for field in structs.fields(section)
        if not field.required and (value := getattr(section, field.name)) != field.default
    ]


def describe_differences(plan: Plan | Mapping[str, Any], locale: Locale) -> str:
    """The sections that a plan has of its own."""
    sections = structs.asdict(plan) if isinstance(plan, Plan) else plan
    names = [
        locale.text("without", section=locale.text(heading))
        if sections[name] is None
        else locale.text(heading)
        for name, heading in HEADINGS.items()
        if sections.get(name, UNSET) is not UNSET
    ]
    return " · ".join(names) or locale.text("as_in_base")


def describe_hours(hours: tuple[Interval, ...] | None, locale: Locale) -> str:
    """The business hours of a date; None is a date that is no holiday."""
    if hours is None:
        return locale.text("no_holiday")
    return format_hours(hours).replace("-", "–") or locale.text("closed")


def describe_allowance(allowance: str, locale: Locale) -> str:
    """ "30 min", "4 h" or "2 business days"."""
    if allowance.endswith("bd"):
        return locale.count("business_days", int(allowance[:-2]))
    return f"{allowance[:-1]}\u00a0{'h' if allowance.endswith('h') else 'min'}"


def _describe_struct(value: Struct, locale: Locale) -> str:
    match value:
        case Tiers(tiers=tiers):
            described = [_describe_tier(one, locale) for one in tiers]
            return ", ".join([locale.text("rule_tiers"), *described]) if tiers else locale.text("rule_none")
        case PerDay():
            hours, minutes = format_decimal(value.hours_of_fee), value.longer_than_minutes
            return locale.text("per_day_credit", hours=hours, minutes=minutes)
        case Exact(times=times) if times != 1:
            return f"{locale.text('rule_exact')} ×\u00a0{format_decimal(times)}"
        case StartedDay() | Exact():
            return locale.text(f"rule_{value.__struct_config__.tag}")
        case MaintenanceLimit():
            return f"{value.hours}\u00a0h {locale.text(f'per_{value.per}')}"
        case Claim(within_days=int(days)):
            return locale.count("claim_within_days", days)
        case Claim():
            return locale.text("claim_any_time")
    raise TypeError(f"no words for {type(value).__name__}")


def _describe_tier(tier: Tier, locale: Locale) -> str:
    if tier.hours_of_fee is None:
        fee = locale.percent(str(tier.percent_of_fee))
    else:
        fee = locale.text("fee_for_hours", hours=format_decimal(tier.hours_of_fee))
    return locale.text("tier", below=locale.percent(str(tier.below_percent)), fee=fee)
