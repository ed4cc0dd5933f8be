"""Judges a month's uptime under two optional rules of the terms. With `uptime.targets: worst`, each target is
judged alone. With `claim: {from: outage}`, the time limit for a claim starts when the last outage ends."""

from __future__ import annotations

from datetime import date

from msgspec.structs import replace

from services.sla.projections.engine.findings import Findings, findings_since
from services.sla.projections.measures.availability import SubscriptionView, month_bounds
from services.sla.projections.measures.periods import ends_period, has_window, last_month_served
from services.sla.projections.promises.claims import (
    end_of_removed_downtime,
    ends_of_counted_downtime,
    is_corrected,
)
from services.sla.projections.promises.uptime import month_shortfall
from services.sla.projections.promises.worst_target import Verdict, choose_worst, rank, target_views
from shared import calendar


def judge_month(view: SubscriptionView, month: date, now: int, since: int | None = None) -> Verdict:
    """Returns a closed month's figures at `now` (ms), and any uptime shortfall of the period that ends with
    the month. It works under any terms. Under `targets: worst`, the result is that of the worst target.

    A caller that judges several months saves time by passing the first month's start (ms) as `since`.
    """
    key = "verdicts", view.coverage, month, now, next(reversed(view.subscription.months), None)
    if (verdicts := view.cache.get(key)) is None:
        view.cache[key] = verdicts = _verdicts(view, month, since or month_bounds(view, month)[0], now)
    verdict, closed = choose_worst(view, month, verdicts), view.subscription.months.get(month)
    shortfall, earliest = verdict.shortfall, closed.claim_from if closed else None
    if shortfall and shortfall.claim_from and earliest and shortfall.claim_from < earliest:
        return verdict._replace(shortfall=replace(shortfall, claim_from=earliest))
    return verdict


def _verdicts(view: SubscriptionView, month: date, since: int, now: int) -> list[Verdict]:
    """One verdict per target under `targets: worst`, or else just one. `choose_worst` picks among them."""
    views = target_views(view, month) if has_window(view, month) else {}
    if views:
        verdicts = _judge_targets(view, views, month, since, now)
    else:
        verdicts = [Verdict(None, *findings_since(view, since, now)[2].of_month(view, month))]
    claim = view.terms_of(month).terms.credits.claim
    if claim is None or claim.runs_from != "outage" or not any(one.shortfall for one in verdicts):
        return verdicts
    judged = [
        (own, findings_since(own, since, now)[2], one.shortfall is not None)
        for own, one in zip(views.values() or [view], verdicts, strict=True)
    ]
    day = last_outage_date(judged, month, now)
    return [
        one._replace(shortfall=one.shortfall and replace(one.shortfall, claim_from=day)) for one in verdicts
    ]


def _judge_targets(
    view: SubscriptionView, views: dict[str, SubscriptionView], month: date, since: int, now: int
) -> list[Verdict]:
    uptime = view.terms_of(month).terms.uptime
    findings = {name: findings_since(own, since, now)[2] for name, own in views.items()}
    monthly = {
        name: findings[name].of_month(own, month)[0] for name, own in views.items() if has_window(own, month)
    }
    lowest = min(monthly, key=lambda name: rank(0, monthly[name], uptime))
    if not ends_period(view, month):
        return [Verdict(lowest, replace(monthly[lowest], quarter=None, year=None), None)]
    # An outage that began under other terms can have a credit of its own, and must not be paid twice.
    long_outages, verdicts = findings_since(view, since, now)[2].long_outages, []
    for name, own in views.items():
        its = findings[name]
        figures, _ = its.of_month(own, last_month_served(own, month))
        if figures.longer:
            figures = replace(monthly[lowest], quarter=figures.quarter, year=figures.year)
        if shortfall := month_shortfall(view, month, figures, its.spans, long_outages, its.outages):
            shortfall.calculation["target"] = name
        verdicts.append(Verdict(name, figures, shortfall))
    return verdicts


def last_outage_date(
    judged: list[tuple[SubscriptionView, Findings, bool]], month: date, now: int
) -> date | None:
    """Returns the local date on which the last outage of `month`'s period ended, or None if no outage counts.

    `judged` has (view, findings, whether the uptime promise was missed) for each target under `targets:
    worst`, and otherwise for the whole subscription.

    An entry's outages count if it missed the promise, or if a correction or exclusion removed some of its
    downtime. If the period has a correction, all outages count. Without this rule, a correction that makes a
    target with older outages miss the promise could shorten the deadline for a claim.
    """
    days, counts_all = [], any(is_corrected(view, month) for view, *_ in judged)
    for view, findings, has_shortfall in judged:
        removed = end_of_removed_downtime(view, month, now)
        if has_shortfall or removed or counts_all:
            ends = ends_of_counted_downtime(view, month, findings.spans, findings.outages, findings.ends)
            days += [calendar.local_date(end, view.zone) for end in (removed, *ends) if end]
    return max(days, default=None)
