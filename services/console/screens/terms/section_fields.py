"""The sections of the base terms, or of a plan, as the fields of a form, and back."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from services.console.pages.forms import Form
from services.console.screens.terms.controls import CONTROLS, Control
from services.console.screens.terms.field_values import (
    Kind,
    choice,
    in_order,
    optional,
    read_field,
    whole,
    write_field,
)
from shared.terms.model import Allowances, Interval

Section = dict[str, Any]
"""As the API has it."""

SECTIONS = tuple(CONTROLS)
SEVERITIES = Allowances.__struct_fields__
_TIERS = CONTROLS["uptime"].parts["credit"].parts["tiers"]
_THRESHOLD = _TIERS.parts["below_percent"].kind
_TIER_FEES = {key: one.required_kind for key, one in _TIERS.parts.items() if one.field.is_nullable}
TIERS_MOST = 4
"""Rows for tiers, unless the terms have more."""
TIERS_LIMIT = _TIERS.field.max_length


def write_section(name: str, section: Section) -> dict[str, str]:
    """The fields of a section. An option that it does not use may have none."""
    return _write(CONTROLS[name], section)


def read_section(form: Form, name: str) -> Section:
    """The section that was typed. Worth nothing where the form has errors."""
    return _read_parts(form, CONTROLS[name].parts.values())


def find_field(form: Form, path: Sequence[str | int]) -> str:
    """The field nearest to a place in the sections of `form`, such as ("uptime", "credit", "tiers", 0)."""
    match path:
        case ["uptime", "credit", "tiers", int(index), *key]:
            return f"{'fee' if key and key[0] in _TIER_FEES else 'below'}-{_used_tiers(form)[index]}"
    control = section = CONTROLS[str(path[0])]
    for step in path[1:]:
        if (part := control.parts.get(str(step))) is None or part is _TIERS:
            break
        control = part
    if control is section:
        return f"has-{path[0]}"
    while control.parts and control.widget not in ("rule", "claim"):
        control = next(iter(control.parts.values()))
    return control.name


def read_week(form: Form) -> dict[str, tuple[Interval, ...]]:
    """The business hours of each weekday; none for a closed day."""
    return {day: hours or () for day, hours in _read(form, CONTROLS["support"].parts["week"]).items()}


def count_tiers(fields: Mapping[str, str]) -> int:
    """How many rows for tiers the form has."""
    rows = range(TIERS_MOST, TIERS_LIMIT + 1)
    return max(number for number in rows if number == TIERS_MOST or f"below-{number}" in fields)


def _write(control: Control, value: Any) -> dict[str, str]:
    name, fields = control.name, {}
    match control.widget:
        case "tiers":
            return _write_tiers(value)
        case "allowance":
            unit = value.lstrip("0123456789")
            return write_field(name, _allowance_kind(unit), value.removesuffix(unit)) | {f"{name}-unit": unit}
        case "severities":
            fields = write_field(name, in_order(SEVERITIES), value)
            del fields[name]  # its boxes stand for it
            return fields | {f"{name}-{severity}": "on" for severity in value}
        case "rule":
            fields[name] = "none" if value["rule"] == "tiers" and not value["tiers"] else value["rule"]
        case "claim":
            fields[name] = "any_time" if value["within_days"] is None else "within"
        case _ if not control.parts:
            return write_field(name, control.kind, value)
    for key, part in control.parts.items():
        if value.get(key) is not None:
            fields |= _write(part, value[key])
    return fields


def _read(form: Form, control: Control) -> Any:
    name = control.name
    match control.widget:
        case "tiers":
            return [_read_tier(form, number) for number in _used_tiers(form) or [1]]
        case "allowance":
            unit = form.choice(f"{name}-unit", ("m", "h", "bd"))
            number = read_field(form, name, _allowance_kind(unit))
            if unit == "bd" and f"always_open-{control.field.key}" in form.values:
                # Such a section could not even be put aside while another plan is edited.
                form.refuse(name, "finding_always_open_in_business_days")
            return f"{number}{unit}"
        case "severities":
            ticked = " ".join(severity for severity in SEVERITIES if f"{name}-{severity}" in form.values)
            return read_field(form, name, in_order(SEVERITIES), ticked)
        case "rule":
            if (rule := form.choice(name, list(control.rules))) == "none":
                return {"rule": "tiers", "tiers": []}
            return {"rule": rule} | _read_parts(form, control.rules.get(rule or "", ()))
        case "claim" if read_field(form, name, choice(*control.choices)) != "within":
            return {"within_days": None}
        case _ if not control.parts:
            return read_field(form, name, control.kind)
    return _read_parts(form, control.parts.values())


def _read_parts(form: Form, parts: Iterable[Control]) -> Section:
    values, has_error = {}, False
    for one in parts:
        is_left_out = one.parts and not one.field.is_required and not one.is_used(form.values)
        # A select such as "per month" means nothing beside a number that could not be read.
        if not is_left_out and not (one.is_preset and has_error):
            values[one.field.key] = _read(form, one)
            has_error |= one.name in form.errors
    return values


def _write_tiers(tiers: Iterable[Section]) -> dict[str, str]:
    fields: dict[str, str] = {}
    for number, tier in enumerate(tiers, 1):
        unit = next(key for key in _TIER_FEES if tier.get(key) is not None)
        fields |= write_field(f"below-{number}", _THRESHOLD, tier["below_percent"])
        fields |= write_field(f"fee-{number}", _TIER_FEES[unit], tier[unit]) | {f"fee-{number}-unit": unit}
    return fields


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
        "below_percent": read_field(form, f"below-{number}", _THRESHOLD),
        unit: unit and read_field(form, f"fee-{number}", _TIER_FEES[unit]),
    }


def _allowance_kind(unit: str | None) -> Kind:
    number = whole(0, 9_999 if unit == "m" else 1_000)
    return Kind(lambda typed: str(number.read(typed)))
