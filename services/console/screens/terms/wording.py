"""The fields of the terms and their values in the words of the form."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from msgspec import UNSET, Struct, structs

from shared.locales.locale import Locale
from shared.terms.fields import kinds
from shared.terms.fields.lookup import (
    TermsField,
    field_at,
    fields_along,
    fields_of,
    values_in,
)
from shared.terms.model import (
    WEEKDAYS,
    Plan,
)

HEADINGS = {name: section.heading for name, section in fields_of(Plan).items()}


def find_label(path: str, locale: Locale) -> tuple[str, str]:
    """The key of the heading and the label of a field such as "uptime.target_percent", or of the field that
    has `path` in it."""
    if not (fields := list(fields_along(path))):  # the plan, or the effective date
        return "general", locale.text(path)
    while not fields[-1].label:
        fields.pop()
    label = _label(fields[-1], locale)
    if fields[-1].kind is kinds.ALLOWANCE:
        label += f", {_label(fields[-2], locale)}"
    return next((one.heading for one in reversed(fields) if one.heading), "general"), label


def describe_value(path: str, value: Any, locale: Locale) -> str:
    """The value of a field; a dash for UNSET, which stands for a section that is not promised."""
    if path == "plan":
        return locale.text("plan_offered" if value else "plan_not_offered")
    return _describe(field_at(path), value, locale)


def describe_options(
    path: str, section: Struct, locale: Locale, without: Collection[str] = ()
) -> list[tuple[str, str]]:
    """The label and the value of each optional field that `section` uses, except for the keys `without`."""
    return [
        (find_label(f"{path}.{field.key}", locale)[1], _describe(field, value, locale))
        for field, value in values_in(section)
        if not field.is_required and field.key not in without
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


def _label(field: TermsField, locale: Locale) -> str:
    if field.key in WEEKDAYS:
        return str(locale.translations["weekdays"][WEEKDAYS.index(field.key)])
    return locale.text(field.label or field.key)


def _describe(field: TermsField, value: Any, locale: Locale) -> str:
    if value is None or value is UNSET:
        return locale.text(field.words[value]) if value in field.words else "–"
    if field.kind in (kinds.CHOICE, kinds.YES_OR_NO):
        return locale.text(field.choices[value])
    if field.kind.is_group and isinstance(value, Struct):
        return "; ".join(
            f"{_label(part, locale)}: {_describe(part, one, locale)}" for part, one in values_in(value)
        )
    return field.kind.describe(value, locale) or "–"
