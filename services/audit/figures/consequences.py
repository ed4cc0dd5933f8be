"""Finds a customer's rights to terminate, and the credits that a cap or minimum reduced to zero."""

from __future__ import annotations

from datetime import date, timedelta

from garant.client.status.account_month import Consequences, TerminationRight, ZeroCredit
from garant.terms import PerDay
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.engine.verdicts import judge_month
from services.sla.projections.measures.availability import SubscriptionView, month_bounds
from services.sla.projections.measures.credit_amounts import CreditAmount
from services.sla.projections.measures.credit_keys import CreditKey, granted_credits, outage_key, uptime_key
from services.sla.projections.measures.subscriptions import SubscriptionHistory, days_in_service
from services.sla.projections.promises.caps import apply_caps
from services.sla.projections.promises.late_credits import late_credits
from services.sla.projections.promises.outages import outage_credit
from services.sla.projections.promises.termination import right_to_terminate
from services.sla.projections.promises.uptime import shortfall_credit
from shared import calendar
from shared.terms.versions import TermsVersions


def read_consequences(replica: JournalReplica, account: str, now: int) -> list[Consequences]:
    """Lists, by subscription, the account's latest right to terminate and the credits that a cap or minimum
    reduced to zero. Covers the month of `now` (ms) and the twelve before it. Raises Unavailable."""
    found = []
    with replica.reading() as histories:
        for number, ids in replica.ids_of(account).items():
            history, cache = histories[number], dict[object, object]()
            months = recent_months(now, history.terms.zone)
            for name in ids.subscriptions:
                view = SubscriptionView(history.subscriptions[name], history.targets, history.terms, cache)
                right = next(filter(None, (termination_right(view, each) for each in reversed(months))), None)
                zeros = [credit for each in months for credit in zero_credits(view, each)]
                if right or zeros:
                    found.append(Consequences(subscription=name, termination=right, zero_credits=zeros))
    return found


def recent_months(now: int, zone: str) -> list[date]:
    """The month of `now` (ms) and the twelve before it, the oldest first."""
    present = calendar.month_of(calendar.local_date(now, zone))
    return [calendar.add_months(present, count) for count in range(-12, 1)]


def period_key(view: SubscriptionView, month: date) -> CreditKey:
    """The key of the uptime credit for the period (month, quarter or year) that contains `month`."""
    return uptime_key(view, view.period(month))


def period_credit(view: SubscriptionView, month: date, now: int) -> dict[CreditKey, CreditAmount]:
    """The credit, if any, for the period that ends with `month`, before caps and as of `now` (ms)."""
    shortfall = judge_month(view, month, now).shortfall
    return {period_key(view, month): shortfall_credit(view, month, shortfall)} if shortfall else {}


def awaits_usage(subscription: SubscriptionHistory, period: calendar.CalendarPeriod) -> bool:
    """Whether a usage fee is still expected for `period`. That is so if the subscription was charged for
    usage in or before the period, and one of the period's months in service has no usage fee yet."""
    usage = subscription.usage or {}
    return any(one.amount for month, one in usage.items() if month < period.end) and any(
        month not in usage and days_in_service(subscription, month, calendar.next_month(month))
        for month in period.months
    )


def has_credit_limits(terms: TermsVersions, subscription: SubscriptionHistory) -> bool:
    """Whether any version of the terms has a cap or a minimum for any plan of the subscription."""
    plans = subscription.plans.values if subscription.plans else [None]
    rules = (version.terms.for_plan(plan).credits for version in terms.accepted for plan in plans)
    return any(each.caps or each.minimum for each in rules)


def termination_right(view: SubscriptionView, month: date) -> TerminationRight | None:
    """Returns the right to terminate, if any, given by the closed period that ends with `month`."""
    closed = view.subscription.months.get(month)
    if closed is None or not (found := right_to_terminate(view, month, closed.figures)):
        return None
    rule, months = found
    return TerminationRight(
        missed=rule.missed,
        of=rule.of,
        below_percent=None if rule.below_percent is None else str(rule.below_percent),
        periods=[period_key(view, each).name for each in months],
    )


def zero_credits(view: SubscriptionView, month: date) -> list[ZeroCredit]:
    """Returns the month's credits that a cap or the minimum reduced to zero. No event reports them."""
    subscription, promise = view.subscription, view.terms_of(month).terms.uptime
    if month < calendar.month_of(subscription.starts_on) or not has_credit_limits(view.terms, subscription):
        return []
    (start, end), now = month_bounds(view, month), subscription.evaluated_at
    earned = late_credits(view, start, now) if subscription.late_tickets else {}
    # Findings are slow with thousands of counts of requests, so they are read only where they can matter.
    if any(view.terms_on(month + timedelta(days)).terms.outage for days in range(31)):
        outages = findings_since(view, start, now)[2].long_outages
        earned |= {outage_key(each[0][0]): outage_credit(view, each) for each in outages}
    earned = {key: amount for key, amount in earned.items() if start <= key.at < end}
    if promise and (closed := subscription.months.get(month)):
        is_missed = (closed.figures.longer or closed.figures).met is False
        is_granted = period_key(view, month) in (key for key, one in granted_credits(view) if one.total)
        if (is_missed or isinstance(promise.credit, PerDay)) and not is_granted:
            earned |= period_credit(view, month, now)
    return [
        ZeroCredit(cause=key.cause, name=key.name, reason="cap" if "cap" in amount.calculation else "minimum")
        for key, amount in apply_caps(view, earned).items()
        if not amount.total and amount.calculation.keys() & {"cap", "minimum"}
    ]
