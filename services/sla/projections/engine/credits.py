"""Computes closed months and credits from the history, and corrects them whenever the history changes.

A month's uptime and each credit's amount depend only on the history and the terms. When a result differs from
the published one, the projection publishes a new revision with the difference. It never edits an event.
"""

from __future__ import annotations

from datetime import date

from msgspec.structs import replace

from garant.events import POSITION_PENDING, Credit, CreditAdjusted, CreditGranted, MonthClosed
from garant.money import Amount
from services.sla.projections.engine.findings import Findings, review_since
from services.sla.projections.engine.verdicts import judge_month
from services.sla.projections.measures.availability import SubscriptionView, TermsUse, month_bounds
from services.sla.projections.measures.credit_amounts import CreditAmount, no_credit
from services.sla.projections.measures.credit_keys import (
    CreditKey,
    granted_like,
    longer_credits,
    month_key,
    outage_key,
    uptime_key,
)
from services.sla.projections.measures.periods import month_name
from services.sla.projections.measures.sorted_dict import keys_since, set_by_key
from services.sla.projections.measures.subscriptions import (
    ClosedMonth,
    GrantedCredit,
    MonthFigures,
    SubscriptionHistory,
)
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.caps import apply_caps
from services.sla.projections.promises.late_credits import (
    growing_since,
    late_credits,
    next_conclusion,
    unanswered_since,
)
from services.sla.projections.promises.outages import outage_credit, terms_of_outage
from services.sla.projections.promises.termination import right_to_terminate
from services.sla.projections.promises.uptime import next_close, shortfall_credit
from shared import calendar

_NOT_YET_COMPUTED = MonthFigures(-1, 0, 0, 0, None, None, "")


def next_due(view: SubscriptionView) -> int | None:
    """The next instant (ms) at which a month closes, the service ends, or an overdue ticket is credited."""
    subscription, closing = view.subscription, next_close(view)
    due = NEVER if closing is None else closing[0]
    if subscription.ends_on is not None and subscription.evaluated_at < view.window_end:
        due = min(due, view.window_end)
    if subscription.late_tickets and growing_since(view) < NEVER:
        due = min(due, next_conclusion(view))
    return due if due < NEVER else None


def on_due(view: SubscriptionView, due: int) -> list[MonthClosed | Credit]:
    """Handles the subscription's uptime timer at `due` (ms), and returns the resulting events.

    It closes a month if one is due to close, and then updates the credits.
    """
    since = min(due, growing_since(view)) if view.subscription.late_tickets else due
    closing = next_close(view)
    if closing is not None and closing[0] <= due:
        month = closing[1]
        set_by_key(view.subscription.months, month, ClosedMonth(0, _NOT_YET_COMPUTED))
        since = min(since, month_bounds(view, month)[0])
    return update_credits(view, since, due)


def on_change(view: SubscriptionView, day: date, now: int) -> list[MonthClosed | Credit]:
    """Updates months and credits at `now` (ms), after the subscription or the terms changed from `day` on."""
    subscription = view.subscription
    if subscription.usage:  # a new end date changes the rate of every day of its month
        day = calendar.month_of(day)
    if view.uses.caps and day > subscription.starts_on:  # a cap can be a share of a whole billing period
        day = calendar.term_of(day, subscription.starts_on, subscription.term_months)[0]
    since = calendar.day_start(day, view.zone)
    return update_credits(
        view, min(since, unanswered_since(view)) if subscription.late_tickets else since, now
    )


