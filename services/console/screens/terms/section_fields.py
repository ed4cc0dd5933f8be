"""Converts the sections of the base terms or of a plan to form fields, and back."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from garant.terms import NEXT_BUSINESS_DAY, Allowances, Interval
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
from shared.pages.forms import Form
from shared.terms.fields import kinds

Section = dict[str, Any]
"""One section of the terms, such as uptime, in the API's JSON form."""

SECTIONS = tuple(CONTROLS)
SEVERITIES = Allowances.__struct_fields__
_WITHOUT_NUMBER = {NEXT_BUSINESS_DAY: NEXT_BUSINESS_DAY, "none": None}
"""The choices in a deadline's unit dropdown that take no number, each with its value in the terms."""


def write_section(name: str, section: Section) -> dict[str, str]:
    """Returns the form fields for a section. An unused option may have no field."""
    return _write(CONTROLS[name], section)


def read_section(form: Form, name: str) -> Section:
    """Reads a section from the form. The result is meaningless if the form has errors."""
    return _read_parts(form, CONTROLS[name].parts.values())


def find_field(form: Form, path: Sequence[str | int]) -> str:
    """Returns the name of the form field closest to a path such as ("uptime", "credit", "tiers", 0)."""
    control = section = CONTROLS[str(path[0])]
    for step in path[1:]:
        chosen = (one for one in control.parts.values() if one.rule in ("", form.values.get(control.name)))
        shares = {unit: one for one in chosen if one.widget == "share" for unit in one.parts}
        if control.widget == "rows" and isinstance(step, int):
            control = control.used_rows(form.values)[step]
        else:
            control = (control.parts | shares).get(str(step), control)
    if control is section or control.switch:
        return f"has-{control.name}"
    while control.parts and control.widget not in ("rule", "claim", "share"):
        control = control.row(1) if control.widget == "rows" else control.ordered_parts[0]
    return control.name


def read_week(form: Form) -> dict[str, tuple[Interval, ...]]:
    """Reads the business hours of each weekday from the form. A closed day has an empty tuple."""
    return {day: hours or () for day, hours in _read(form, CONTROLS["support"].parts["week"]).items()}


def _write(control: Control, value: Any) -> dict[str, str]:
    name, fields = control.name, {control.switch: "on"} if control.switch else {}
    match control.widget:
        case "rows":
            if isinstance(value, dict):
                value = [dict(zip(control.parts, pair, strict=True)) for pair in value.items()]
            for number, row in enumerate(value, 1):
                fields |= _write(control.row(number), row)
            return fields
        case "share":
            unit = next(key for key in control.parts if value.get(key) is not None)
            return write_field(name, control.parts[unit].required_kind, value[unit]) | {f"{name}-unit": unit}
        case "allowance" if value in _WITHOUT_NUMBER.values():
            return {f"{name}-unit": value or "none"}
        case "allowance":
            unit = value.lstrip("0123456789")
            return write_field(name, _allowance_kind(unit), value.removesuffix(unit)) | {f"{name}-unit": unit}
        case "severities":
            fields = write_field(name, in_order(SEVERITIES), value)
            del fields[name]  # the checkboxes replace this field
            return fields | {f"{name}-{severity}": "on" for severity in value}
        case "rule":
            fields[name] = "none" if value["rule"] == "tiers" and not value["tiers"] else value["rule"]
        case "claim" if value.get("within_months") is not None:
            fields[name] = "within_months"
        case "claim":
            fields[name] = "any_time" if value["within_days"] is None else "within"
        case _ if not control.parts:
            return write_field(name, control.kind, value)
    for key, part in control.parts.items():
        if part.rule and part.rule != value["rule"]:
            continue
        if part.widget == "share" and any(value.get(unit) is not None for unit in part.parts):
            fields |= _write(part, value)
        elif value.get(key) is not None or part.widget == "allowance":
            fields |= _write(part, value[key])
    return fields


def _read(form: Form, control: Control) -> Any:
    name = control.name
    match control.widget:
        case "rows":
            return _read_rows(form, control)
        case "share":
            unit = read_field(form, f"{name}-unit", optional(choice(*control.parts), control.field.key))
            return {unit: unit and read_field(form, name, control.parts[unit].required_kind)}
        case "allowance" if control.field.words[None] == "as_usual" and not control.is_used(form.values):
            return None
        case "allowance":
            if (unit := form.choice(f"{name}-unit", ("m", "h", "bd", *_WITHOUT_NUMBER))) in _WITHOUT_NUMBER:
                return _WITHOUT_NUMBER[unit]
            return f"{read_field(form, name, _allowance_kind(unit))}{unit}"
        case "allowances" if form.values.get(f"columns-{name}") == "one":
            return dict.fromkeys(control.parts, _read(form, control.parts["cloud"]))
        case "severities":
            ticked = " ".join(severity for severity in SEVERITIES if f"{name}-{severity}" in form.values)
            return read_field(form, name, in_order(SEVERITIES), ticked)
        case "rule":
            if (rule := form.choice(name, list(control.rules))) == "none":
                return {"rule": "tiers", "tiers": []}
            return {"rule": rule} | _read_parts(form, control.rules.get(rule or "", ()))
        case "claim":
            way = read_field(form, name, choice(*control.choices))
            if key := {"within": "within_days", "within_months": "within_months"}.get(way):
                return _read_parts(form, (control.parts[key], control.parts["from"]))
            return {"within_days": None}
        case _ if not control.parts:
            return read_field(form, name, control.kind)
    return _read_parts(form, control.parts.values())


def _read_parts(form: Form, parts: Iterable[Control]) -> Section:
    values, has_error = Section(), False
    for one in parts:
        is_left_out = one.parts and not one.field.is_required and not one.is_used(form.values)
        # A select such as "per month" means nothing beside a number that could not be read.
        if not is_left_out and not (one.is_preset and has_error) and not one.follows_base(form.values):
            value = _read(form, one)
            values |= value if one.widget == "share" else {one.field.key: value}
            has_error |= one.name in form.errors
    return values


def _read_rows(form: Form, control: Control) -> Any:
    rows = control.used_rows(form.values)
    if control.field.kind is not kinds.PRICES:
        return [_read(form, row) for row in rows]
    prices = {}
    for row in rows:
        currency, amount = _read(form, row).values()
        if currency in prices:
            form.refuse(row.parts["currency"].name, "currency_twice")
        prices[currency] = amount
    return prices


def _allowance_kind(unit: str | None) -> Kind:
    number = whole(0, 9_999 if unit == "m" else 1_000)
    return Kind(lambda typed: str(number.read(typed)))
