"""What tells the credits of a subscription apart, and the instant that each belongs to."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from functools import lru_cache
from typing import Any, NamedTuple

from garant.events import CreditCause
from garant.time import Instant, format_instant
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import month_name
from services.sla.projections.measures.subscriptions import GrantedCredit, SubscriptionHistory
from shared import calendar
from shared.terms.credit_periods import is_quarter


class CreditKey(NamedTuple):
    """A credit. Keys sort by their instant, then by their id."""

    at: int
    """The outage's start, the ticket's deadline, or the period's last instant in service (ms)."""
    cause: CreditCause
    name: str
    """The last part of its id: the period, or the ticket."""
    entry: date | int | str
    """Its key in what `granted_like` returns."""

    @property
    def period(self) -> str:
        return format_instant(self.at) if self.cause == "response" else self.name


def month_key(view: SubscriptionView, month: date) -> CreditKey:
    return _period_key(month, 1, view.subscription.ends_on, view.terms.zone)


def quarter_key(view: SubscriptionView, quarter: date) -> CreditKey:
    return _period_key(quarter, 3, view.subscription.ends_on, view.terms.zone)


@lru_cache(maxsize=1_024)  # thousands of subscriptions can miss the same month
def _period_key(first: date, months: int, ends_on: date | None, zone: str) -> CreditKey:
    end = min(calendar.add_months(first, months), ends_on or date.max)
    name = month_name(first) if months == 1 else calendar.quarter_name(first)
    return CreditKey(calendar.day_start(end, zone) - 1, "uptime", name, first)


def outage_period(start: int) -> str:
    """The last part of the name of an outage's credit: when the outage began."""
    return format_instant(Instant(start))


def outage_key(start: int) -> CreditKey:
    return CreditKey(start, "outage", outage_period(start), start)


def response_key(ticket: str, due_at: int) -> CreditKey:
    return CreditKey(due_at, "response", ticket, ticket)


def granted_like(subscription: SubscriptionHistory, key: CreditKey) -> dict[Any, GrantedCredit]:
    """The dictionary that has the credit once it is granted. The rare ones are created when needed."""
    if key.cause == "response":
        subscription.response_credits = subscription.response_credits or {}
        return subscription.response_credits
    if is_quarter(key.name):
        subscription.quarter_credits = subscription.quarter_credits or {}
        return subscription.quarter_credits
    return subscription.uptime_credits if key.cause == "uptime" else subscription.outage_credits


def granted_credits(view: SubscriptionView) -> Iterator[tuple[CreditKey, GrantedCredit]]:
    """Every credit that the subscription was ever granted, with its last revision."""
    subscription, tickets = view.subscription, view.subscription.late_tickets or {}
    for month, granted in subscription.uptime_credits.items():
        yield month_key(view, month), granted
    for quarter, granted in (subscription.quarter_credits or {}).items():
        yield quarter_key(view, quarter), granted
    for start, granted in subscription.outage_credits.items():
        yield outage_key(start), granted
    for name, granted in (subscription.response_credits or {}).items():
        yield response_key(name, tickets[name].due_at), granted
