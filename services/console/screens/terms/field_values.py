"""Converts each kind of value in the terms to the text of a form field, and back."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import partial
from typing import Any, NamedTuple

import msgspec

from garant.terms import check_range
from garant.text import clean_text
from garant.time import HOUR
from shared.pages.forms import Form
from shared.terms.fields.lookup import field_at
from shared.user_input import terms_values as values
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.holiday_lines import Holiday, find_order, format_holiday, read_holiday
from shared.user_input.numbers import read_currency, read_whole_number
from shared.user_input.terms_values import is_in_hours, read_days

_LONGEST = 1_000
_HOLIDAYS_MOST = field_at("support.holidays").max_length
_WARNINGS = field_at("quota.warn_percent")


class _Refused(ValueError):
    """The typed text is invalid. `message` is a translation key, and `values` fill its placeholders."""

    def __init__(self, message: str, /, **values: object) -> None:
        super().__init__(message)
        self.message, self.values = message, values


class Kind(NamedTuple):
    """A pair of functions that convert typed text to a value for the API, and back."""

    read: Callable[[str], Any]
    write: Callable[[Any], str] = str


def write_field(name: str, kind: Kind, value: Any) -> dict[str, str]:
    """Returns the form fields for `value`. Some values that the API accepts cannot be typed, such as business
    hours from 08:00 to 08:00. For those, a hidden field `{name}_exact` keeps both the text and the value."""
    text = kind.write(value)
    with suppress(_Refused, UnreadableValue):
        if msgspec.json.encode(kind.read(text)) == msgspec.json.encode(value):
            return {name: text}
    return {name: text, f"{name}_exact": json.dumps([text, value])}


def read_field(form: Form, name: str, kind: Kind, typed: str | None = None) -> Any:
    """Reads a field's value, or adds a form error and returns None. An unedited field keeps its value from
    `{name}_exact` (see `write_field`). Pass the text as `typed` if several checkboxes form one value."""
    typed = (form.values.get(name, "") if typed is None else typed).strip()
    with suppress(KeyError, msgspec.DecodeError):
        text, value = msgspec.json.decode(form.values[f"{name}_exact"], type=tuple[str, Any])
        if text.split() == typed.split():  # browsers change the ends of lines
            return value
    try:
        return kind.read(typed)
    except _Refused as refusal:
        form.refuse(name, refusal.message, **refusal.values)
    except AmbiguousValue as problem:
        first, second = problem.readings
        form.refuse(name, "form_ambiguous", typed=problem.typed, first=first, second=second)
    return None


def whole(least: int, most: int, reader: Callable[[str], int] = read_whole_number) -> Kind:
    return Kind(lambda typed: _read_number(typed, reader, least, most, "form_number"))


def decimal(least: int, most: int, reader: Callable[[str], Decimal]) -> Kind:
    """The kind for a decimal number such as 99.5, which the API represents as a string."""

    def read(typed: str) -> str:
        value = _read_number(typed, reader, least, most, "between")
        try:
            check_range("", value, least, most)
        except ValueError:  # too many decimals
            raise _Refused("between", least=least, most=most) from None
        return f"{value:f}"

    return Kind(read)


def choice(*choices: str) -> Kind:
    def read(typed: str) -> str:
        if typed not in choices:
            raise _Refused("form_choose")
        return typed

    return Kind(read)


def optional(kind: Kind, default: Any) -> Kind:
    """Wraps `kind` so that an empty field means `default`."""
    return Kind(
        lambda typed: kind.read(typed) if typed else default,
        lambda value: "" if value == default else kind.write(value),
    )


def in_order(words: Sequence[str]) -> Kind:
    """Returns the `Kind` for a set of checkboxes, one per word. Ticked words are written in `words` order."""
    return Kind(str.split, lambda chosen: " ".join(word for word in words if word in chosen))


def _read_number[Number: (int, Decimal)](
    typed: str, reader: Callable[[str], Number], least: int, most: int, message: str
) -> Number:
    if not typed:
        raise _Refused("form_required")
    try:
        value = reader(typed) if len(typed) <= _LONGEST else None
    except AmbiguousValue:
        raise
    except UnreadableValue:
        value = None
    if value is None or not least <= value <= most:
        raise _Refused(message, least=least, most=most)
    return value


def _read_day_length(typed: str) -> int:
    hours = _read_number(
        typed, lambda text: round(Decimal(read_duration(text, HOUR)) / HOUR, 4), 1, 24, "between"
    )
    return round(hours * 60)


def _read_business_hours(typed: str) -> Any:
    try:
        return values.read_business_hours(typed[:_LONGEST])
    except UnreadableValue as problem:
        raise _Refused("hours_order" if problem.kind == "hours_order" else "hours_format") from None


def _read_currency(typed: str) -> str:
    try:
        return read_currency(typed[:_LONGEST])
    except UnreadableValue:
        raise _Refused("form_currency_code") from None


def _read_percentages(typed: str) -> list[int]:
    with suppress(UnreadableValue):
        found = sorted(set(values.read_whole_percents(typed))) if len(typed) <= _LONGEST else [0]
        least, most = _WARNINGS.bounds
        if len(found) <= _WARNINGS.max_length and all(least <= one <= most for one in found):
            return found
    raise _Refused("percentages")


def _read_holidays(typed: str) -> list[Any]:
    """Parses a list of holidays, one on each line."""
    lines = [line for line in typed.splitlines() if line.partition("#")[0].strip()]
    if len(lines) > _HOLIDAYS_MOST:
        raise _Refused("too_many_holidays", most=_HOLIDAYS_MOST)
    found, order = [], find_order(lines)
    for line in lines:
        try:
            found.append(msgspec.to_builtins(read_holiday(line, order)))
        except AmbiguousValue:
            raise
        except UnreadableValue:
            raise _Refused("holiday_format", line=line.strip()[:40]) from None
    return found


def _write_holidays(holidays: list[Any]) -> str:
    return "\n".join(map(format_holiday, msgspec.convert(holidays, list[Holiday])))


def _in_one_line(text: str) -> str:
    return " ".join(clean_text(text).split())


def _read_name(typed: str, most: int) -> str:
    if not (name := _in_one_line(typed)):
        raise _Refused("form_required")
    if len(name) > most:
        raise _Refused("form_too_long", most=most)
    return name


DAY_LENGTH = Kind(_read_day_length, lambda minutes: f"{minutes / 60:.2f}".rstrip("0").rstrip("."))
BUSINESS_HOURS = Kind(_read_business_hours, values.format_hours)
PERCENTAGES = Kind(_read_percentages, lambda percentages: ", ".join(map(str, percentages)))
HOLIDAYS = Kind(_read_holidays, _write_holidays)
CURRENCY = Kind(_read_currency)
ZONE = Kind(partial(_read_name, most=field_at("zone").max_length))
NAME = Kind(partial(_read_name, most=200), _in_one_line)


def _read_claim_days(typed: str) -> int:
    if is_in_hours(typed):
        raise _Refused("claim_in_hours")
    return _read_number(
        typed, read_days, *field_at("credits.claim").parts["within_days"].bounds, "form_number"
    )


CLAIM_DAYS = Kind(_read_claim_days)
