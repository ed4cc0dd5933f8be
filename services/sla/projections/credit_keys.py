"""What tells the credits of a subscription apart, and the instant that each belongs to."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from typing import Any, NamedTuple

from services.sla.projections.availability import SubscriptionView, month_bounds
from services.sla.projections.periods import month_name
from services.sla.projections.subscriptions import GrantedCredit, SubscriptionHistory
from shared import calendar
from shared.events import CreditCause
from shared.terms.credit_periods import is_quarter
from shared.time import format_instant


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
    return CreditKey(_last_instant(view, month), "uptime", month_name(month), month)


def quarter_key(view: SubscriptionView, quarter: date) -> CreditKey:
    at = _last_instant(view, calendar.add_months(quarter, 2))
    return CreditKey(at, "uptime", calendar.quarter_name(quarter), quarter)


def outage_key(start: int) -> CreditKey:
    return CreditKey(start, "outage", format_instant(start), start)


def response_key(ticket: str, due_at: int) -> CreditKey:
    return CreditKey(due_at, "response", ticket, ticket)


def _last_instant(view: SubscriptionView, month: date) -> int:
    return min(month_bounds(view, month)[1], view.window_end) - 1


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
