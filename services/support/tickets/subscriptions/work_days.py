"""On which days the work on a ticket can count towards a quota."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any

from sqlalchemy import Connection, Row, select

from garant.errors import InvalidValue
from services.support.tables import subscriptions
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.subscriptions.remaining_quota import has_quota_on
from services.support.tickets.subscriptions.successors import find_current_subscription
from shared.calendar import local_date


def check_work_day(connection: Connection, ticket: Row[Any], at: int, now: int) -> None:
    """Raises InvalidValue if work at `at` (ms) lies before the start of the ticket's subscription, or after
    the end of its last successor, although there is a quota. An uncovered ticket takes any day, because it is
    not known yet which subscription may cover it."""
    c, zone = subscriptions.c, accepted_terms(connection).zone
    own = select(c.starts_on).filter_by(subscription=ticket.subscription, account=ticket.account)
    if (first := connection.scalar(own)) is None:
        return
    last_one = find_current_subscription(connection, ticket.subscription, date.max)
    ends_on = connection.scalar(select(c.ends_on).filter_by(subscription=last_one))
    last, day = (ends_on or date.max) - timedelta(days=1), local_date(at, zone)
    is_covered = ticket.covered or ticket.without_support
    if ticket.covered is None:  # the SLA service has not said it yet
        is_covered = first <= local_date(ticket.received_at, zone) <= last
    nearest = max(first, min(day, last))
    if is_covered and day != nearest and has_quota_on(connection, ticket.subscription, nearest):
        last = max(first, min(last, local_date(now, zone)))
        message = f"work on {day} would count in no quota year; enter a day from {first} to {last}"
        raise InvalidValue(message, "work_day", first=first, last=last)
