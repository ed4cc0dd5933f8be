"""Decides which plans a subscription can be given, and which uptime promise applies to its months.

This module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import date
from functools import partial

from msgspec import UNSET

from garant.errors import InvalidRequest
from garant.events import SubscriptionChanged, SubscriptionEvent, SubscriptionStarted
from garant.terms import UptimeTerms
from services.billing.subscriptions.state import Subscription
from shared.calendar import CalendarPeriod, month_of, period_containing
from shared.terms.rules import judged_period, terms_of_month
from shared.terms.versions import TermsVersion, TermsVersions
from shared.user_input.words import spellings


class PlanMissing(InvalidRequest):
    """The `version` of the terms that is in force on `day` does not have `plan`."""

    def __init__(self, plan: str, day: date, versions: TermsVersions) -> None:
        self.plan, self.day, self.version = plan, day, versions.on(day)
        names = ", ".join(map(repr, self.version.terms.plans))
        message = f"the terms in force on {day} (version {self.version.version}) have no plan {plan!r}; "
        message += f"they have {names}" if names else "they have no plans"
        if first := first_day_of(plan, day, versions):
            message += f". The plan exists from {first}: assign it with a change from that date"
        super().__init__(message)


def list_plans(versions: TermsVersions, day: date) -> list[str]:
    """The plans that the terms have on `day` or later."""
    return list(dict.fromkeys(plan for version in versions.since(day) for plan in version.terms.plans))


def first_day_of(plan: str, day: date, versions: TermsVersions) -> date | None:
    """Returns the first date, on or after `day`, on which the terms have `plan`, or None."""
    having = (version for version in versions.since(day) if plan in version.terms.plans)
    return next((max(day, version.effective_on) for version in having), None)


def match_plan(typed: str, plans: Collection[str]) -> str | None:
    """Returns the plan that `typed` names, ignoring case, accents and spaces, or None unless exactly one
    matches. Punctuation counts, because "Gold+" is not "Gold"."""

    def keys(text: str) -> set[str]:
        return {one.replace(" ", "") for one in spellings(text)}

    matches = [typed] if typed in plans else [one for one in plans if keys(one) & keys(typed)]
    return matches[0] if len(matches) == 1 else None


def assigns_plan(before: Subscription | None, event: SubscriptionEvent) -> bool:
    """Whether `event` may give the subscription a plan. If not, the caller can skip `check_plan`."""
    if isinstance(event, SubscriptionStarted | SubscriptionChanged):
        return isinstance(event.plan, str)
    return before is not None and before.ends_on is not None and before.has_plans


def check_plan(
    before: Subscription | None, event: SubscriptionEvent, after: Subscription, versions: TermsVersions
) -> None:
    """Raises PlanMissing if `event` gives the subscription a plan on a date on which the terms lack that
    plan. Published terms that take effect in the future count too."""
    if isinstance(event, SubscriptionStarted):
        _check_from(event.starts_on, after, versions)
    elif isinstance(event, SubscriptionChanged):
        if event.plan is not UNSET:
            _check_from(event.effective_on, after, versions)
    elif before is not None and before.ends_on is not None and after.runs_on(end := before.ends_on):
        # The end is postponed or withdrawn. Later terms may have dropped the plan, as nobody was using it.
        known = list_plans(versions, date.min)
        for day in (end, *(one for one in after.plan_days if one > end and after.runs_on(one))):
            if after.plan_on(day) in known:
                _check_from(day, after, versions)


def _check_from(first: date, subscription: Subscription, versions: TermsVersions) -> None:
    """Raises PlanMissing unless the terms offer the plan that the subscription has on the date `first`. The
    check covers every day from `first` until the subscription ends or changes its plan."""
    plan = subscription.plan_on(first)
    end = min((day for day in subscription.plan_days if day > first), default=date.max)
    later = (one.effective_on for one in versions.since(first)[1:])
    for day in (first, *(one for one in later if one < end and subscription.runs_on(one))):
        if plan is not None and plan not in versions.on(day).terms.plans:
            raise PlanMissing(plan, day, versions)


def terms_on(subscription: Subscription, day: date, versions: TermsVersions) -> TermsVersion:
    """The terms of the subscription's plan on `day`. A `day` before the start counts as the start date."""
    day = max(day, subscription.started.starts_on)
    return versions.on(day).for_plan(subscription.plan_on(day))


def period_of_month(subscription: Subscription, month: date, versions: TermsVersions) -> CalendarPeriod:
    """The period in which the SLA service judges `month`: the month itself, its quarter or its year."""
    its_terms = partial(terms_on, subscription, versions=versions)
    return judged_period(its_terms, month, subscription.started.starts_on)


def uptime_promise(subscription: Subscription, month: date, versions: TermsVersions) -> UptimeTerms | None:
    """Returns the uptime promise for `month`. If it is None, the SLA service never closes the month."""
    its_terms = partial(terms_on, subscription, versions=versions)
    return terms_of_month(its_terms, month, subscription.started.starts_on).terms.uptime


def find_promise_delays(after: Subscription, day: date, versions: TermsVersions) -> dict[str, date]:
    """Returns the dates on which a change of plan on `day` takes full effect, if they are later than `day`.
    `after` is the subscription with the change applied.

    If the current period keeps its old uptime promise, `promise_from` is the end of that period. If the new
    plan is judged by quarter or year but begins in the middle of one, those first months are judged one by
    one. `whole_periods_from` is then the start of the first whole quarter or year.
    """
    promise, month = terms_on(after, day, versions).terms.uptime, month_of(day)
    delays = {}
    if promise != uptime_promise(after, month, versions):
        delays["promise_from"] = month = period_of_month(after, month, versions).end
    if promise is not None and period_of_month(after, month, versions).length != promise.period:
        delays["whole_periods_from"] = period_containing(month, promise.period).end
    return delays


def needs_monitoring(subscription: Subscription, day: date, versions: TermsVersions) -> bool:
    """Whether downtime on `day` counts. It does if uptime is promised for that day or for its month."""
    of_month = uptime_promise(subscription, month_of(day), versions)
    return of_month is not None or terms_on(subscription, day, versions).terms.uptime is not None
