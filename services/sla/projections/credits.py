"""Closed months and credits: computed from history, and corrected whenever history changes.

What a month's uptime is, and what each credit should be, follows from history and terms alone. Where that
differs from what was published before, a new revision is published with the difference; nothing is edited.
"""

from __future__ import annotations

from datetime import date

from msgspec.structs import asdict, replace

from services.sla.projections.availability import SubscriptionView, TermsUse, month_bounds
from services.sla.projections.caps import apply_caps
from services.sla.projections.credit_amounts import CreditAmount, no_credit
from services.sla.projections.credit_keys import CreditKey, granted_like, month_key, outage_key, quarter_key
from services.sla.projections.findings import Findings, findings_since
from services.sla.projections.late_credits import (
    growing_since,
    late_credits,
    next_conclusion,
    unanswered_since,
)
from services.sla.projections.outages import outage_credit, terms_of_outage
from services.sla.projections.periods import month_name
from services.sla.projections.sorted_dict import by_key, insert_sorted, items_since
from services.sla.projections.subscriptions import (
    ClosedMonth,
    GrantedCredit,
    MonthFigures,
    SubscriptionHistory,
)
from services.sla.projections.termination import right_to_terminate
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
    if view.subscription.late_tickets and growing_since(view) < NEVER:
        instants.append(next_conclusion(view))
    return min(instants, default=None)


def on_due(view: SubscriptionView, due: int) -> list[MonthClosed | Credit]:
    """Closes the month that is due at `due` (ms), if one is, and returns the events of that instant."""
    since = min(due, growing_since(view)) if view.subscription.late_tickets else due
    closing = next_close(view)
    if closing is not None and closing[0] <= due:
        month = closing[1]
        insert_sorted(view.subscription.months, month, ClosedMonth(0, _NOT_YET_COMPUTED), by_key)
        since = min(since, month_bounds(view, month)[0])
    return update_credits(view, since, due)


def on_change(view: SubscriptionView, day: date, now: int) -> list[MonthClosed | Credit]:
    """Updates months and credits at `now` (ms), after the subscription or the terms changed from `day` on."""
    subscription = view.subscription
    if view.uses.caps and day > subscription.starts_on:  # a cap can be a share of a whole billing period
        day = calendar.term_of(day, subscription.starts_on, subscription.term_months)[0]
    since = calendar.day_start(day, view.zone)
    return update_credits(
        view, min(since, unanswered_since(view)) if subscription.late_tickets else since, now
    )


def update_credits(view: SubscriptionView, since: int, now: int) -> list[MonthClosed | Credit]:
    """Updates the closed months and credits after history changed from `since` on (both in ms).

    Returns an event for each one that differs from what was published before.
    """
    subscription = view.subscription
    now = subscription.evaluated_at = max(subscription.evaluated_at, now)
    first_month, start, findings = findings_since(view, since, now)

    months: list[MonthClosed] = []
    periods: dict[CreditKey, CreditAmount] = {}
    quarters: dict[date, CreditAmount] = {}
    uses = view.cache.get(TermsUse) or view.uses  # every month asks, so a call is saved
    for month, closed in items_since(subscription.months, first_month, by_key):
        figures, shortfall = findings.of_month(view, month)
        if uses.termination and right_to_terminate(view, month, figures):
            figures = replace(figures, may_terminate=True)
        if figures != closed.figures:
            closed.revision, closed.figures = closed.revision + 1, figures
            ids = subscription.account, subscription.subscription, month_name(month)
            months.append(MonthClosed(*ids, closed.revision, **asdict(figures), journal=POSITION_PENDING))
        amount = shortfall and shortfall_credit(view, month, shortfall)
        if amount and figures.quarter:
            quarters[calendar.quarter_of(month)], amount = amount, None
        if amount or month in subscription.uptime_credits:
            periods[month_key(view, month)] = amount or no_credit(figures.terms)
    if quarters or subscription.quarter_credits:
        periods |= _quarter_credits(view, calendar.quarter_of(first_month), quarters)
        periods = dict(sorted(periods.items(), key=lambda item: item[0].name))
    earned = _outage_credits(view, start, findings) | periods
    if subscription.late_tickets:
        earned |= late_credits(view, start, now)
    if not earned:
        return [*months]
    if uses.caps:
        earned = apply_caps(view, earned)
    credits = [event for key, amount in earned.items() for event in _revise_credit(subscription, key, amount)]
    if uses.caps:  # decreases first, so that no consumer ever sees a cap exceeded
        credits.sort(key=lambda credit: credit.amount >= 0)
    return [*months, *credits]


def _quarter_credits(
    view: SubscriptionView, first: date, earned: dict[date, CreditAmount]
) -> dict[CreditKey, CreditAmount]:
    """The credits of the quarters from `first` on that are `earned`, or were."""
    known = items_since(view.subscription.quarter_credits or {}, first, by_key)
    return {
        quarter_key(view, quarter): earned.get(quarter) or no_credit(view.terms_of(quarter).version)
        for quarter in (*earned, *(quarter for quarter, _ in known))
    }


def _outage_credits(view: SubscriptionView, start: int, findings: Findings) -> dict[CreditKey, CreditAmount]:
    """The credits of the outages from `start` on (ms) that are long, or were."""
    granted = view.subscription.outage_credits
    if not findings.long_outages and not granted:
        return {}
    outages = {
        spans[0][0]: outage_credit(view, spans, findings.ends.get(spans[0][0]))
        for spans in findings.long_outages
    }
    # When the first terms bring another time zone, the service window can begin after a credited outage did.
    known = items_since(granted, start if start > view.window_start else -NEVER, by_key)
    return {
        outage_key(began): outages.get(began) or no_credit(terms_of_outage(view, began).version)
        for began in sorted({*outages, *(began for began, _ in known)})
    }


def _revise_credit(subscription: SubscriptionHistory, key: CreditKey, amount: CreditAmount) -> list[Credit]:
    """Returns the event that brings a credit to `amount`; nothing where its total is that already,
    unless it is now to be claimed or forfeited by other rules: billing learns of those from a revision."""
    granted = granted_like(subscription, key)
    before = granted.get(key.entry)
    difference = amount.total - (before.total if before else 0)
    conditions = amount.rules.claim, amount.rules.at_end == "forfeited"
    if difference == 0 and not (
        before and before.total and conditions != (before.claim, before.is_forfeited)
    ):
        return []
    revision = before.revision + 1 if before else 1
    insert_sorted(granted, key.entry, GrantedCredit(revision, amount.total, *conditions), by_key)
    event = CreditGranted if revision == 1 else CreditAdjusted
    return [
        event(
            subscription.account,
            subscription.subscription,
            f"{subscription.subscription}/{key.cause}/{key.name}",
            revision,
            key.cause,
            key.period,
            Amount(difference),
            amount.total,
            subscription.currency,
            amount.terms,
            amount.calculation,
            POSITION_PENDING,
        )
    ]
