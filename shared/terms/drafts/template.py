"""Writes terms as commented YAML for people to edit."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import date
from typing import Any

import msgspec
import yaml

from garant.events import TermsPublished, TermsPublishedV2
from garant.terms import HolidayHours, Plan
from garant.text import clean_text
from shared.terms.drafts.draft_json import Draft, without_form
from shared.terms.drafts.shorthand import BASE, use_shorthand
from shared.terms.fields import kinds
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import TermsField, all_fields, field_at, fields_of
from shared.user_input.errors import UnreadableValue
from shared.user_input.holiday_lines import Holiday, date_and_hours, format_holiday, read_holiday
from shared.user_input.terms_values import format_hours, read_business_hours
from shared.user_input.yaml_text import normalize_text

_PLAIN = re.compile(r"[A-Za-z0-9][A-Za-z0-9./+-]*(?:[ _][A-Za-z][A-Za-z0-9./+-]*)*")
_AMOUNTS = {field.key for field in all_fields() if field.kind.is_amount}


def file_fields(draft: TermsPublished, with_shorthand: bool = False) -> dict[str, Any]:
    """Returns the draft's fields as they are written to a JSON file."""
    fields: dict[str, Any] = _without_ambiguity(without_form(msgspec.to_builtins(draft)))
    del fields["type"]
    fields["terms"] = fields.pop("terms")  # it must come last, because `format_yaml` appends the plans
    if with_shorthand:
        use_shorthand(fields["terms"])
    return fields


def _without_ambiguity(value: Any, name: str = "") -> Any:
    if isinstance(value, dict):
        # An amount under its currency is still an amount.
        return {key: _without_ambiguity(one, name if key.isupper() else key) for key, one in value.items()}
    if isinstance(value, list | tuple):
        return [_without_ambiguity(one) for one in value]
    # Append a zero, or reading the file would reject 1.125 as ambiguous: it could mean 1,125.
    return f"{value}0" if name in _AMOUNTS and re.fullmatch(r"\d{1,3}\.\d{3}", str(value)) else value


def format_yaml(terms: TermsPublished, holiday_names: Mapping[date, str], currency: str = "") -> str:
    """Formats terms as a YAML file that `read_terms_file` can read. Holiday names become comments."""
    fields = file_fields(terms, with_shorthand=True)
    writer = _Writer(holiday_names, shows_options=isinstance(terms, TermsPublishedV2))
    base, plans = fields["terms"], fields["terms"].pop("plans", {})
    if writer.shows_options and base["uptime"]:
        base.setdefault("credits", {})
    lists = [one["support"]["holidays"] for one in (base, *plans.values()) if one.get("support")]
    writer.shared_holidays = lists[0] if lists and lists[0] in lists[1:] else None
    lines = list(writer.format_lines(fields, fields_of(Draft), ""))
    if plans:
        lines.append(_with_comment("  plans:", field_at("plans").comment))
        writer.shows_options = False
    for name, sections in plans.items():
        lines.append(f"    {_format_text(name)}:{'' if sections else ' {}'}")
        lines += writer.format_lines(sections, fields_of(Plan), "      ")
    if currency not in ("", "CHF"):
        lines = [re.sub(r"^( +)chf(_per_hour: \S+)(  (?= ))?", r"\1price\2", line) for line in lines]
    return "\n".join(lines)


