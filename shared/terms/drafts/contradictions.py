"""Terms that contradict themselves. Files, commands, the API and the console refuse them alike."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from typing import Any

import msgspec
from msgspec.structs import replace

from shared.calendar import list_zones
from shared.events import TermsPublishedV2, TermsPublishedV3, terms_event
from shared.terms.drafts.findings import Finding, find_in_all_plans
from shared.terms.drafts.zones import suggest_zone
from shared.terms.model import BUILT_IN, Terms, Tiers, weekly_minutes
from shared.terms.versions import TermsRejected, TermsVersions, publish_terms
from shared.user_input.unknown_keys import KeyPath
from shared.user_input.words import clean_text, fold_text


def find_contradictions(terms: Terms) -> list[Finding]:
    """Why `terms` must not be published."""
    found = [
        *find_field_contradictions(msgspec.to_builtins(terms)),
        *find_in_all_plans(terms, _check_support),
    ]
    # What TermsPublished can hold has always been publishable, so that is only warned of.
    if isinstance(terms_event("any", date.min, False, terms), TermsPublishedV2):
        found += find_in_all_plans(terms, find_same_thresholds)
    return found


def find_field_contradictions(fields: Mapping[str, Any]) -> list[Finding]:
    """The contradictions that show in `fields`, which are as in JSON, even where `Terms` cannot be made of
    them. Fields that are missing or of a wrong type are passed over."""
    found = [*_check_zone(fields.get("zone"), ("zone",)), *_check_sections(fields)]
    if fields.get("outage") is not None and fields.get("uptime", True) is None:
        found.append(Finding("outage_without_uptime", ("outage",)))
    for name, plan in _mapping(fields, "plans").items():
        own = _mapping(plan)
        in_plan, merged = list(_check_sections(own)), {**fields, **own}
        if merged.get("outage") is not None and merged.get("uptime", True) is None:
            if "outage" in own:
                in_plan.append(Finding("outage_without_uptime", ("outage",)))
            elif "uptime" in own:
                in_plan.append(Finding("plan_outage_without_uptime", ("uptime",)))
        found += (replace(one, path=("plans", name, *one.path), plan=name) for one in in_plan)
    return [*found, *_check_plan_names(_mapping(fields, "plans"))]


def _check_sections(sections: Mapping[str, Any]) -> Iterator[Finding]:
    maintenance = _mapping(sections, "uptime", "maintenance")
    for name in ("counts_as_up", "limit"):
        if maintenance.get("excluded") is False and maintenance.get(name):
            yield Finding("maintenance_not_excluded", ("uptime", "maintenance", name))
    for index, tier in enumerate(_list(_mapping(sections, "uptime", "credit").get("tiers"))):
        amounts = sum(_mapping(tier).get(name) is not None for name in ("percent_of_fee", "hours_of_fee"))
        if amounts != 1 and isinstance(tier, Mapping):
            code = "tier_with_both_amounts" if amounts else "tier_without_amount"
            yield Finding(code, ("uptime", "credit", "tiers", index))
    support = _mapping(sections, "support")
    yield from _check_zone(support.get("zone"), ("support", "zone"))
    for deployment, row in _mapping(support, "first_response").items():
        for severity, allowance in _mapping(row).items():
            if severity in _list(support.get("always_open")) and str(allowance).endswith("bd"):
                path = ("support", "first_response", deployment, severity)
                values = {"severity": severity, "allowance": allowance}
                yield Finding("always_open_in_business_days", path, values)


def _list(value: Any) -> Sequence[Any]:
    return value if isinstance(value, list | tuple) else ()


def _mapping(value: Any, *keys: str) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        return {}
    return _mapping(value.get(keys[0]), *keys[1:]) if keys else value


def find_same_thresholds(terms: Terms) -> Iterator[Finding]:
    """The tiers of the base that have the threshold of an earlier one."""
    if terms.uptime is not None and isinstance(terms.uptime.credit, Tiers):
        thresholds = [tier.below_percent for tier in terms.uptime.credit.tiers]
        for index, below in enumerate(thresholds):
            if below in thresholds[:index]:
                path = ("uptime", "credit", "tiers", index, "below_percent")
                yield Finding("tiers_with_same_threshold", path, {"below_percent": below})


def _check_support(terms: Terms) -> Iterator[Finding]:
    if terms.support is None:
        return
    only_support = Terms(BUILT_IN.zone, None, None, replace(terms.support, zone=None), None)
    try:
        publish_terms(TermsVersions(), TermsPublishedV3("any", date.min, False, only_support), 0)
    except TermsRejected:
        values = {"weekly_minutes": weekly_minutes(terms.support)}
        yield Finding("support_hardly_open", ("support", "week"), values)


def _check_zone(zone: object, path: KeyPath) -> Iterator[Finding]:
    if not isinstance(zone, str) or zone in list_zones():
        return
    if suggestion := suggest_zone(zone):
        yield Finding("misspelled_zone", path, {"zone": zone, "suggestion": suggestion})
    else:
        yield Finding("unknown_zone", path, {"zone": zone})


def _check_plan_names(names: Iterable[str]) -> Iterator[Finding]:
    """People type these names, and the readers of forms and tables tidy what is typed."""
    seen: dict[str, str] = {}
    for name in names:
        if name != clean_text(name) or not name.isprintable():
            yield Finding("plan_name_not_plain", ("plans", name), {}, name)
        elif (other := seen.setdefault(fold_text(name), name)) != name:
            yield Finding("plan_names_alike", ("plans", name), {"other": other}, name)
