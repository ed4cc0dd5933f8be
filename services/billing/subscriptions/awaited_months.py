"""Which month an invoice waits for, so that the credits of the time before its term are on it."""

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
    """For a page of subscriptions, each with the term of its next invoice: the month that is still to be
    closed, or whose credits are still to be booked. Those that wait for none are left out."""
    versions = accepted_terms(connection)
    months: dict[bool, dict[str, date]] = {False: {}, True: {}}
    for subscription, (start, end) in invoices:
        # The term of a final invoice is empty, and it waits for the last month of all.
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
    """Whether its end is still to come, and its last month, without a promise of uptime, is never closed."""
    if subscription.ends_on is None or subscription.ends_on <= today:
        return False
    last = month_of(subscription.ends_on - timedelta(days=1))
    return uptime_promise(subscription, last, versions) is None


def is_ever_closed(subscription: Subscription, month: date, versions: TermsVersions) -> bool:
    """Whether the SLA service closes `month`: it has targets and a promise of uptime."""
    return _has_targets(subscription, month) and uptime_promise(subscription, month, versions) is not None


def _last_month_before(subscription: Subscription, before: date, versions: TermsVersions) -> date | None:
    """The last month in which the subscription had targets and a promise of uptime; None where there is none.
    Months are closed in order, so when this one is closed, all before it are."""
    month = add_months(before, -1)
    while next_month(month) > subscription.started.starts_on:
        if is_ever_closed(subscription, month, versions):
            return month
        month = add_months(month, -1)
    return None


def _ends_longer_period(subscription: Subscription, month: date, versions: TermsVersions) -> bool:
    """Whether the credit of a quarter or year comes with `month`. After a cancellation in the past, the
    month may have been closed once without it."""
    months = period_of_month(subscription, month, versions).months
    return len(months) > 1 and not any(_has_targets(subscription, one) for one in months if one > month)


def _has_targets(subscription: Subscription, month: date) -> bool:
    first = max(month, subscription.started.starts_on)
    changes = (change.effective_on for change in subscription.changes)
    days = {first, *(day for day in changes if first < day < next_month(month))}
    return any(subscription.runs_on(day) and subscription.targets_on(day) for day in days)