class _Writer:
    def __init__(self, holiday_names: Mapping[date, str], shows_options: bool) -> None:
        self._holiday_names, self.shows_options = holiday_names, shows_options
        self.shared_holidays: list[Any] | None = None
        """A holiday list that several plans share. It is written once, so nobody extends only one copy."""
        self._has_anchor = False

    def format_lines(
        self, values: dict[str, Any], fields: Mapping[str, TermsField], indent: str
    ) -> Iterator[str]:
        for key, value in values.items():
            if (field := fields.get(key)) is None:  # the name of a rule
                yield f"{indent}{key}: {value}"
                continue
            if value == BASE and field.kind is not kinds.TEXT:
                yield _with_comment(f"{indent}{key}: {BASE}", "as in the base terms above")
                continue
            text, nested = self._format_field(field, value, f"{indent}  ")
            comment = field.if_null if value is None and field.if_null else field.comment
            comment = comment.replace("{period}", values.get("period", "month"))
            yield _with_comment(f"{indent}{key}: {text}".rstrip(), comment)
            yield from nested
        for field in sorted(fields.values(), key=lambda one: not one.is_first_example):
            if self.shows_options and field.example and field.key not in values:
                comment = field.comment.replace("{period}", values.get("period", "month"))
                yield _with_comment(f"{indent}# {field.key}: {field.example}", comment)

    def _format_field(self, field: TermsField, value: Any, indent: str) -> tuple[str, list[str]]:
        """Returns a field's YAML: the text after the key on the same line, and the nested lines below it."""
        if field.key in WORD_KEYS and field.parts:
            return "", list(_format_words(value, indent))
        if field.kind is kinds.HOLIDAYS:
            is_shared = value == self.shared_holidays
            if is_shared and self._has_anchor:
                return "*holidays", []
            self._has_anchor |= is_shared
            lines = [f"{indent}- {self._format_holiday(one)}" for one in value]
            return "&holidays" if is_shared else "", lines
        if field.kind.is_rows and value:
            return "", [f"{indent}- {_format_flow(one)}" for one in value]
        if field.kind is kinds.BUSINESS_HOURS:
            hours = tuple(map(tuple, value))
            return _readable(format_hours(hours) or "closed", read_business_hours, hours), []
        if field.kind is kinds.WEEK and not field.is_required:  # a day without a window is not "closed"
            value = {day: hours for day, hours in value.items() if hours} or value
        if isinstance(value, dict) and not field.kind.is_inline and (value or self.shows_options):
            [struct] = (one for one in field.classes if one.__struct_config__.tag == value.get("rule"))
            return "", list(self.format_lines(value, fields_of(struct), indent))
        return _format_text(value) if field.kind in (kinds.TEXT, kinds.ZONE) else _format_flow(value), []

    def _format_holiday(self, written: Any) -> str:
        holiday: Holiday = msgspec.convert(written, date | HolidayHours)
        name = self._holiday_names.get(date_and_hours(holiday)[0], "")
        return _readable(format_holiday(holiday, name), read_holiday, holiday)


def _readable(text: str, read: Callable[[str], object], value: object) -> str:
    """Returns `text` if `read` parses it back to `value`. Otherwise returns `value` as JSON. That happens for
    values that only programs write, such as the hours 00:00-00:00."""
    with suppress(UnreadableValue):
        if read(text) == value:
            return text
    return json.dumps(msgspec.to_builtins(value))


def _with_comment(line: str, comment: str) -> str:
    return f"{line:<31}  # {comment}" if comment else line


def _format_flow(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {_format_flow(one)}" for name, one in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(_format_flow, value))}]"
    return value if isinstance(value, str) else json.dumps(value)


def _format_words(words: Any, indent: str) -> Iterator[str]:
    """Yields the YAML lines for clauses or severity texts. A multi-line text is written as a block, unless
    reading the file would normalise the block into a different text."""
    if isinstance(words, list):
        for first, *others in (_format_words(clause, f"{indent}  ") for clause in words):
            yield from (f"{indent}- {first.lstrip()}", *others)
        return
    for key, value in words.items():
        if isinstance(value, str):
            block = f"{key}: |-\n" + re.sub(r"(?m)^(?=.)", f"{indent}  ", value)
            fits = "\n" in value and normalize_text(block, "") == block
            yield indent + (block if fits else f"{key}: {_format_text(value)}")
        else:
            yield from (f"{indent}{key}:", *_format_words(value, f"{indent}  "))


def _format_text(text: str) -> str:
    """Formats free text as a YAML scalar, in quotes if YAML would otherwise misread it."""
    if _PLAIN.fullmatch(text) and text.lower() != "null":
        return text
    is_visible = text.isprintable() and text == clean_text(text)
    return yaml.safe_dump(text, default_style='"', allow_unicode=is_visible, width=200_000).rstrip("\n")
