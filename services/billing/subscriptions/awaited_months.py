"""Finds the month that an invoice must wait for, so that it includes the credits for all earlier months."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, timedelta

from sqlalchemy import Connection

from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import find_booked_months
from services.billing.subscriptions.plans import period_of_month, uptime_promise
from services.billing.subscriptions.state import Subscription, Term
from shared.calendar import add_months, month_of, next_month
from shared.terms.versions import TermsVersions


def find_awaited_months(
    connection: Connection, invoices: Sequence[tuple[Subscription, Term]]
) -> dict[str, date]:
    """Returns the month that each subscription's next invoice waits for, if any: a month that is not closed
    yet, or whose credits are not booked. `invoices` pairs subscriptions with their next billing periods."""
    versions = accepted_terms(connection)
    months: dict[bool, dict[str, date]] = {False: {}, True: {}}
    for subscription, (start, end) in invoices:
        # A final invoice has an empty billing period, and waits for the subscription's last month.
        before = month_of(start) if start < end else next_month(month_of(start))
        if month := _last_month_before(subscription, before, versions):
            months[_ends_longer_period(subscription, month, versions)][subscription.id] = month
    awaited: dict[str, date] = {}
    for is_last, some in months.items():
        if some:
            booked = find_booked_months(connection, set(some.values()), list(some), with_quarter=is_last)
            awaited |= dict(some.items() - booked)
    return awaited


def waits_for_its_end(subscription: Subscription, today: date, versions: TermsVersions) -> bool:
    """Whether the final invoice must wait for the subscription's end date, which is still ahead. It normally
    waits for the last month to close instead, but a month without an uptime promise never closes."""
    if subscription.ends_on is None or subscription.ends_on <= today:
        return False
    last = month_of(subscription.ends_on - timedelta(days=1))
    return uptime_promise(subscription, last, versions) is None


def is_ever_closed(subscription: Subscription, month: date, versions: TermsVersions) -> bool:
    """Whether the SLA service closes `month`, which requires both targets and an uptime promise."""
    return _has_targets(subscription, month) and uptime_promise(subscription, month, versions) is not None


def _last_month_before(subscription: Subscription, before: date, versions: TermsVersions) -> date | None:
    """Returns the last month before `before` in which the subscription had targets and an uptime promise, or
    None. Months are closed in order, so once this month is closed, all earlier ones are too."""
    month = add_months(before, -1)
    while next_month(month) > subscription.started.starts_on:
        if is_ever_closed(subscription, month, versions):
            return month
        month = add_months(month, -1)
    return None


def _ends_longer_period(subscription: Subscription, month: date, versions: TermsVersions) -> bool:
    """Whether `month` is the subscription's last month with targets in a quarter or year that is judged as a
    whole. An invoice must then wait for that period's credit too. A closed month is not proof enough: after a
    backdated cancellation, the month may have been closed once without that credit."""
    months = period_of_month(subscription, month, versions).months
    return len(months) > 1 and not any(_has_targets(subscription, one) for one in months if one > month)


def _has_targets(subscription: Subscription, month: date) -> bool:
    first = max(month, subscription.started.starts_on)
    changes = (change.effective_on for change in subscription.changes)
    days = {first, *(day for day in changes if first < day < next_month(month))}
    return any(subscription.runs_on(day) and subscription.targets_on(day) for day in days)
