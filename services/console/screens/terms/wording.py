"""Describes the terms' fields and values for people, with the same labels as the form."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import groupby
from typing import Any

from msgspec import UNSET, Struct, convert, structs

from garant.terms import WEEKDAYS, Plan, SupportTerms, Week
from services.console.screens.terms.followed_fields import FOLLOWABLE
from shared.locales.locale import Locale
from shared.terms.fields import kinds
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import TermsField, field_at, fields_along, fields_of, values_in

HEADINGS = {name: section.heading for name, section in fields_of(Plan).items()}
_NAMED_MOST = 5


def name_plans(plans: Collection[str | None], text: str, locale: Locale) -> str:
    """Prefixes `text` with the names of `plans`. None is the base terms, which alone get no prefix."""
    if not (quoted := [locale.text("quoted", name=one) for one in dict.fromkeys(plans) if one is not None]):
        return text
    named = quoted if len(quoted) <= _NAMED_MOST else [*quoted[:_NAMED_MOST], f"… ({len(quoted)})"]
    noun = "plan" if len(quoted) == 1 else "plans"
    return f"{locale.text(f'base_and_{noun}' if None in plans else noun)} {', '.join(named)} · {text}"


def find_label(path: str, locale: Locale) -> tuple[str, str]:
    """Returns the heading's translation key and the label for a `path` such as "uptime.target_percent". A
    path without a label of its own gets that of the enclosing field."""
    if path.startswith(WORD_KEYS):
        return "own_words", _label_words(path, locale)
    if not (fields := list(fields_along(path))):  # the plan, or the effective date
        return "general", locale.text(path)
    while not fields[-1].label:
        fields.pop()
    label = _label(fields[-1], locale)
    if fields[-1].kind is kinds.ALLOWANCE:
        label += f", {_label(fields[-2], locale)}"
    if outer := next((one for one in fields[1:-1] if not one.is_required), None):
        label = f"{_label(outer, locale)} · {label}"
    return next((one.heading for one in reversed(fields) if one.heading), "general"), label


def describe_value(path: str, value: Any, locale: Locale) -> str:
    """Describes the value of the field at `path`. UNSET, for a section that is not promised, gives a dash."""
    if path.startswith(WORD_KEYS):
        return value or "–"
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


def describe_differences(
    plan: Plan | Mapping[str, Any], locale: Locale, followed: Collection[str] | None = None
) -> str:
    """Lists the sections in which a plan overrides the base terms. `followed` names the support fields that
    the plan inherits. If it is given, the text also says whether hours and holidays are inherited."""
    sections = structs.asdict(plan) if isinstance(plan, Plan) else plan
    names = [
        locale.text("without", section=locale.text(heading))
        if sections[name] is None
        else locale.text(heading)
        for name, heading in HEADINGS.items()
        if sections.get(name, UNSET) is not UNSET
    ]
    if followed is not None:
        names += [
            locale.text(f"follows_{key}" if key in followed else f"own_{key}") for key in ("week", "holidays")
        ]
    return " · ".join(names) or locale.text("as_in_base")


def describe_followable(support: Mapping[str, Any] | None, locale: Locale) -> dict[str, str]:
    """Describes each support value that a plan can inherit from the base terms, by form input name."""
    if support is None:
        return {}
    base = convert(support, SupportTerms)
    return {one.name: _describe(one.field, getattr(base, key), locale) for key, one in FOLLOWABLE.items()}


def describe_week(week: Week, locale: Locale) -> list[tuple[str, str]]:
    """Groups days with the same hours into pairs such as ("Monday to Friday", "08:00–17:00")."""
    hours = {
        name: getattr(week, day) for day, name in zip(WEEKDAYS, locale.translations["weekdays"], strict=True)
    }
    runs = [(list(days), kinds.describe_hours(same, locale)) for same, days in groupby(hours, hours.get)]
    return [
        (locale.text("days_from_to", first=days[0], last=days[-1]) if days[1:] else days[0], text)
        for days, text in runs
    ]


def _label_words(path: str, locale: Locale) -> str:
    """Returns a label such as "Clause 1 · Title (de)" for "clauses.0.title.de". The language is optional,
    because the path of a warning has none."""
    if "." not in path:
        return locale.text(path)
    _, part, key, *language = path.split(".")
    owner = locale.text("clause", n=int(part) + 1) if part.isdigit() else locale.text(f"severity_{part}")
    return " ".join([owner, "·", locale.text(f"words_{key}"), *(f"({one})" for one in language)])


def _label(field: TermsField, locale: Locale) -> str:
    if field.key in WEEKDAYS:
        return str(locale.translations["weekdays"][WEEKDAYS.index(field.key)])
    return locale.text(field.label or field.key)


def _describe(field: TermsField, value: Any, locale: Locale) -> str:
    if value is None or value is UNSET:
        return locale.text(field.words[value]) if value in field.words else "–"
    if field.kind in (kinds.CHOICE, kinds.YES_OR_NO):
        return locale.text(field.choices[value])
    if isinstance(value, Week):
        days = [one for one in describe_week(value, locale) if one[1] != locale.text("closed")]
        return "; ".join(map(" ".join, days)) or "–"
    if field.describe:
        return (
            "; ".join(field.describe(one, locale) for one in (value if field.kind.is_rows else [value]))
            or "–"
        )
    if field.kind.is_group and isinstance(value, Struct):
        return "; ".join(
            f"{_label(part, locale)}: {_describe(part, one, locale)}" for part, one in values_in(value)
        )
    return field.kind.describe(value, locale) or "–"
