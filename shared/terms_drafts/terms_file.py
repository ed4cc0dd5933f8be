"""Reads a file of terms, in JSON or YAML, and reports all of its mistakes with their lines."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, get_args

import msgspec
import yaml
from msgspec import UNSET, Struct, structs

from shared.events import TermsPublished
from shared.terms import WEEKDAYS, Allowances, HolidayHours, Interval, Tier
from shared.terms_drafts import values
from shared.terms_drafts.holiday_lines import Holiday, find_order, read_holiday
from shared.user_input.dates import DateOrder
from shared.user_input.errors import UnreadableValue
from shared.user_input.numbers import read_percent
from shared.user_input.unknown_keys import KeyPath, explain_unknown_key
from shared.user_input.words import read_choice
from shared.user_input.yaml_document import TAG, Document, parse_document
from shared.user_input.yaml_text import read_file

_VALUES_MOST = 20_000
"""Far more than 1,000 holidays with their hours and names have."""
_LONGEST = 1_000
_YES_OR_NO = {"true": ("yes", "on", "ja", "oui", "sì"), "false": ("no", "off", "nein", "non")}
_READERS: dict[str, Callable[[str], Any]] = {
    **dict.fromkeys(("version", "zone"), str),
    "effective_on": values.read_day,
    **dict.fromkeys(("major", "excluded"), lambda text: read_choice(text, _YES_OR_NO) == "true"),
    **dict.fromkeys(("target_percent", "below_percent", "percent_of_fee"), read_percent),
    **dict.fromkeys(
        ("close_after_hours", "bridge_hours", "notice_hours", "longer_than_hours"), values.read_hours
    ),
    **dict.fromkeys(("business_day_minutes", "news_grace_minutes"), values.read_minutes),
    **dict.fromkeys(Allowances.__struct_fields__, values.read_allowance),
    "at_risk_percent": values.read_whole_percent,
    "chf_per_hour": values.read_price,
}
"""How each field with a single value is read."""


def read_terms_file(file: Path, **defaults: object) -> TermsPublished:
    """Reads a file like that of `garant terms template`. `defaults` are for fields that it leaves out. Raises
    ConfigurationInvalid."""
    document = parse_document(
        read_file(file), str(file), "version, effective_on, major and terms", _VALUES_MOST
    )
    fields = TermsPublished.__struct_fields__
    written = {
        key: one
        for key, one in _as_typed(document.root).items()
        if not document.only_holds_anchors(key, fields)
    }
    written = yaml.load(json.dumps(defaults, default=str), yaml.BaseLoader) | written  # noqa: S506 - all text
    terms: TermsPublished = _Reader(document).read_struct(written, (TermsPublished,), ())
    document.check()
    return terms


def _as_typed(node: yaml.Node) -> Any:
    if isinstance(node, yaml.MappingNode):
        return {key.value: _as_typed(value) for key, value in node.value}
    if isinstance(node, yaml.SequenceNode):
        return [_as_typed(value) for value in node.value]
    if node.tag == f"{TAG}null":
        return ""
    return node.value.replace("_", "") if re.fullmatch(r"\d{1,3}(_\d{3})+", node.value) else node.value


class _Reader:
    """Each method returns UNSET where it has noted a mistake, so that the rest is still read."""

    def __init__(self, document: Document) -> None:
        self._document = document

    def read_struct(self, written: Any, kinds: tuple[type[Struct], ...], at: KeyPath) -> Any:
        """One of `kinds`; where there are several, such as rules for credits, its tag says which."""
        kind, tag_field = kinds[0], kinds[0].__struct_config__.tag_field
        if tag_field and isinstance(written, str):
            written = {tag_field: written}
        if not isinstance(written, dict):
            keys = [tag_field] if tag_field else kind.__struct_encode_fields__
            return self._refuse(at, f"must be a mapping with {', '.join(keys)}")
        if tag_field:
            tags = {str(one.__struct_config__.tag): one for one in kinds}
            tag = written.get(tag_field, "" if len(kinds) > 1 else kind.__struct_config__.tag)
            tag = self._read_text(
                tag, lambda text: read_choice(text, dict.fromkeys(tags, ())), (*at, tag_field)
            )
            if tag is UNSET:
                return UNSET
            kind = tags[tag]
        self._check_keys(written, [*kind.__struct_encode_fields__, *filter(None, [tag_field])], at)
        found = {}
        for field in structs.fields(kind):
            place = (*at, field.encode_name)
            if field.encode_name in written:
                value = self._read_field(written[field.encode_name], field.type, place)
                found[field.name] = self._convert(value, field.type, place)
            elif field.required:
                found[field.name] = self._refuse(place, "is missing")
        if any(one is UNSET for one in found.values()):
            return UNSET
        try:
            return kind(**found)
        except ValueError as error:
            named = [name for name in found if str(error).startswith(name)]
            return self._refuse((*at, *named), str(error).removeprefix(f"{''.join(named)} "))

    def _read_field(self, written: Any, kind: Any, at: KeyPath) -> Any:
        name = str(at[-1])
        if name in _READERS:
            return self._read_text(written, _READERS[name], at)
        if name in WEEKDAYS:
            return self._read_hours(written, at)
        if name == "holidays":
            return self._read_holidays(written or [], at)
        if name == "warn_percent" and isinstance(written, str):
            return self._read_text(written, values.read_whole_percents, at) if written else ()
        if name == "warn_percent":
            return self._read_list(
                written, lambda one, at: self._read_text(one, values.read_whole_percent, at), at
            )
        if name == "tiers":
            return self._read_list(written, lambda one, at: self.read_struct(one, (Tier,), at), at)
        return self.read_struct(written, get_args(kind) or (kind,), at)

    def _read_hours(self, written: Any, at: KeyPath) -> Any:
        """From "08:00-17:00", from a pair of times, or from a list of either."""
        if isinstance(written, str):
            return self._read_text(written, values.read_business_hours, at) if written else ()
        if not isinstance(written, list):
            return self._refuse(at, "must be business hours, like 08:00-17:00")
        if interval := _as_interval(written):
            return (interval,) if interval[0] <= interval[1] else self._read_hours("-".join(written), at)
        found = self._read_list(written, self._read_hours, at)
        return found if found is UNSET else tuple(interval for some in found for interval in some)

    def _read_holidays(self, written: Any, at: KeyPath) -> Any:
        """From a list, from lines of text, or from a mapping of dates and names."""
        order = find_order([str(written)])
        if isinstance(written, dict):
            found = [self._read_holiday({key: one}, order, (*at, key)) for key, one in written.items()]
            return UNSET if UNSET in found else found
        if isinstance(written, str):
            written = [line for line in written.splitlines() if line.partition("#")[0].strip()]
        return self._read_list(written, lambda one, at: self._read_holiday(one, order, at), at)

    def _read_holiday(self, written: Any, order: DateOrder | None, at: KeyPath) -> Any:
        def read_line(line: str) -> Holiday:
            return read_holiday(line, order)

        if not isinstance(written, dict):
            return self._read_text(written, read_line, at)
        if len(written) == 1 and "date" not in written:
            [(key, value)] = written.items()
            if isinstance(value, str):
                is_date_first = re.search(r"\d\d", key)
                return self._read_text(f"{key} {value}" if is_date_first else f"{value} {key}", read_line, at)
            written = {**(value if isinstance(value, dict) else {"hours": value}), "date": key}
        self._check_keys(written, ["date", "hours", "name"], at)
        day = self._read_text(
            written.get("date", ""), lambda text: values.read_day(text, order), (*at, "date")
        )
        hours = self._read_hours(written.get("hours", ""), (*at, "hours"))
        if day is UNSET or hours is UNSET:
            return UNSET
        return HolidayHours(day, hours) if "hours" in written else day

    def _read_list(self, written: Any, read: Callable[[Any, KeyPath], Any], at: KeyPath) -> Any:
        if not isinstance(written, list):
            return self._refuse(at, "must be a list")
        found = [read(one, (*at, index)) for index, one in enumerate(written)]
        return UNSET if UNSET in found else found

    def _read_text(self, written: Any, read: Callable[[str], Any], at: KeyPath) -> Any:
        if not isinstance(written, str):
            return self._refuse(at, "must be a single value")
        if not 0 < len(written) <= _LONGEST:
            return self._refuse(at, f"is longer than {_LONGEST} characters" if written else "is missing")
        try:
            return read(written)
        except UnreadableValue as error:
            return self._refuse(at, str(error))

    def _convert(self, value: Any, kind: Any, at: KeyPath) -> Any:
        """Checks the bounds that the event has."""
        try:
            return value if value is UNSET else msgspec.convert(msgspec.to_builtins(value), kind)
        except msgspec.ValidationError as error:
            return self._refuse(at, str(error))

    def _check_keys(self, written: dict[str, Any], known: list[str], at: KeyPath) -> None:
        for key in written:
            if key not in known:
                self._refuse((*at, key), explain_unknown_key(key, known))

    def _refuse(self, at: KeyPath, reason: str) -> Any:
        self._document.refuse(at, reason, missing=reason == "is missing")
        return UNSET


def _as_interval(written: list[Any]) -> Interval | None:
    try:
        start, end = (values.read_time_of_day(str(one)[:_LONGEST]) for one in written)
    except ValueError:
        return None
    return start, end
