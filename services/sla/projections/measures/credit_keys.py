"""Keys that identify the credits of a subscription and put them in order of time."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from functools import lru_cache
from typing import Any, NamedTuple

from garant.events import CreditCause
from garant.time import Instant, format_instant
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.subscriptions import GrantedCredit, SubscriptionHistory
from shared.calendar import CalendarPeriod, day_start, period_containing
from shared.terms.credit_periods import period_length
from shared.terms.rules import LONGER_PERIODS


class CreditKey(NamedTuple):
    """Identifies one credit of a subscription. Keys sort by `at`, then by the credit's id."""

    at: int
    """The instant (ms) by which the credit is ordered: the outage's start, the ticket's deadline, or the last
    instant of the uptime period at which the subscription was in service."""
    cause: CreditCause
    name: str
    """The last part of the credit's id: the period's name, the outage's start, or the ticket's id."""
    entry: date | int | str
    """The key under which `SubscriptionHistory` stores the granted credit: the period's first day, the
    outage's start (ms), or the ticket's id."""

    @property
    def period(self) -> str:
        return format_instant(self.at) if self.cause == "response" else self.name


def uptime_key(view: SubscriptionView, period: CalendarPeriod) -> CreditKey:
    return _uptime_key(period, view.subscription.ends_on, view.terms.zone)


def month_key(view: SubscriptionView, month: date) -> CreditKey:
    return uptime_key(view, period_containing(month, "month"))


@lru_cache(maxsize=1_024)  # thousands of subscriptions can miss the same month
def _uptime_key(period: CalendarPeriod, ends_on: date | None, zone: str) -> CreditKey:
    end = min(period.end, ends_on or date.max)
    return CreditKey(day_start(end, zone) - 1, "uptime", period.name, period.first)


def outage_period(start: int) -> str:
    """Formats an outage's `start` (ms) as the last part of its credit's id."""
    return format_instant(Instant(start))


def outage_key(start: int) -> CreditKey:
    return CreditKey(start, "outage", outage_period(start), start)


def response_key(ticket: str, due_at: int) -> CreditKey:
    return CreditKey(due_at, "response", ticket, ticket)


def granted_like(subscription: SubscriptionHistory, key: CreditKey) -> dict[Any, GrantedCredit]:
    """Returns the subscription's dictionary of granted credits of the same kind as `key`.

    The dictionaries for late responses, quarters and years are created on first use.
    """
    match period_length(key.name) if key.cause == "uptime" else key.cause:
        case "response":
            subscription.response_credits = subscription.response_credits or {}
            return subscription.response_credits
        case "quarter":
            subscription.quarter_credits = subscription.quarter_credits or {}
            return subscription.quarter_credits
        case "year":
            subscription.year_credits = subscription.year_credits or {}
            return subscription.year_credits
    return subscription.uptime_credits if key.cause == "uptime" else subscription.outage_credits


def longer_credits(subscription: SubscriptionHistory) -> Iterator[tuple[CalendarPeriod, GrantedCredit]]:
    """The credits that the subscription was ever granted for a quarter or a year."""
    for length, credits in zip(
        LONGER_PERIODS, (subscription.year_credits, subscription.quarter_credits), strict=True
    ):
        for first, granted in (credits or {}).items():
            yield CalendarPeriod(first, length), granted


def granted_credits(view: SubscriptionView) -> Iterator[tuple[CreditKey, GrantedCredit]]:
    """Every credit that the subscription was ever granted, with its last revision."""
    subscription, tickets = view.subscription, view.subscription.late_tickets or {}
    for month, granted in subscription.uptime_credits.items():
        yield month_key(view, month), granted
    for period, granted in longer_credits(subscription):
        yield uptime_key(view, period), granted
    for start, granted in subscription.outage_credits.items():
        yield outage_key(start), granted
    for name, granted in (subscription.response_credits or {}).items():
        yield response_key(name, tickets[name].due_at), granted
