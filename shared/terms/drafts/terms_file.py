"""Reads a file of terms, in JSON or YAML, and reports all of its mistakes with their lines."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import yaml
from msgspec import UNSET, Struct

from garant.events import TermsPublished, TermsPublishedV3
from garant.terms import CreditTerms, HolidayHours, Interval, Plan, PlanName, SupportTerms, Texts, Tiers
from shared.terms.drafts.contradictions import allowance_rows, find_contradictions, find_field_contradictions
from shared.terms.drafts.draft_json import Draft, without_form
from shared.terms.drafts.findings import CLAIM_IN_HOURS, find_model_check
from shared.terms.drafts.not_covered import explain_key, explain_value
from shared.terms.drafts.shorthand import expand_shorthand
from shared.terms.fields import kinds
from shared.terms.fields.descriptions import NOTHING
from shared.terms.fields.lookup import TermsField, fields_of
from shared.user_input import terms_values as values
from shared.user_input.dates import DateOrder
from shared.user_input.errors import UnreadableValue
from shared.user_input.holiday_lines import Holiday, find_order, read_holiday
from shared.user_input.numbers import find_currency, read_currency
from shared.user_input.unknown_keys import KeyPath
from shared.user_input.words import fold_text, plain_text, read_choice
from shared.user_input.yaml_document import TAG, Document, as_written, find_line, find_node, parse_document
from shared.user_input.yaml_text import normalize_text, read_file

_VALUES_MOST = 150_000
"""The maximum number of values in a terms file: enough for 100 plans with 1,000 holidays each."""
_LONGEST = 1_000
_CLAIM_WARNING = (
    "{!r} is read as whole days, which run from the last day of the month (or quarter, or year) and not from "
    "the outage, unless the claim has `from: outage`. A deadline is always the end of a day, so write days"
)


def read_terms_file(file: Path, **defaults: object) -> TermsPublished:
    """Reads a terms file like the one that `garant terms template` prints. `defaults` fill in fields that the
    file leaves out. Raises ConfigurationInvalid."""
    return read_terms_document(file, **defaults)[0]


def read_terms_document(file: Path, **defaults: object) -> tuple[TermsPublished, Document]:
    """Like `read_terms_file`, but also returns the parsed document, which knows each field's line."""
    source = read_file(file)
    document = parse_document(source, str(file), "version, effective_on, major and terms", _VALUES_MOST)
    fields = TermsPublished.__struct_fields__
    written = {
        key: one
        for key, one in _as_typed(document.root).items()
        if not document.only_holds_anchors(key, fields) or _is_misplaced_section(document, key, one)
    }
    written = as_written(defaults) | without_form(written)
    if "terms" in written:
        written["terms"], unresolved = expand_shorthand(written["terms"])
        for one in unresolved:
            document.refuse(one.draft_path, one.message)
        if unresolved:  # stop here, or each `base` would also be reported as a wrong value
            document.check()
    reader = _Reader(document, normalize_text(source, str(file)).splitlines())
    draft = reader.read_struct(written, (Draft, TermsPublished, TermsPublishedV3), ())
    if draft is not UNSET:
        found = find_contradictions(draft.terms)
    else:
        terms = reader.as_far_as_read(written.get("terms"), ("terms",))
        found = find_field_contradictions(terms) if isinstance(terms, dict) else []
    for one in found:
        document.refuse(one.draft_path, one.message)
    for at, reason in () if found else reader.conflicts:
        document.refuse(at, reason)
    document.check()
    return draft.as_event(), document


def _is_misplaced_section(document: Document, key: str, written: Any) -> bool:
    """Whether `key` is a `plans` or `credits` section that was written beside `terms` instead of inside it.
    Top-level keys that only hold YAML anchors are ignored, but this mistake must be reported."""
    if key not in ("plans", "credits") or not isinstance(written, dict):
        return False
    kind, parts = (Plan, list(written.values())) if key == "plans" else (CreditTerms, [written])
    has_fields = any(isinstance(one, dict) and one.keys() & set(kind.__struct_fields__) for one in parts)
    return has_fields and find_line(document.root, ("terms", key))[1] != ["terms", key]


