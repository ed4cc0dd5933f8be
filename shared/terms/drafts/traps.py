"""Finds "traps": terms that are valid, but may surprise their author. Publishing only warns about them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import date, datetime
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise

from msgspec import UNSET, to_builtins
from msgspec.structs import asdict, replace

from garant.client.billing.subscriptions import SubscriptionResponse
from garant.terms import (
    BUILT_IN,
    BUILT_IN_UPTIME,
    Blocks,
    CreditTerms,
    OutageTerms,
    PerDay,
    SupportTerms,
    Terms,
    Tier,
    Tiers,
    UptimeTerms,
    minutes_of_allowance,
)
from garant.time import HOUR, MINUTE
from shared import calendar
from shared.terms.drafts import example_credits as example
from shared.terms.drafts.contradictions import allowance_rows, day_lengths, find_same_thresholds, is_shorter
from shared.terms.drafts.findings import Finding, find_in_all_plans, group_by_credits
from shared.terms.drafts.first_use import find_first_uses
from shared.terms.drafts.own_words import find_missing_languages
from shared.terms.drafts.quota_currency import find_quota_mismatch
from shared.terms.fields.kinds import claim_length
from shared.terms.rules import LONGER_PERIODS
from shared.user_input.holiday_lines import date_and_hours
from shared.user_input.unknown_keys import KeyPath

_TIERS = ("uptime", "credit", "tiers")
_LONGEST_HOURS = {"week": 7 * 24 + 1, "month": 31 * 24 + 1, "quarter": 92 * 24 + 1, "year": 366 * 24}
_OPTIONAL_PROMISES = (
    ("uptime", "termination"),
    ("support", "late_credit"),
    ("support", "resolution"),
    ("support", "out_of_hours"),
)
_FIXED_OFFSET = re.compile(r"EST|MST|Etc/GMT[+-][1-9]\d?")


def find_traps(
    terms: Terms, earlier: Sequence[Terms] | None = None, languages: Sequence[str] = ()
) -> list[Finding]:
    """Returns the warnings about `terms`, except those about their date. The terms must have no
    contradictions. With `earlier`, also warns of newly used features. `languages` are the vendor's, if
    known."""
    return [
        *find_in_all_plans(terms, _check_sections),
        *_check_unused(terms),
        *_check_plans(terms),
        *find_missing_languages(terms, languages),
        *_check_plan_hours(terms, earlier or ()),
        *(() if earlier is None else find_first_uses(terms, earlier)),
    ]


def find_currency_traps(
    terms: Terms, day: date, subscriptions: Iterable[SubscriptionResponse]
) -> list[Finding]:
    """Warns of each support quota whose price per hour is missing or implausible in a subscription's
    currency, once per currency. `subscriptions` come from billing. Their price and plan on `day` are used."""
    found: dict[tuple[str | None, str], Finding] = {}
    for one in subscriptions:
        if one.ends_on and one.ends_on <= day:
            continue
        then = next((change for change in one.coming[::-1] if change.effective_on <= day), None) or one
        plan = then.plan
        if plan not in terms.plans or terms.plans[plan].quota is UNSET:
            plan = None
        quota = terms.for_plan(plan).quota
        if mismatch := find_quota_mismatch(quota, then.price, one.currency, one.term):
            code, key, values = "quota_in_other_currency", "chf_per_hour", asdict(mismatch)
        elif quota and quota.price_of_hour(one.currency) is None:
            code, key, values = "currency_without_quota", "per_hour", {"currency": one.currency}
        else:
            continue
        path = (*(("plans", plan) if plan else ()), "quota", key)
        values |= {"subscription": one.subscription, "count": 0}
        found.setdefault((plan, one.currency), Finding(code, path, values, plan)).values["count"] += 1
    return list(found.values())


def find_date_traps(
    terms: Terms, effective_on: date, since: date | None, built_in_applied: bool = True
) -> list[Finding]:
    """Returns the warnings about the date on which terms take effect. For the vendor's first terms, pass as
    `since` the start of the oldest subscription, or today if none has started. For later terms, pass None."""
    found, path = [], ("effective_on",)
    leaves_gap = since is not None and effective_on > since
    if leaves_gap and not built_in_applied:
        found.append(Finding("nothing_promised_before", path, {"effective_on": effective_on, "since": since}))
    elif leaves_gap and _promises(terms) != _promises(BUILT_IN):
        values = {"effective_on": effective_on, "target_percent": BUILT_IN_UPTIME.target_percent}
        found.append(Finding("built_in_terms_apply_before", path, values))
    for length in LONGER_PERIODS:
        period = calendar.period_containing(effective_on, length)
        is_used = any(one.uptime and one.uptime.period == length for one in terms.of_all_plans())
        if is_used and effective_on != period.first and (since is None or effective_on > since):
            found.append(Finding(f"begins_inside_{length}", path, {f"first_{length}_on": period.end}))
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
        yield from _check_shares(uptime, terms.credits)
        if terms.outage is not None:
            yield from _check_outage(uptime, terms.outage, terms.credits)
        if isinstance(uptime.credit, Tiers) and uptime.credit.tiers:
            yield from find_same_thresholds(terms)
            yield from _check_tiers(uptime, uptime.credit.tiers)
            yield from _check_caps(uptime, uptime.credit.tiers, terms.credits)
    if _has_credits(terms):
        yield from _check_credits(terms.uptime, terms.credits)
    if terms.support is not None:
        yield from _check_support(terms.support)
        late = terms.support.late_credit
        yield from _check_zero(late, ("support", "late_credit"))
        if late and late.every_minutes and all(cap.per == "outage" for cap in terms.credits.caps):
            yield Finding("late_credit_without_cap", ("support", "late_credit"))


def _check_zero(rule: object, path: KeyPath, code: str = "credit_of_nothing") -> Iterator[Finding]:
    for name in ("times", "hours_of_fee", "percent_of_fee"):
        if getattr(rule, name, None) == 0:
            yield Finding(code, (*path, name))


def _check_zone(zone: str | None, path: KeyPath) -> Iterator[Finding]:
    if zone is not None and _FIXED_OFFSET.fullmatch(zone):
        offset = datetime(2000, 1, 1, tzinfo=calendar.zone(zone)).strftime("%z")[:3]
        yield Finding("zone_without_summer_time", path, {"zone": zone, "offset": f"{int(offset):+}"})


def _check_uptime(uptime: UptimeTerms) -> Iterator[Finding]:
    if not uptime.target_percent:
        yield Finding("target_never_missed", ("uptime", "target_percent"))
    yield from _check_zero(uptime.credit, ("uptime", "credit"))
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


def _check_shares(uptime: UptimeTerms, credits: CreditTerms) -> Iterator[Finding]:
    if isinstance(uptime.credit, Blocks) and all(cap.per == "outage" for cap in credits.caps):
        yield Finding("blocks_without_cap", ("uptime", "credit"))
    if uptime.share_of == "period":
        return
    if uptime.period == "month" or not uptime.has_percentage:
        yield Finding("share_of_unused", ("uptime", "share_of"))
        return
    for index, cap in enumerate(credits.caps):
        if cap.per == "period" and cap.percent_of_fee:
            values = {
                "period": uptime.period,
                "price": example.PRICE,
                "after": example.cap_amount(uptime, cap),
            }
            yield Finding("cap_of_whole_period", ("credits", "caps", index), values)


def _check_outage(uptime: UptimeTerms, outage: OutageTerms, credits: CreditTerms) -> Iterator[Finding]:
    yield from _check_zero(outage.credit, ("outage", "credit"))
    rule, longer = uptime.credit, example.shortest_long_outage(uptime, outage)
    if isinstance(rule, PerDay) and rule.longer_than_minutes * MINUTE >= outage.longer_than_ms:
        lengths = {
            "longer_than_minutes": rule.longer_than_minutes,
            "longer_than_hours": _rounded(Fraction(outage.longer_than_ms, HOUR)),
        }
        yield Finding("per_day_never_pays", ("uptime", "credit", "longer_than_minutes"), lengths)
    if longer <= 30 * 24 * 60:
        before, after = (
            example.outage_credit(uptime, outage, minutes, credits) for minutes in (longer - 1, longer)
        )
        if after < before:
            hours, minutes = divmod(longer - 1, 60)
            values = {"price": example.PRICE, "before": before, "after": after}
            yield Finding(
                "longer_outage_pays_less", ("outage",), values | {"hours": hours, "minutes": minutes}
            )


def _check_tiers(uptime: UptimeTerms, tiers: tuple[Tier, ...]) -> Iterator[Finding]:
    target = uptime.target_percent
    # If two tiers have the same threshold, the first one counts.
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


def _check_caps(uptime: UptimeTerms, tiers: tuple[Tier, ...], credits: CreditTerms) -> Iterator[Finding]:
    most, below = max((example.tier_credit(uptime, tier), tier.below_percent) for tier in tiers)
    for index, cap in enumerate(credits.caps):
        if cap.per != "outage" and 0 < (allowed := example.cap_amount(uptime, cap)) < most:
            values = {"price": example.PRICE, "below_percent": below, "before": most, "after": allowed}
            yield Finding("cap_below_tier", ("credits", "caps", index), values)


def _check_credits(uptime: UptimeTerms | None, credits: CreditTerms) -> Iterator[Finding]:
    length = claim_length(credits.claim) if credits.claim else None
    days = length[1] * (28 if length[0] == "months" else 1) if length else None
    if uptime and days is not None and days * 24 <= uptime.close_after_hours:
        values = {"within_days": days, "close_after_hours": uptime.close_after_hours}
        yield Finding("claim_ends_before_close", ("credits", "claim"), values)
    if credits.at_end == "forfeited":
        yield Finding("forfeited_with_yearly_terms", ("credits", "at_end"))
    if credits.minimum:
        yield Finding("small_credits_lost", ("credits", "minimum"), {"minimum": credits.minimum})
    for index, cap in enumerate(credits.caps):
        yield from _check_zero(cap, ("credits", "caps", index), "cap_of_nothing")


def _check_support(support: SupportTerms) -> Iterator[Finding]:
    yield from _check_zone(support.zone, ("support", "zone"))
    rows = allowance_rows(to_builtins(support))
    for at, row in rows.items():
        path = ("support", *at)
        at_once = [name for name, one in row.items() if one and not minutes_of_allowance(one, support)]
        yield from (Finding("allowance_of_nothing", (*path, one)) for one in at_once)
        for worse, milder in pairwise(row):
            has_usual_time = at[0] == "out_of_hours" and row[worse] is None
            if row[milder] is None or milder in at_once or has_usual_time:
                continue
            values = {"severity": worse, "milder": milder}
            # A longer time that runs around the clock can end sooner than a shorter one in business hours.
            is_comparable = worse not in support.always_open or milder in support.always_open
            if row[worse] is None:
                yield Finding("worse_ticket_without_deadline", (*path, worse), values)
            elif is_comparable and is_shorter(row[milder], row[worse], support):
                values |= {"allowance": row[worse], "milder_allowance": row[milder]}
                yield Finding("worse_ticket_waits_longer", (*path, worse), values)
    lengths, length = day_lengths(support.week), support.business_day_minutes
    is_used = any(re.fullmatch(r"\d+bd", one or "") for row in rows.values() for one in row.values())
    if is_used and lengths and not min(lengths) <= length <= max(lengths):
        closest = min(lengths, key=lambda one: abs(one - length))
        figures = {"business_day_minutes": length, "day_minutes": closest}
        yield Finding("business_day_differs", ("support", "business_day_minutes"), figures)


def _check_unused(terms: Terms) -> Iterator[Finding]:
    """Warns of a `credits` section with settings that have no effect in any of the plans that use it."""
    for path, owner, some in group_by_credits(terms):
        credits = some[0].credits
        if credits != CreditTerms() and not any(map(_has_credits, some)):
            yield Finding("credits_unused", path, {}, owner)
        elif credits.fee == "twelfth" and not any(map(_has_percentage, some)):
            yield Finding("twelfth_unused", (*path, "fee"), {}, owner)


def _has_percentage(terms: Terms) -> bool:
    late = terms.support and terms.support.late_credit
    shares = (*(terms.uptime.shares if terms.uptime else ()), late, *terms.credits.caps)
    return any(one and one.percent_of_fee is not None for one in shares)


def _has_credits(terms: Terms) -> bool:
    late = terms.support and terms.support.late_credit
    return bool(terms.outage or late or (terms.uptime and terms.uptime.credit != Tiers(())))


def _check_plans(terms: Terms) -> Iterator[Finding]:
    base = replace(terms, plans={})
    for name in terms.plans:
        own = terms.for_plan(name)
        if own == base:
            yield Finding("plan_same_as_base", ("plans", name), {}, name)
        if own.uptime is not None and own.uptime.bridge_hours != terms.bridge_hours:
            path = ("plans", name, "uptime", "bridge_hours")
            yield Finding("plan_bridge_ignored", path, {"bridge_hours": terms.bridge_hours}, name)
        for section, key in _OPTIONAL_PROMISES:
            in_base, in_plan = getattr(base, section), getattr(own, section)
            if in_base and in_plan and getattr(in_base, key) and not getattr(in_plan, key):
                yield Finding("plan_lacks_promise", ("plans", name, section, key), {"key": key}, name)
        if base.uptime and own.uptime and (base.uptime.targets, own.uptime.targets) == ("worst", "together"):
            yield Finding("plan_adds_up_targets", ("plans", name, "uptime", "targets"), {}, name)
        is_monthly_in_base = base.uptime is not None and base.uptime.share_of == "month"
        if is_monthly_in_base and own.uptime and own.uptime.fee_period != "month":
            yield Finding(
                "plan_lacks_promise", ("plans", name, "uptime", "share_of"), {"key": "share_of"}, name
            )
        if base.uptime and own.uptime and base.uptime.maintenance.windows:
            maintenance = own.uptime.maintenance
            if maintenance.excluded and not maintenance.windows:
                yield Finding(
                    "plan_lacks_windows", ("plans", name, "uptime", "maintenance", "windows"), {}, name
                )


def _check_plan_hours(terms: Terms, earlier: Sequence[Terms]) -> Iterator[Finding]:
    """Warns of plans that seem to have missed a change to the base terms' support hours or holidays."""
    if (base := terms.support) is None:
        return
    old_weeks = {one.support.week for one in (BUILT_IN, *earlier) if one.support} - {base.week}
    for name, plan in terms.plans.items():
        own, path = plan.support, ("plans", name, "support")
        if not own or own.zone not in (None, base.zone) or sum(day_lengths(own.week)) == 7 * 24 * 60:
            continue  # another office, or one that never closes
        if not own.uses_hours:
            continue
        if own.week in old_weeks:
            yield Finding("plan_keeps_old_hours", (*path, "week"), {}, name)
        elif own.week == base.week and base.zone not in (own.zone, terms.zone):
            yield Finding("plan_lacks_zone", path, {"zone": base.zone}, name)
        listed, in_base = ({date_and_hours(day)[0] for day in one.holidays} for one in (own, base))
        if missing := in_base - listed:
            values = {"count": len(missing), "day": min(missing)}
            yield Finding("plan_lacks_holidays", (*path, "holidays"), values, name)


def _rounded(minutes: Fraction) -> Decimal:
    return Decimal(round(minutes * 100)).scaleb(-2)
