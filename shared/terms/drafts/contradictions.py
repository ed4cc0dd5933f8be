"""Finds contradictions in terms. Files, commands, the API and the console all refuse the same ones."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from typing import Any

import msgspec
from msgspec.structs import replace

from garant.events import TermsPublishedV2, TermsPublishedV3, terms_event
from garant.terms import (
    BUILT_IN,
    BUILT_IN_SUPPORT,
    NEXT_BUSINESS_DAY,
    WEEKDAYS,
    SupportTerms,
    Terms,
    Tiers,
    Week,
    minutes_of_allowance,
    weekly_minutes,
)
from garant.text import clean_text
from shared.calendar import list_zones
from shared.terms.drafts.findings import Finding, find_in_all_plans, group_by_credits
from shared.terms.drafts.zones import suggest_zone
from shared.terms.fields import kinds
from shared.terms.fields.lookup import fields_of
from shared.terms.versions import TermsRejected, TermsVersions, publish_terms
from shared.user_input.unknown_keys import KeyPath
from shared.user_input.words import fold_text


def find_contradictions(terms: Terms) -> list[Finding]:
    """Returns the contradictions in `terms`. Terms with any contradiction must not be published."""
    found = [
        *find_field_contradictions(msgspec.to_builtins(terms)),
        *find_in_all_plans(terms, _check_support),
        *find_in_all_plans(terms, _check_uptime),
        *_check_caps(terms),
    ]
    # Terms that fit TermsPublished have always been publishable, so equal thresholds are only a warning
    # there.
    if isinstance(terms_event("any", date.min, False, terms), TermsPublishedV2):
        found += find_in_all_plans(terms, find_same_thresholds)
    return found


def find_field_contradictions(fields: Mapping[str, Any]) -> list[Finding]:
    """Returns the contradictions in terms given as JSON `fields`, even if they cannot be decoded as `Terms`.
    Skips fields that are missing or have the wrong type."""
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
    for path, row in allowance_rows(support).items():
        for severity, allowance in row.items():
            cause = "out_of_hours" if path[0] == "out_of_hours" else "always_open"
            is_elapsed = cause == "out_of_hours" or severity in _list(support.get("always_open"))
            if is_elapsed and str(allowance).endswith("bd"):
                values = {"severity": severity, "allowance": allowance}
                yield Finding(f"{cause}_in_business_days", ("support", *path, severity), values)


def allowance_rows(support: Mapping[str, Any]) -> dict[tuple[str, str], Mapping[str, Any]]:
    """Maps (table, deployment), such as ("first_response", "cloud"), to the allowed time by severity.
    `support` is the terms' section of that name, in its JSON form."""
    return {
        (key, deployment): _mapping(row)
        for key, field in fields_of(SupportTerms).items()
        if field.kind is kinds.ALLOWANCE_TABLE
        for deployment, row in _mapping(support, key).items()
    }


def day_lengths(week: Week) -> list[int]:
    """Returns the number of open minutes on each weekday, leaving out closed days."""
    days = (replace(BUILT_IN_SUPPORT, week=Week(mon=getattr(week, name))) for name in WEEKDAYS)
    return [*filter(None, map(weekly_minutes, days))]


def is_shorter(allowance: str, other: str, support: SupportTerms) -> bool:
    """Whether `allowance` ends before `other` for every ticket. "nbd" lasts one to two business days."""

    def minutes(one: str) -> list[int]:
        if one == NEXT_BUSINESS_DAY and (days := day_lengths(support.week)):
            return [min(days), 2 * max(days)]
        return [minutes_of_allowance(one, support)]

    return max(minutes(allowance)) < min(minutes(other))


def _list(value: Any) -> Sequence[Any]:
    return value if isinstance(value, list | tuple) else ()


def _mapping(value: Any, *keys: str) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        return {}
    return _mapping(value.get(keys[0]), *keys[1:]) if keys else value


def find_same_thresholds(terms: Terms) -> Iterator[Finding]:
    """Yields a finding for each credit tier that repeats an earlier tier's threshold. Ignores plans."""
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
    yield from _check_deadlines(terms.support)


def _check_deadlines(support: SupportTerms) -> Iterator[Finding]:
    responses, resolutions = msgspec.to_builtins((support.first_response, support.resolution or {}))
    rows = [*responses.values(), *msgspec.to_builtins(support.out_of_hours or {}).values()]
    if support.late_credit and not any(one for row in rows for one in row.values()):
        yield Finding("late_credit_without_deadline", ("support", "late_credit"))
    for deployment, row in resolutions.items():
        for severity, allowance in row.items():
            response = responses[deployment][severity]
            if allowance and response and is_shorter(allowance, response, support):
                path = ("support", "resolution", deployment, severity)
                values = {"allowance": allowance, "response_allowance": response}
                yield Finding("resolution_before_response", path, values)


def _check_uptime(terms: Terms) -> Iterator[Finding]:
    if (uptime := terms.uptime) is None:
        return
    for index, rule in enumerate(uptime.termination):
        if (rule.below_percent or 0) > uptime.target_percent:
            path = ("uptime", "termination", index, "below_percent")
            yield Finding("termination_above_target", path, {"target_percent": uptime.target_percent})
    windows = uptime.maintenance.windows
    if windows and not uptime.maintenance.limit and sum(day_lengths(windows)) == 7 * 24 * 60:
        yield Finding("windows_all_week", ("uptime", "maintenance", "windows"))


def _check_caps(terms: Terms) -> Iterator[Finding]:
    for path, owner, some in group_by_credits(terms):
        for index, cap in enumerate(some[0].credits.caps):
            if cap.per == "outage" and not any(one.outage for one in some):
                yield Finding("outage_cap_without_outage", (*path, "caps", index), {}, owner)


def _check_zone(zone: object, path: KeyPath) -> Iterator[Finding]:
    if not isinstance(zone, str) or zone in list_zones():
        return
    if suggestion := suggest_zone(zone):
        yield Finding("misspelled_zone", path, {"zone": zone, "suggestion": suggestion})
    else:
        yield Finding("unknown_zone", path, {"zone": zone})


def _check_plan_names(names: Iterable[str]) -> Iterator[Finding]:
    """Finds plan names that people could not type or tell apart. Forms and imports normalise what is typed,
    so a name with stray spaces could never be entered."""
    seen: dict[str, str] = {}
    for name in names:
        if name != clean_text(name) or not name.isprintable():
            yield Finding("plan_name_not_plain", ("plans", name), {}, name)
        elif (other := seen.setdefault(fold_text(name), name)) != name:
            yield Finding("plan_names_alike", ("plans", name), {"other": other}, name)
