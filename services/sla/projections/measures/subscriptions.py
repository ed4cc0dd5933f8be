"""A subscription's history: its service window, its prices and targets by date, its months and credits."""

from __future__ import annotations

import sys
from datetime import date, timedelta
from fractions import Fraction

from msgspec import Struct

from garant.choices import TERM_MONTHS
from garant.events import Deployment, QuarterFigures, SubscriptionChanged, SubscriptionStarted, UsageCharged
from garant.events.sla import EndOfPeriod
from garant.money import Amount
from garant.terms import Claim
from shared import calendar
from shared.terms.plans import ByDate, PlanHistory, change_plan, start_plans


class MonthFigures(Struct, EndOfPeriod, frozen=True, array_like=True, omit_defaults=True, gc=False):
    """The uptime figures of a closed month, as the event `MonthClosed` publishes them. `terms` names the
    version of the terms that applied to the month."""

    window_ms: int
    excluded_ms: int
    unmeasured_ms: int
    down_ms: int
    uptime_percent: str | None
    met: bool | None
    terms: str
    quarter: QuarterFigures | None = None
    may_terminate: bool = False
    year: QuarterFigures | None = None


class ClosedMonth(Struct, omit_defaults=True, gc=False):
    """The last revision of a closed month."""

    revision: int
    figures: MonthFigures
    claim_from: date | None = None
    """Under `claim: {from: outage}`, the start date of the claim period. It is stored so that the deadline
    never moves to an earlier date. The portal shows that deadline even while the credit is 0."""


class GrantedCredit(Struct, omit_defaults=True, gc=False):
    """A granted credit: its latest revision, its total, and its rules for claiming and forfeiting."""

    revision: int
    total: Amount
    claim: Claim | None = None
    is_forfeited: bool = False
    claim_until: str = ""
    """The latest claim deadline published so far. Set only for `within_months` or `from: outage` claims."""


class Usage(Struct, frozen=True, array_like=True, gc=False):
    """A month's usage fee, as it was stated at `at` (ms)."""

    at: int
    amount: Amount


class LateTicket(Struct, frozen=True, array_like=True, gc=False):
    """A ticket that was at some point known to have missed its response deadline, under terms with a credit
    for late responses."""

    due_at: int
    terms: int
    plan: str | None
    around_the_clock: bool
    is_missed: bool
    """False if it later turned out that the ticket was answered or withdrawn in time, or is void."""
    is_answered: bool
    late_until: int
    """When the ticket was answered, closed or withdrawn (ms), whichever was first; NEVER if it still
    waits."""


class QuotaYear(Struct, gc=False):
    """The support quota of one subscription year, and what was used of it."""

    quota_minutes: int
    terms: str
    """The version of the terms that applies to this year."""
    used_minutes: int = 0
    minutes_by_ticket: dict[str, int] = {}
    warned_percents: list[int] = []
    """The warning thresholds, in percent of the quota, that the used time has currently reached."""


class SubscriptionHistory(Struct, gc=False):
    """Everything known about a subscription. The dictionaries of months and credits are sorted by key."""

    account: str
    subscription: str
    currency: str
    term_months: int
    starts_on: date
    prices: ByDate[Amount]
    targets: ByDate[tuple[str, ...]]
    deployments: ByDate[Deployment]
    ends_on: date | None = None
    months: dict[date, ClosedMonth] = {}
    """The closed months, by the month's first day."""
    uptime_credits: dict[date, GrantedCredit] = {}
    """The credits for monthly uptime, by the month's first day."""
    outage_credits: dict[int, GrantedCredit] = {}
    """The credits for long outages, by the outage's start (ms)."""
    evaluated_at: int = 0
    """When credits and quota were last computed (ms)."""
    uptime_due: int | None = None
    """When the uptime timer is next due (ms), because a month closes or the service window ends."""
    quota_due: int | None = None
    """When the quota timer is next due (ms), because a quota year begins or a new price or plan applies."""
    quota_years: dict[date, QuotaYear] = {}
    """The support quota of each subscription year that has begun, by the year's first day."""
    worked_tickets: dict[date, dict[str, None]] = {}
    """The tickets with work done in a subscription year, by the year's first day. The tickets of
    predecessors are included."""
    plans: PlanHistory = None
    quarter_credits: dict[date, GrantedCredit] | None = None
    """The credits for quarterly uptime, by the quarter's first day; None until the first is granted."""
    late_tickets: dict[str, LateTicket] | None = None
    response_credits: dict[str, GrantedCredit] | None = None
    """The credits for late responses, by ticket id; None until the first is granted."""
    year_credits: dict[date, GrantedCredit] | None = None
    """The credits for yearly uptime, by the year's first day; None until the first is granted."""
    usage: dict[date, Usage] | None = None
    """The usage fees, by the month's first day; None until the first is charged."""
    successor: str | None = None
    """The successor that the latest cancellation names."""
    successors: tuple[str, ...] | None = None
    """The successor, its successor and so on; None until work is done after the subscription's end."""
    predecessors: dict[str, date] | None = None
    """The subscriptions that have this one among their `successors`, each with the day from which the work on
    its tickets counts here."""
    decided_until: date | None = None
    """The quota years before this day were over at the marker, so they keep the rules of release 0.6.0.
    None until the marker."""

    def plan_on(self, day: date) -> str | None:
        """The name of the subscription's plan on `day`, even if the terms lack that plan; None for no
        plan."""
        return None if self.plans is None else self.plans.on(day)


