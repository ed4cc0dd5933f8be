"""Strictly reads draft terms in JSON, from a request or from `garant publish`, and lists all mistakes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import cache
from typing import TYPE_CHECKING, Any

import msgspec
from msgspec import inspect
from msgspec.structs import replace

from garant.events import TermsPublished, TermsPublishedV2, terms_event
from garant.events.fields import Id
from garant.events.terms_forms import LATEST_FORM
from garant.terms import Plan, PlanName, Terms
from shared.terms.drafts.contradictions import find_contradictions, find_field_contradictions
from shared.terms.drafts.findings import Finding, find_model_check
from shared.terms.drafts.not_covered import explain_key, explain_value
from shared.terms.drafts.shorthand import expand_shorthand
from shared.user_input.unknown_keys import KeyPath
from shared.user_input.yaml_document import format_path


class Draft(TermsPublishedV2, frozen=True, tag=TermsPublishedV2.__name__):
    """Draft terms from a file or a request. Unlike the event, its yes/no fields accept only true or false."""

    terms: Terms
    built_in_applied: bool = True
    if not TYPE_CHECKING:  # mypy cannot redefine keyword-only fields as positional ones
        only_affected: bool = False
        plan_changes: dict[Id, PlanName] | None = None

    def as_event(self) -> TermsPublished:
        """Converts the draft to the variant of TermsPublished that its terms need."""
        event = terms_event(self.version, self.effective_on, self.major, self.terms, self.built_in_applied)
        return replace(event, only_affected=self.only_affected, plan_changes=self.plan_changes)


class Mistake(msgspec.Struct, frozen=True):
    """A mistake at `path` in a draft. For a contradiction, `finding` lets callers word their own message."""

    path: KeyPath
    reason: str
    finding: Finding | None = None
    is_unknown_key: bool = False

    def __str__(self) -> str:
        return f"{format_path(self.path)}: {self.reason}" if self.path else self.reason


class DraftInvalid(ValueError):
    def __init__(self, mistakes: list[Mistake]) -> None:
        super().__init__("; ".join(map(str, mistakes)))
        self.mistakes = mistakes


def without_form(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a draft or event without `form` (the schema version), which is derived from the terms. A form
    that this release does not know is kept, so that the draft is refused."""
    is_known = str(fields.get("form")) in map(str, range(LATEST_FORM + 1))
    return {key: value for key, value in fields.items() if key != "form" or not is_known}


def read_draft(fields: Mapping[str, Any]) -> TermsPublished:
    """Validates a draft's JSON `fields`, and returns the event that publishes it, in a schema version that
    can hold its terms. Raises DraftInvalid for an unknown key, a wrong value or a contradiction."""
    fields = {**without_form(fields), "type": TermsPublishedV2.__name__}
    mistakes = list(_find_unknown_keys(fields, _type_of_draft(), ()))
    if isinstance(terms := fields.get("terms"), Mapping):
        terms, found = expand_shorthand(terms)
        fields = {**fields, "terms": terms}
        mistakes += map(_as_mistake, found or find_field_contradictions(terms))
    if mistakes:
        raise DraftInvalid(mistakes)
    try:
        draft: Draft = _decode(fields, Draft)
    except ValueError as error:
        raise DraftInvalid([_locate(error, fields)]) from None
    if found := find_contradictions(draft.terms):
        raise DraftInvalid(list(map(_as_mistake, found)))
    if unknown := set((draft.plan_changes or {}).values()) - draft.terms.plans.keys():
        raise DraftInvalid([Mistake(("plan_changes",), f"the terms have no plan {min(unknown)!r}; add it")])
    return draft.as_event()


def _as_mistake(finding: Finding) -> Mistake:
    return Mistake(finding.draft_path, finding.message, finding)


def _decode(fields: Any, kind: Any) -> Any:
    return msgspec.json.decode(msgspec.json.encode(fields), type=kind)


def _locate(error: ValueError, fields: Mapping[str, Any]) -> Mistake:
    reason, _, place = str(error).partition(" - at ")
    path = _read_path(place)
    if "plans[...]" in place:  # msgspec does not say which plan
        for name, plan in fields["terms"]["plans"].items():
            try:
                _decode(plan, Plan)
            except ValueError as own:
                reason, _, place = str(own).partition(" - at ")
                path = ("terms", "plans", name, *_read_path(place))
                break
    if finding := find_model_check(reason, path):
        return _as_mistake(finding)
    if choice := re.fullmatch("Invalid (?:enum )?value '(.*)'", reason):
        reason = explain_value(path, choice[1]) or reason
    return Mistake(path, reason)


def _read_path(place: str) -> KeyPath:
    return tuple(int(one) if one.isdigit() else one for one in re.findall(r"[\w-]+", place.partition("$")[2]))


@cache
def _type_of_draft() -> inspect.Type:
    return inspect.type_info(Draft)


def _find_unknown_keys(written: Any, kind: inspect.Type, at: KeyPath) -> Iterator[Mistake]:
    """Yields a mistake with advice for every unknown key. Decoding would name only the first."""
    if isinstance(kind, inspect.UnionType):
        for one in kind.types:
            yield from _find_unknown_keys(written, one, at)
    elif isinstance(kind, inspect.VarTupleType) and isinstance(written, list | tuple):
        for index, value in enumerate(written):
            yield from _find_unknown_keys(value, kind.item_type, (*at, index))
    elif isinstance(kind, inspect.DictType) and isinstance(written, Mapping):
        for key, value in written.items():
            yield from _find_unknown_keys(value, kind.value_type, (*at, key))
    elif isinstance(kind, inspect.StructType) and isinstance(written, Mapping):
        if kind.tag_field and written.get(kind.tag_field) != kind.tag:
            return
        fields = {field.encode_name: field.type for field in kind.fields}
        for key, value in written.items():
            if key in fields:
                yield from _find_unknown_keys(value, fields[key], (*at, key))
            elif key != kind.tag_field:
                known = [*fields, *filter(None, [kind.tag_field])]
                yield Mistake((*at, key), explain_key(key, known), is_unknown_key=True)
