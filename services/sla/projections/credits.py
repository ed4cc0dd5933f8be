"""Closed months and credits: computed from history, and corrected whenever history changes.

What a month's uptime is, and what each credit should be, follows from history and terms alone. Where that
differs from what was published before, a new revision is published with the difference; nothing is edited.
"""

from __future__ import annotations

from datetime import date
from typing import Any, Literal

from msgspec.structs import asdict

from services.sla.projections.availability import SubscriptionView, month_bounds
from services.sla.projections.credit_amounts import CreditAmount
from services.sla.projections.findings import Findings, findings_since
from services.sla.projections.outages import outage_credit, outage_period, terms_of_outage
from services.sla.projections.periods import month_name
from services.sla.projections.sorted_dict import by_key, insert_sorted, items_since
from services.sla.projections.subscriptions import (
    ClosedMonth,
    GrantedCredit,
    MonthFigures,
    SubscriptionHistory,
)
from services.sla.projections.timeline import NEVER
from services.sla.projections.uptime import next_close, shortfall_credit
from shared import calendar
from shared.events import POSITION_PENDING, Credit, CreditAdjusted, CreditGranted, MonthClosed
from shared.money import Amount

_NOT_YET_COMPUTED = MonthFigures(-1, 0, 0, 0, None, None, "")


def next_due(view: SubscriptionView) -> int | None:
    """The next instant (ms) at which a month closes or the service window ends."""
    window_is_open = view.subscription.evaluated_at < view.window_end < NEVER
    instants = [view.window_end] if window_is_open else []
    if (closing := next_close(view)) is not None:
        instants.append(closing[0])
    return min(instants, default=None)


def on_due(view: SubscriptionView, due: int) -> list[MonthClosed | Credit]:
    """Closes the month that is due at `due` (ms), if one is, and returns the events of that instant."""
    since = due
    closing = next_close(view)
    if closing is not None and closing[0] <= due:
        month = closing[1]
        insert_sorted(view.subscription.months, month, ClosedMonth(0, _NOT_YET_COMPUTED), by_key)
        since = min(since, month_bounds(view, month)[0])
    return update_credits(view, since, due)


def update_credits(view: SubscriptionView, since: int, now: int) -> list[MonthClosed | Credit]:
    """Updates the closed months and credits after history changed from `since` on (both in ms).

    Returns an event for each one that differs from what was published before.
    """
    subscription = view.subscription
    now = subscription.evaluated_at = max(subscription.evaluated_at, now)
    first_month, start, findings = findings_since(view, since, now)

    months: list[MonthClosed] = []
    credits: list[Credit] = []
    quarters: dict[date, CreditAmount] = {}
    for month, closed in items_since(subscription.months, first_month, by_key):
        figures, shortfall = findings.of_month(view, month)
        if figures != closed.figures:
            closed.revision, closed.figures = closed.revision + 1, figures
            ids = subscription.account, subscription.subscription, month_name(month)
            months.append(MonthClosed(*ids, closed.revision, **asdict(figures), journal=POSITION_PENDING))
        amount = shortfall and shortfall_credit(view, month, shortfall)
        if amount and figures.quarter:
            quarters[calendar.quarter_of(month)], amount = amount, None
        if amount or month in subscription.uptime_credits:
            granted, amount = subscription.uptime_credits, amount or _no_credit(figures.terms)
            credits += _revise_credit(subscription, "uptime", granted, month, month_name(month), amount)
    if quarters or subscription.quarter_credits:
        credits += _update_quarter_credits(view, calendar.quarter_of(first_month), quarters)
        credits.sort(key=lambda credit: credit.period)
    return [*months, *_update_outage_credits(view, start, findings), *credits]


def _update_quarter_credits(
    view: SubscriptionView, first: date, earned: dict[date, CreditAmount]
) -> list[Credit]:
    """Updates the credits of the quarters from `first` on."""
    subscription = view.subscription
    granted = subscription.quarter_credits = subscription.quarter_credits or {}
    credits: list[Credit] = []
    for quarter in sorted({*earned, *(known for known, _ in items_since(granted, first, by_key))}):
        amount = earned.get(quarter) or _no_credit(view.terms_of(quarter).version)
        credits += _revise_credit(
            subscription, "uptime", granted, quarter, calendar.quarter_name(quarter), amount
        )
    return credits


def _update_outage_credits(view: SubscriptionView, start: int, findings: Findings) -> list[Credit]:
    """Updates the credits of the outages from `start` on (ms)."""
    subscription = view.subscription
    credits: list[Credit] = []
    if not findings.long_outages and not subscription.outage_credits:
        return credits
    outages = {
        spans[0][0]: outage_credit(view, spans, findings.ends.get(spans[0][0]))
        for spans in findings.long_outages
    }
    granted = subscription.outage_credits
    # When the first terms bring another time zone, the service window can begin after a credited outage did.
    known = items_since(granted, start if start > view.window_start else -NEVER, by_key)
    for outage_start in sorted({*outages, *(began for began, _ in known)}):
        amount = outages.get(outage_start) or _no_credit(terms_of_outage(view, outage_start).version)
        credits += _revise_credit(
            subscription, "outage", granted, outage_start, outage_period(outage_start), amount
        )
    return credits


def _revise_credit(
    subscription: SubscriptionHistory,
    cause: Literal["uptime", "outage"],
    granted: dict[Any, GrantedCredit],
    key: Any,
    period: str,
    amount: CreditAmount,
) -> list[Credit]:
    """Returns the event that brings a credit to `amount`; nothing where its total is that already,
    unless it is now to be claimed or forfeited by other rules: billing learns of those from a revision."""
    before = granted.get(key)
    difference = amount.total - (before.total if before else 0)
    conditions = amount.rules.claim, amount.rules.at_end == "forfeited"
    if difference == 0 and not (
        before and before.total and conditions != (before.claim, before.is_forfeited)
    ):
        return []
    revision = before.revision + 1 if before else 1
    insert_sorted(granted, key, GrantedCredit(revision, amount.total, *conditions), by_key)
    event = CreditGranted if revision == 1 else CreditAdjusted
    return [
        event(
            subscription.account,
            subscription.subscription,
            f"{subscription.subscription}/{cause}/{period}",
            revision,
            cause,
            period,
            Amount(difference),
            amount.total,
            subscription.currency,
            amount.terms,
            amount.calculation,
            POSITION_PENDING,
        )
    ]


def _no_credit(terms: str) -> CreditAmount:
    """The amount of a credit that is not earned, or no longer."""
    return CreditAmount(Amount(0), terms, {"rule": "none", "exact": "0"})