def update_credits(view: SubscriptionView, since: int, now: int) -> list[MonthClosed | Credit]:
    """Updates the closed months and credits at `now`, after the history changed from `since` on (both ms).

    Returns an event for each month or credit that differs from its last published revision.
    """
    subscription = view.subscription
    if now > subscription.evaluated_at:
        subscription.evaluated_at = now
    now = subscription.evaluated_at
    review = review_since(view, since, now)

    months: list[MonthClosed | Credit] = []
    periods: dict[CreditKey, CreditAmount] = {}
    # Read the cache directly: this runs for every month of every subscription.
    uses = view.cache.get(TermsUse) or view.uses
    for month, figures, shortfall in review.months:
        closed = subscription.months[month]
        if uses.worst_target or uses.claims_from_outage:
            _, figures, shortfall = judge_month(view, month, now, review.start)
            if shortfall and shortfall.claim_from:
                closed.claim_from = shortfall.claim_from
        if uses.termination and right_to_terminate(view, month, figures):
            figures = replace(figures, may_terminate=True)
        if figures != closed.figures:
            closed.revision, closed.figures = closed.revision + 1, figures
            months.append(_month_closed(subscription, month, closed.revision, figures))
        amount = shortfall and shortfall_credit(view, month, shortfall)
        if amount and figures.longer:
            periods[uptime_key(view, view.period(month))], amount = amount, None
        if amount or month in subscription.uptime_credits:
            periods[month_key(view, month)] = amount or no_credit(figures.terms)
    if uses.longer_periods:
        periods = _withdrawn_longer_credits(view, review.first_month) | periods
        periods = dict(sorted(periods.items(), key=lambda item: item[0].name))
    earned = _outage_credits(view, review.start, review.findings) | periods
    if subscription.late_tickets:
        earned |= late_credits(view, review.start, now)
    if not earned:
        return months
    if uses.caps:
        earned = apply_caps(view, earned)
    credits = [
        event for key, amount in earned.items() if (event := _revise_credit(subscription, key, amount))
    ]
    if uses.caps:  # decreases first, so that no consumer ever sees a cap exceeded
        credits.sort(key=lambda credit: credit.amount >= 0)
    return [*months, *credits]


def _month_closed(
    subscription: SubscriptionHistory, month: date, revision: int, figures: MonthFigures
) -> MonthClosed:
    return MonthClosed(
        subscription.account,
        subscription.subscription,
        month_name(month),
        revision,
        figures.window_ms,
        figures.excluded_ms,
        figures.unmeasured_ms,
        figures.down_ms,
        figures.uptime_percent,
        figures.met,
        figures.terms,
        POSITION_PENDING,
        figures.quarter,
        figures.may_terminate,
        figures.year,
    )


def _withdrawn_longer_credits(view: SubscriptionView, month: date) -> dict[CreditKey, CreditAmount]:
    """Returns a default of 0 for each existing credit of a quarter or year that ends with `month` or later.

    The caller overrides the default for credits that are still earned. A credit left at 0 is withdrawn.
    """
    return {
        uptime_key(view, period): no_credit(view.terms_of(period.first).version)
        for period, _ in longer_credits(view.subscription)
        if period.end > month
    }


def _outage_credits(view: SubscriptionView, start: int, findings: Findings) -> dict[CreditKey, CreditAmount]:
    """Returns the credit of each long outage from `start` (ms) on.

    An outage that was credited before but is no longer long enough gets an amount of 0.
    """
    granted = view.subscription.outage_credits
    if not findings.long_outages and not granted:
        return {}
    outages = {
        spans[0][0]: outage_credit(view, spans, findings.ends.get(spans[0][0]))
        for spans in findings.long_outages
    }
    # When the first terms bring another time zone, the service window can begin after a credited outage did.
    known = keys_since(granted, start if start > view.window_start else -NEVER)
    return {
        outage_key(began): outages.get(began) or no_credit(terms_of_outage(view, began).version)
        for began in sorted({*outages, *known})
    }


def _revise_credit(subscription: SubscriptionHistory, key: CreditKey, amount: CreditAmount) -> Credit | None:
    """Stores `amount` as the credit's new total, and returns the event with the difference.

    Returns None if the total is unchanged. The exception is a granted credit whose rules for claiming or
    forfeiting have changed, or whose deadline has moved later: it gets a revision with a difference of 0, so
    that billing receives the new rules.
    """
    granted = granted_like(subscription, key)
    before = granted.get(key.entry)
    difference = amount.total - (before.total if before else 0)
    claim, until = amount.rules.claim, before.claim_until if before else ""
    # Under a plain `within_days`, stored histories have no revision for a later deadline, and must get none.
    if claim and (claim.within_months is not None or claim.runs_from == "outage"):
        until = max(until, amount.calculation["claim"]["until"])
        amount = replace(amount, calculation=amount.calculation | {"claim": {"until": until}})
    restrictions = claim, amount.rules.at_end == "forfeited", until
    if difference == 0 and not (
        before and before.total and restrictions != (before.claim, before.is_forfeited, before.claim_until)
    ):
        return None
    revision = before.revision + 1 if before else 1
    set_by_key(granted, key.entry, GrantedCredit(revision, amount.total, *restrictions))
    event = CreditGranted if revision == 1 else CreditAdjusted
    return event(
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
