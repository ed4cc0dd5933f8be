"""Terms that contradict themselves. Files, commands, the API and the console refuse them alike."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any

from shared.events import TermsPublishedV2, terms_event
from shared.terms import BUILT_IN, SupportTerms, Terms, Tiers, weekly_minutes
from shared.terms_drafts.findings import Finding, find_in_all_plans
from shared.terms_drafts.zones import list_zones, suggest_zone
from shared.terms_versions import TermsRejected, TermsVersions, publish_terms
from shared.user_input.unknown_keys import KeyPath
from shared.user_input.words import clean_text, fold_text


def find_contradictions(terms: Terms) -> list[Finding]:
    """Why `terms` must not be published. See also `find_field_contradictions`."""
    found = [
        *_check_zone(terms.zone, ("zone",)),
        *find_in_all_plans(terms, _check_sections),
        *_check_plan_names(terms),
    ]
    # What TermsPublished can hold has always been publishable, so that is only warned of.
    if isinstance(terms_event("any", date.min, False, terms), TermsPublishedV2):
        found += find_in_all_plans(terms, find_same_thresholds)
    return found


def find_field_contradictions(fields: Mapping[str, Any]) -> list[Finding]:
    """The contradictions for which `Terms` cannot even be made of `fields`, which are as in JSON. Fields that
    are missing or of a wrong type are passed over."""
    found = list(_check_fields(fields, (), None))
    if fields.get("outage") is not None and fields.get("uptime", True) is None:
        found.append(Finding("outage_without_uptime", ("outage",)))
    for name, plan in _mapping(fields, "plans").items():
        own = _mapping(plan)
        found += _check_fields(own, ("plans", name), name)
        merged = {**fields, **own}
        if merged.get("outage") is not None and merged.get("uptime", True) is None:
            if "outage" in own:
                found.append(Finding("outage_without_uptime", ("plans", name, "outage"), {}, name))
            elif "uptime" in own:
                found.append(Finding("plan_outage_without_uptime", ("plans", name, "uptime"), {}, name))
    return found


def _check_fields(sections: Mapping[str, Any], at: KeyPath, plan: str | None) -> Iterator[Finding]:
    tiers = _mapping(sections, "uptime", "credit").get("tiers")
    for index, tier in enumerate(tiers if isinstance(tiers, list | tuple) else ()):
        amounts = sum(_mapping(tier).get(name) is not None for name in ("percent_of_fee", "hours_of_fee"))
        if amounts != 1 and isinstance(tier, Mapping):
            code = "tier_with_both_amounts" if amounts else "tier_without_amount"
            yield Finding(code, (*at, "uptime", "credit", "tiers", index), {}, plan)
    always_open = _mapping(sections, "support").get("always_open")
    for deployment, row in _mapping(sections, "support", "first_response").items():
        for severity, allowance in _mapping(row).items():
            if (
                isinstance(always_open, list | tuple)
                and severity in always_open
                and str(allowance)[-2:] == "bd"
            ):
                path = (*at, "support", "first_response", deployment, severity)
                values = {"severity": severity, "allowance": allowance}
                yield Finding("always_open_in_business_days", path, values, plan)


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


def _check_sections(terms: Terms) -> Iterator[Finding]:
    if terms.uptime is not None and not terms.uptime.maintenance.excluded:
        for name in ("counts_as_up", "limit"):
            if getattr(terms.uptime.maintenance, name):
                yield Finding("maintenance_not_excluded", ("uptime", "maintenance", name))
    if (support := terms.support) is None:
        return
    if support.zone is not None and support.zone not in list_zones():
        yield from _check_zone(support.zone, ("support", "zone"))
    elif _is_rejected(support):
        yield Finding("support_hardly_open", ("support", "week"), {"weekly_minutes": weekly_minutes(support)})


def _is_rejected(support: SupportTerms) -> bool:
    event = TermsPublishedV2("any", date.min, False, Terms(BUILT_IN.zone, None, None, support, None))
    try:
        publish_terms(TermsVersions(), event, 0)
    except TermsRejected:
        return True
    return False


def _check_zone(zone: str, path: KeyPath) -> Iterator[Finding]:
    if zone in list_zones():
        return
    if suggestion := suggest_zone(zone):
        yield Finding("misspelled_zone", path, {"zone": zone, "suggestion": suggestion})
    else:
        yield Finding("unknown_zone", path, {"zone": zone})


def _check_plan_names(terms: Terms) -> Iterator[Finding]:
    """People type these names, and the readers of forms and tables tidy what is typed."""
    seen: dict[str, str] = {}
    for name in terms.plans:
        if name != clean_text(name) or not name.isprintable():
            yield Finding("plan_name_not_plain", ("plans", name), {}, name)
        elif (other := seen.setdefault(fold_text(name), name)) != name:
            yield Finding("plan_names_alike", ("plans", name), {"other": other}, name)