def start_subscription(event: SubscriptionStarted) -> SubscriptionHistory:
    return SubscriptionHistory(
        account=event.account,
        subscription=event.subscription,
        currency=event.currency,
        term_months=TERM_MONTHS[event.term],
        starts_on=event.starts_on,
        prices=ByDate([event.starts_on], [event.price]),
        targets=ByDate([event.starts_on], [_intern_names(event.targets)]),
        deployments=ByDate([event.starts_on], [event.deployment]),
        plans=start_plans(event),
    )


def change_subscription(subscription: SubscriptionHistory, event: SubscriptionChanged) -> None:
    """Applies the new price, targets, deployment or plan in `event`, from its `effective_on` on."""
    if isinstance(event.price, Amount):
        subscription.prices.change(event.effective_on, event.price)
    if isinstance(event.targets, tuple):
        subscription.targets.change(event.effective_on, _intern_names(event.targets))
    if isinstance(event.deployment, str):
        subscription.deployments.change(event.effective_on, event.deployment)
    subscription.plans = change_plan(subscription.plans, subscription.starts_on, event)


def charge_usage(subscription: SubscriptionHistory, event: UsageCharged) -> None:
    """Stores the month's usage fee. An event that is older (by `at`) than the stored fee is ignored."""
    usage = subscription.usage or {}
    if event.first_day not in usage or usage[event.first_day].at <= event.at:
        subscription.usage = usage | {event.first_day: Usage(int(event.at), event.amount)}


def _intern_names(targets: tuple[str, ...]) -> tuple[str, ...]:
    """Returns the target names without duplicates, interned to save memory."""
    return tuple(sys.intern(target) for target in dict.fromkeys(targets))


def share_strings(subscriptions: dict[str, SubscriptionHistory]) -> dict[str, SubscriptionHistory]:
    """Saves memory after a snapshot was decoded: equal names and equal monthly figures become one object."""
    figures: dict[MonthFigures, MonthFigures] = {}
    for subscription in subscriptions.values():
        targets = subscription.targets
        targets.values = [_intern_names(names) for names in targets.values]
        for closed in subscription.months.values():
            closed.figures = figures.setdefault(closed.figures, closed.figures)
    return {subscription.subscription: subscription for subscription in subscriptions.values()}


def term_days(subscription: SubscriptionHistory, day: date) -> int:
    """The number of days in the billing period that contains `day`."""
    return calendar.term_length(day, subscription.starts_on, subscription.term_months)


def daily_rate(subscription: SubscriptionHistory, day: date, times: int = 1) -> Fraction:
    """Returns the unrounded daily rate of `day` in hundredths, multiplied by `times`.

    The daily rate is the price on that day, divided by the number of days in its billing period, plus the
    day's share of the month's usage fee.
    """
    rate = Fraction(subscription.prices.on(day) * times, term_days(subscription, day))
    return rate + usage_between(subscription, day, day + timedelta(1)) * times if subscription.usage else rate


def days_in_service(subscription: SubscriptionHistory, first: date, end: date) -> int:
    """The number of dates in [first, end) on which the subscription is in service."""
    return max((min(end, subscription.ends_on or end) - max(first, subscription.starts_on)).days, 0)


def usage_between(subscription: SubscriptionHistory, first: date, end: date) -> Fraction:
    """Returns the unrounded usage fee for the dates in [first, end), in hundredths.

    A month's amount is spread evenly over the month's days in service.
    """
    total, month = Fraction(0), calendar.month_of(first)
    while subscription.usage and month < end:
        usage, following = subscription.usage.get(month), calendar.next_month(month)
        if usage and (days := days_in_service(subscription, max(first, month), min(end, following))):
            total += Fraction(usage.amount * days, days_in_service(subscription, month, following))
        month = following
    return total


def all_targets(subscription: SubscriptionHistory) -> set[str]:
    """Every target that the subscription depends on at any time."""
    return {target for names in subscription.targets.values for target in names}


def is_active(subscription: SubscriptionHistory, day: date) -> bool:
    ended = subscription.ends_on is not None and day >= subscription.ends_on
    return subscription.starts_on <= day and not ended