class _Null(str):
    """An explicit null in the file. In a field where null has no special meaning, it counts as empty."""

    __slots__ = ()


def _as_typed(node: yaml.Node) -> Any:
    if isinstance(node, yaml.MappingNode):
        typed = {key.value: _as_typed(value) for key, value in node.value}
        return typed | {key.value: one.value for key, one in node.value if _is_verbatim(key, one)}
    if isinstance(node, yaml.SequenceNode):
        return [_as_typed(value) for value in node.value]
    if node.tag == f"{TAG}null":
        return _Null() if node.value else ""
    return node.value.replace("_", "") if re.fullmatch(r"\d{1,3}(_\d{3})+", node.value) else node.value


def _is_verbatim(key: yaml.Node, value: yaml.Node) -> bool:
    """Whether a value must stay text: a version in quotes, such as "1.10", or the vendor's own wording."""
    if not isinstance(value, yaml.ScalarNode) or value.tag == f"{TAG}null":
        return False
    return key.value in Texts.__struct_fields__ or (key.value == "version" and bool(value.style))


def _says(written: Any, words: tuple[str, ...]) -> bool:
    """Whether `written` is an explicit null, or one of the `words`."""
    return isinstance(written, _Null) or (isinstance(written, str) and fold_text(written) in words)


class _Reader:
    """Reads a terms file. On a mistake, a method records it and returns UNSET, so reading goes on."""

    def __init__(self, document: Document, lines: list[str]) -> None:
        self._document, self._lines = document, lines
        self._read: dict[KeyPath, Any] = {}
        self.conflicts: list[tuple[KeyPath, str]] = []
        """The terms model's raw errors about fields that do not fit together. They are only a fallback, shown
        if the checks in `contradictions.py`, which have better messages, find nothing."""

    def as_far_as_read(self, written: Any, at: KeyPath) -> Any:
        """Returns `written` as parsed so far, in JSON form. Each value that could not be read is UNSET."""
        if self._read.get(at, UNSET) is not UNSET:
            return msgspec.to_builtins(self._read[at])
        if isinstance(written, dict):
            return {key: self.as_far_as_read(one, (*at, key)) for key, one in written.items()}
        if isinstance(written, list):
            return [self.as_far_as_read(one, (*at, index)) for index, one in enumerate(written)]
        return UNSET

    def read_struct(self, written: Any, classes: tuple[type[Struct], ...], at: KeyPath) -> Any:
        """Reads `written` as one of `classes`. If there are several, as for credit rules, its tag decides."""
        kind, tag_field = classes[0], classes[0].__struct_config__.tag_field
        if tag_field and isinstance(written, str):
            written = {tag_field: written}
        if not isinstance(written, dict):
            keys = [tag_field] if tag_field else kind.__struct_encode_fields__
            return self._refuse(at, f"must be a mapping with {', '.join(keys)}")
        if tag_field:
            tags = {str(one.__struct_config__.tag): one for one in classes}
            tag = written.get(tag_field, "" if at else kind.__struct_config__.tag)
            tag = self._read_text(
                tag, lambda text: read_choice(text, dict.fromkeys(tags, ())), (*at, tag_field)
            )
            if tag is UNSET:
                return UNSET
            kind = tags[tag] if at else kind  # the terms decide the event's type, whichever the file names
        renamed = {"chf_per_hour": "price_per_hour"} if "price_per_hour" in written else {}
        fields = {renamed.get(key, key): field for key, field in fields_of(kind).items()}
        self._check_keys(written, [*fields, *filter(None, [tag_field])], at)
        found = {}
        for key, field in fields.items():
            place = (*at, key)
            if key in written:
                value = self._read_field(written[key], field, place)
                found[field.attribute] = self._read[place] = self._convert(value, field.annotation, place)
            elif field.is_required:
                advice = field.if_empty and f"; {field.if_empty}"
                if not advice and at[:2] == ("terms", "plans") and len(at) == 4:
                    advice = "; a plan's section replaces the base's whole, so fill it in, or write `base`"
                found[field.attribute] = self._refuse(place, f"is missing{advice}")
        if kind is SupportTerms:
            self._check_open_time(written, found.get("always_open") or (), at)
        if any(one is UNSET for one in found.values()):
            return UNSET
        try:
            return kind(**found)
        except ValueError as error:
            if named := next((name for name in found if str(error).startswith(f"{name} must ")), None):
                return self._refuse((*at, named), str(error).removeprefix(f"{named} "))
            if not at:
                return self._refuse(("effective_on",), str(error))
            if finding := find_model_check(str(error), at):
                return self._refuse(finding.draft_path, finding.message)
            self.conflicts.append((at, str(error)))
            return UNSET

    def _read_field(self, written: Any, field: TermsField, at: KeyPath) -> Any:
        if field.is_nullable and _says(written, field.synonyms.get(None, ())):
            return None
        if field.default in ((), {}) and _says(written, NOTHING):
            return field.default
        if written == "" and not isinstance(written, _Null) and field.if_empty:
            is_of_plan = field.default is UNSET and field.kind is kinds.SECTION
            inherits = ", or leave it out for that of the base" if is_of_plan else ""
            return self._refuse(at, f"is empty; {field.if_empty}{inherits}")
        if field.kind is kinds.CLAIM_DAYS and values.is_in_hours(str(written)[:_LONGEST]):
            self._document.warn(at, _CLAIM_WARNING.format(written), CLAIM_IN_HOURS)
        if read := field.read:
            return self._read_text(written, read, at)
        match field.kind:
            case kinds.BUSINESS_HOURS:
                return self._read_hours(written, at)
            case kinds.HOLIDAYS:
                return self._read_holidays([] if _says(written, NOTHING) else written or [], at)
            case kinds.PERCENTAGES if isinstance(written, str):
                return self._read_text(written, values.read_whole_percents, at) if written else ()
            case kinds.PERCENTAGES:
                return self._read_list(
                    written, lambda one, at: self._read_text(one, values.read_whole_percent, at), at
                )
            case kinds.SEVERITY_LIST:
                return self._read_choices(written, tuple(field.choices), at)
            case kinds.PLANS:
                return {} if written == [] or _says(written, ("",)) else self._read_plans(written, at)
            case kinds.PLAN_CHANGES:
                return self._refuse(at, "assigns no plan; remove it, and use `garant subscription change`")
            case kinds.WORDS:
                return self._read_words(written, at)
            case kinds.TEXTS if not isinstance(written, dict) or written.keys() - field.parts.keys():
                languages = ", ".join(field.parts)
                return self._refuse(at, f'must be texts in quotes by {languages}, like {{en: "..."}}')
            case kinds.PRICES:
                return self._read_prices(written, at)
        if field.kind.is_rows:
            return self._read_list(written, lambda one, at: self._read_part(one, field, at), at)
        return self._read_part(written, field, at)

    def _read_part(self, written: Any, field: TermsField, at: KeyPath) -> Any:
        """Reads a section of the terms, or a part of a section. Accepts the short form that some have."""
        name, classes = field.key, field.classes
        if Tiers in classes and _says(written, NOTHING):
            return Tiers(())
        if name == "credits" and written == "" and not isinstance(written, _Null) and "plans" not in at:
            written = {}  # the template has its fields as comments
        if name == "credits" and _says(written, ("", *NOTHING)):
            return self._refuse(
                at,
                "says how credits are given, not whether: write {} for automatic ones. For a promise without "
                "credits, write `credit: none` under `uptime`",
            )
        return self.read_struct(
            field.kind.expand(plain_text(written)) if isinstance(written, str) else written, classes, at
        )

    def _read_words(self, written: Any, at: KeyPath) -> Any:
        """Reads one of the vendor's own texts, and refuses it if YAML has altered it. Without quotes, YAML
        ends a text at a #, joins its lines, and drops a first word that begins with &."""
        advice = "put the text in quotes, or write | and the text on the lines below"
        if not written or not isinstance(written, str):
            return self._refuse(at, f"has no text; remove this language, {advice}")
        node = find_node(self._document.root, at)[0]
        if not isinstance(node, yaml.ScalarNode) or node.style:
            return written
        line = self._lines[node.end_mark.line]
        is_whole = node.end_mark.index - node.start_mark.index == len(written)
        if not is_whole or re.search(rf"{re.escape(written)}\s+#", line):
            return self._refuse(
                at, f"would lose its line breaks, its first word, or what follows the #; {advice}"
            )
        return written

    def _read_plans(self, written: Any, at: KeyPath) -> Any:
        if not isinstance(written, dict):
            return self._refuse(at, "must be a mapping with a key for the name of each plan")
        plans = {}
        for name, sections in written.items():
            place = (*at, name)
            if self._convert(name, PlanName, place) is UNSET:
                plans[name] = UNSET
            elif isinstance(sections, str):
                advice = (
                    "give the sections in which it differs from the base, like `uptime: null` for no promise"
                )
                plans[name] = self._refuse(place, f"has no sections; {advice}")
            else:
                plans[name] = self.read_struct(sections, (Plan,), place)
        return UNSET if UNSET in plans.values() else plans

    def _read_prices(self, written: Any, at: KeyPath) -> Any:
        if not isinstance(written, dict):
            return self._refuse(
                at, "must be a mapping of currencies and amounts, like {CHF: 1000, EUR: 1100}"
            )
        prices = {}
        for key, amount in written.items():
            currency = self._read_text(key, read_currency, (*at, key))
            if currency is UNSET:
                return UNSET
            if currency in prices or find_currency(str(amount)) not in (None, currency):
                return self._refuse((*at, key), f"must be given once, as an amount in {currency}")
            prices[currency] = self._read_text(amount, values.read_price, (*at, key))
        return UNSET if UNSET in prices.values() else prices

    def _read_choices(self, written: Any, choices: tuple[str, ...], at: KeyPath) -> Any:
        if _says(written, ("all",)):
            return choices
        if isinstance(written, str):
            written = re.split(r" *, *| and ", written[:_LONGEST])
        read = partial(read_choice, choices=dict.fromkeys(choices, ()))
        return self._read_list(written, lambda one, at: self._read_text(one, read, at), at)

    def _check_open_time(self, support: dict[str, Any], always_open: tuple[str, ...], at: KeyPath) -> None:
        for path, row in allowance_rows(support).items():
            for severity in (one for one in row if kinds.OPEN_TIME.search(str(row[one]))):
                if path[0] == "out_of_hours":
                    self._refuse(
                        (*at, *path, severity),
                        "is in business hours, but runs around the clock; give it in plain hours",
                    )
                elif severity in always_open:
                    reason = f"is in business hours, but always_open has {severity}; change one of them"
                    self._refuse((*at, *path, severity), reason)

    def _read_hours(self, written: Any, at: KeyPath) -> Any:
        """Reads business hours from "08:00-17:00", from a pair of times, or from a list of either."""
        if isinstance(written, str):
            return self._read_text(written, values.read_business_hours, at) if written else ()
        if not isinstance(written, list):
            return self._refuse(at, "must be business hours, like 08:00-17:00")
        if interval := _as_interval(written):
            return (interval,) if interval[0] <= interval[1] else self._read_hours("-".join(written), at)
        found = self._read_list(written, self._read_hours, at)
        return found if found is UNSET else tuple(interval for some in found for interval in some)

    def _read_holidays(self, written: Any, at: KeyPath) -> Any:
        """Reads holidays from a list, from lines of text, or from a mapping of dates and names."""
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
            return self._refuse(at, explain_value(at, written) or str(error))

    def _convert(self, value: Any, kind: Any, at: KeyPath) -> Any:
        """Converts `value` to the event's field type `kind`, which checks the field's bounds."""
        try:
            return value if value is UNSET else msgspec.convert(msgspec.to_builtins(value), kind)
        except msgspec.ValidationError as error:
            return self._refuse(at, str(error))

    def _check_keys(self, written: dict[str, Any], known: list[str], at: KeyPath) -> None:
        for key in written:
            if key not in known:
                self._refuse((*at, key), explain_key(key, known))

    def _refuse(self, at: KeyPath, reason: str) -> Any:
        self._document.refuse(at, reason, missing=reason.startswith("is missing"))
        return UNSET


def _as_interval(written: list[Any]) -> Interval | None:
    try:
        start, end = (values.read_time_of_day(str(one)[:_LONGEST]) for one in written)
    except ValueError:
        return None
    return start, end
