"""Terms that are valid, but may not do what their author expects. Publishing warns of them, and goes on."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from datetime import date, datetime
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise

from msgspec import UNSET
from msgspec.structs import asdict, replace

from shared import calendar
from shared.contracts.billing.subscriptions import SubscriptionResponse
from shared.contracts.reading import takes_json
from shared.terms.drafts import example_credits as example
from shared.terms.drafts.contradictions import find_same_thresholds
from shared.terms.drafts.findings import Finding, find_in_all_plans
from shared.terms.drafts.quota_currency import find_quota_mismatch
from shared.terms.model import (
    BUILT_IN,
    BUILT_IN_UPTIME,
    WEEKDAYS,
    Allowances,
    CreditTerms,
    Exact,
    OutageTerms,
    PerDay,
    SupportTerms,
    Terms,
    Tier,
    Tiers,
    UptimeTerms,
    Week,
    minutes_of_allowance,
    weekly_minutes,
)
from shared.user_input.unknown_keys import KeyPath

_TIERS = ("uptime", "credit", "tiers")
_LONGEST_HOURS = {"month": 31 * 24 + 1, "quarter": 92 * 24 + 1, "year": 366 * 24}
_FIXED_OFFSET = re.compile(r"EST|MST|Etc/GMT[+-][1-9]\d?")


def find_traps(terms: Terms) -> list[Finding]:
    """The warnings about terms that have no contradictions, whenever they begin."""
    return [*find_in_all_plans(terms, _check_sections), *_check_unused(terms), *_check_plans(terms)]


@takes_json
def find_currency_traps(
    terms: Terms, day: date, subscriptions: Iterable[SubscriptionResponse]
) -> list[Finding]:
    """One warning for each quota and each currency that it does not suit. `subscriptions` are as billing
    lists them, and count with the price and plan that they have on `day`."""
    found: dict[tuple[str | None, str], Finding] = {}
    for one in subscriptions:
        if one.ends_on and one.ends_on <= day:
            continue
        then = next((change for change in one.coming[::-1] if change.effective_on <= day), None) or one
        plan = then.plan
        if plan not in terms.plans or terms.plans[plan].quota is UNSET:
            plan = None
        if mismatch := find_quota_mismatch(terms.for_plan(plan).quota, then.price, one.currency, one.term):
            path = (*(("plans", plan) if plan else ()), "quota", "chf_per_hour")
            values = {**asdict(mismatch), "subscription": one.subscription, "count": 0}
            first = found.setdefault(
                (plan, mismatch.currency), Finding("quota_in_other_currency", path, values, plan)
            )
            first.values["count"] += 1
    return list(found.values())


def find_date_traps(
    terms: Terms, effective_on: date, since: date | None, built_in_applied: bool = True
) -> list[Finding]:
    """The warnings about the first day of terms. For the first terms, `since` is the first day that will be
    judged by any terms: that of the oldest subscription, or else today. For later ones it is None."""
    found, path = [], ("effective_on",)
    leaves_gap = since is not None and effective_on > since
    if leaves_gap and not built_in_applied:
        found.append(Finding("nothing_promised_before", path, {"effective_on": effective_on, "since": since}))
    elif leaves_gap and _promises(terms) != _promises(BUILT_IN):
        values = {"effective_on": effective_on, "target_percent": BUILT_IN_UPTIME.target_percent}
        found.append(Finding("built_in_terms_apply_before", path, values))
    quarter = calendar.quarter_of(effective_on)
    is_quarterly = any(one.uptime and one.uptime.period == "quarter" for one in terms.of_all_plans())
    if is_quarterly and effective_on != quarter and (since is None or effective_on > since):
        values = {"first_quarter_on": calendar.add_months(quarter, 3)}
        found.append(Finding("begins_inside_quarter", path, values))
    return found


def _promises(terms: Terms) -> set[object]:
    return {
        (one.uptime, one.outage, one.credits, one.quota, one.support and one.support.first_response)
        for one in terms.of_all_plans()
    }


def _check_sections(terms: Terms) -> Iterator[Finding]:
    yield from _check_zone(terms.zone, ("zone",))
    if (uptime := terms.uptime) is not None:
        yield from _check_uptime(uptime)
        if terms.outage is not None:
            yield from _check_outage(uptime, terms.outage)
        if isinstance(uptime.credit, Tiers) and uptime.credit.tiers:
            yield from find_same_thresholds(terms)
            yield from _check_tiers(uptime, uptime.credit.tiers)
        if _has_credits(terms):
            yield from _check_credits(uptime, terms.credits)
    if terms.support is not None:
        yield from _check_support(terms.support)


def _check_zone(zone: str | None, path: KeyPath) -> Iterator[Finding]:
    if zone is not None and _FIXED_OFFSET.fullmatch(zone):
        offset = datetime(2000, 1, 1, tzinfo=calendar.zone(zone)).strftime("%z")[:3]
        yield Finding("zone_without_summer_time", path, {"zone": zone, "offset": f"{int(offset):+}"})


def _check_uptime(uptime: UptimeTerms) -> Iterator[Finding]:
    if not uptime.target_percent:
        yield Finding("target_never_missed", ("uptime", "target_percent"))
    for name in ("times", "hours_of_fee"):
        if getattr(uptime.credit, name, None) == 0:
            yield Finding("credit_of_nothing", ("uptime", "credit", name))
    name = "step_minutes" if uptime.step_minutes > uptime.min_outage_minutes else "min_outage_minutes"
    allowed = example.down_minutes(uptime, uptime.target_percent)
    if getattr(uptime, name) > allowed:
        values = {
            "minutes": getattr(uptime, name),
            "target_percent": uptime.target_percent,
            "allowed_minutes": _rounded(allowed),
            "days": example.period_days(uptime),
        }
        yield Finding("short_outages_hide_target", ("uptime", name), values)
    if (limit := uptime.maintenance.limit) is not None:
        path = ("uptime", "maintenance", "limit")
        if not limit.hours:
            yield Finding("limit_of_nothing", path)
        elif limit.hours >= _LONGEST_HOURS[limit.per]:
            yield Finding("limit_never_reached", path, {"hours": limit.hours, "per": limit.per})


def _check_outage(uptime: UptimeTerms, outage: OutageTerms) -> Iterator[Finding]:
    if isinstance(outage.credit, Exact) and not outage.credit.times:
        yield Finding("credit_of_nothing", ("outage", "credit", "times"))
    rule, longer = uptime.credit, example.shortest_long_outage(uptime, outage)
    if isinstance(rule, PerDay) and rule.longer_than_minutes >= outage.longer_than_hours * 60:
        lengths = {
            "longer_than_minutes": rule.longer_than_minutes,
            "longer_than_hours": outage.longer_than_hours,
        }
        yield Finding("per_day_never_pays", ("uptime", "credit", "longer_than_minutes"), lengths)
    if longer <= 30 * 24 * 60:
        before, after = (example.outage_credit(uptime, outage, minutes) for minutes in (longer - 1, longer))
        if after < before:
            hours, minutes = divmod(longer - 1, 60)
            values = {"price": example.PRICE, "before": before, "after": after}
            yield Finding(
                "longer_outage_pays_less", ("outage",), values | {"hours": hours, "minutes": minutes}
            )


def _check_tiers(uptime: UptimeTerms, tiers: tuple[Tier, ...]) -> Iterator[Finding]:
    target = uptime.target_percent
    # Of two with one threshold the first counts.
    indexes = {tier.below_percent: index for index, tier in reversed(list(enumerate(tiers)))}
    thresholds = sorted(indexes, reverse=True)
    at_target = min((below for below in thresholds if below >= target), default=None)
    for below in thresholds:
        path, values = (*_TIERS, indexes[below]), {"below_percent": below, "target_percent": target}
        if at_target is not None and below > at_target:
            yield Finding("tier_never_pays", path, values | {"instead_percent": at_target})
        elif below > target:
            yield Finding("tier_above_target", path, values)
    if at_target is None:
        gap = {
            "below_percent": thresholds[0],
            "target_percent": target,
            "from_minutes": _rounded(example.down_minutes(uptime, target)),
            "to_minutes": _rounded(example.down_minutes(uptime, thresholds[0])),
            "days": example.period_days(uptime),
        }
        yield Finding("gap_below_target", (*_TIERS, indexes[thresholds[0]]), gap)
    for higher, lower in pairwise(thresholds):
        before, after = (example.tier_credit(uptime, tiers[indexes[one]]) for one in (higher, lower))
        if after < before and lower < target:
            amounts = {"price": example.PRICE, "before": before, "after": after}
            values = {"below_percent": lower, "higher_percent": higher}
            yield Finding("lower_tier_pays_less", (*_TIERS, indexes[lower]), values | amounts)


def _check_credits(uptime: UptimeTerms, credits: CreditTerms) -> Iterator[Finding]:
    days = credits.claim.within_days if credits.claim else None
    if days is not None and days * 24 <= uptime.close_after_hours:
        values = {"within_days": days, "close_after_hours": uptime.close_after_hours}
        yield Finding("claim_ends_before_close", ("credits", "claim"), values)
    if credits.at_end == "forfeited":
        yield Finding("forfeited_with_yearly_terms", ("credits", "at_end"))


def _check_support(support: SupportTerms) -> Iterator[Finding]:
    yield from _check_zone(support.zone, ("support", "zone"))
    rows = {"cloud": support.first_response.cloud, "on-premises": support.first_response.on_premises}
    severities = Allowances.__struct_fields__
    for deployment, row in rows.items():
        path = ("support", "first_response", deployment)
        minutes = {one: minutes_of_allowance(getattr(row, one), support) for one in severities}
        yield from (Finding("allowance_of_nothing", (*path, one)) for one in severities if not minutes[one])
        for worse, milder in pairwise(severities):
            # More minutes around the clock can pass sooner than fewer of open time.
            is_comparable = worse not in support.always_open or milder in support.always_open
            if is_comparable and minutes[worse] > minutes[milder] > 0:
                values = {"severity": worse, "allowance": getattr(row, worse)}
                values |= {"milder": milder, "milder_allowance": getattr(row, milder)}
                yield Finding("worse_ticket_waits_longer", (*path, worse), values)
    days = [replace(support, week=Week(mon=getattr(support.week, name))) for name in WEEKDAYS]
    lengths, length = [*filter(None, map(weekly_minutes, days))], support.business_day_minutes
    is_used = any(getattr(row, one).endswith("bd") for row in rows.values() for one in severities)
    if is_used and lengths and not min(lengths) <= length <= max(lengths):
        closest = min(lengths, key=lambda one: abs(one - length))
        figures = {"business_day_minutes": length, "day_minutes": closest}
        yield Finding("business_day_differs", ("support", "business_day_minutes"), figures)


def _check_unused(terms: Terms) -> Iterator[Finding]:
    """A section `credits` of the base is in use if any plan that has it from there uses it."""
    users: dict[str | None, list[Terms]] = {None: [terms]}
    for name, plan in terms.plans.items():
        users.setdefault(None if plan.credits is UNSET else name, []).append(terms.for_plan(name))
    for owner, some in users.items():
        path, credits = ("credits",) if owner is None else ("plans", owner, "credits"), some[0].credits
        tiers = [tier for one in some if one.uptime for tier in getattr(one.uptime.credit, "tiers", ())]
        if credits != CreditTerms() and not any(map(_has_credits, some)):
            yield Finding("credits_unused", path, {}, owner)
        elif credits.fee == "twelfth" and all(tier.percent_of_fee is None for tier in tiers):
            yield Finding("twelfth_unused", (*path, "fee"), {}, owner)


def _has_credits(terms: Terms) -> bool:
    return terms.outage is not None or (terms.uptime is not None and terms.uptime.credit != Tiers(()))


def _check_plans(terms: Terms) -> Iterator[Finding]:
    base = replace(terms, plans={})
    for name in terms.plans:
        own = terms.for_plan(name)
        if own == base:
            yield Finding("plan_same_as_base", ("plans", name), {}, name)
        if own.uptime is not None and own.uptime.bridge_hours != terms.bridge_hours:
            path = ("plans", name, "uptime", "bridge_hours")
            yield Finding("plan_bridge_ignored", path, {"bridge_hours": terms.bridge_hours}, name)


def _rounded(minutes: Fraction) -> Decimal:
    return Decimal(round(minutes * 100)).scaleb(-2)
