"""Update the Prometheus gauges for emails, tickets, quotas and events from the database."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, get_args

from prometheus_client import Gauge
from sqlalchemy import ColumnElement, Connection, Engine, Select, func, select

from garant.client.support.outbox import DeliveryState
from garant.client.support.rejections import RejectionKind
from garant.time import Instant, seconds_since
from services.support import metrics
from services.support.mail.reading.severity import SEVERITIES
from services.support.mail.sending.sending_limits import BULK, is_held
from services.support.mail.servers.options import NO_LIMITS, SendingLimits
from services.support.settings import SupportSettings
from services.support.tables import (
    EVENT_OUTBOX,
    PENDING,
    messages,
    notifications,
    outgoing_emails,
    rejections,
    tickets,
)
from services.support.tickets.help_desks.polling import list_polls
from services.support.tickets.subscriptions.remaining_quota import list_remaining_quotas
from shared.database import read_transaction


def update_gauges(engine: Engine, now: Instant, limits: SendingLimits = NO_LIMITS) -> None:
    with read_transaction(engine) as connection:
        _count_emails(connection, now, limits)
        _count_tickets(connection)
        _count_quotas(connection, now)
        is_open = rejections.c.resolved_at.is_(None)
        _count_rows(connection, metrics.REJECTIONS, rejections.c.kind, get_args(RejectionKind), is_open)
        number, oldest = EVENT_OUTBOX.count_unsent(connection)
        metrics.UNPUBLISHED.set(number)
        metrics.OLDEST_UNPUBLISHED.set(seconds_since(oldest, now))


def update_poll_gauge(engine: Engine, settings: SupportSettings, now: Instant) -> None:
    """Set the gauge for each polled help desk to the seconds since its last complete poll."""
    with read_transaction(engine) as connection:
        for poll in list_polls(connection, settings, now):
            metrics.HELP_DESK_BEHIND.labels(poll.desk).set(seconds_since(poll.complete_at, now))


def _count_emails(connection: Connection, now: Instant, limits: SendingLimits) -> None:
    quarantined, since = connection.execute(
        select(func.count(), func.min(messages.c.ingested_at)).where(messages.c.state == "quarantined")
    ).one()
    metrics.QUARANTINED.set(quarantined)
    metrics.QUARANTINE_OLDEST.set(seconds_since(since, now))
    c = outgoing_emails.c
    _count_rows(connection, metrics.EMAILS, c.state, get_args(DeliveryState))
    metrics.OLDEST_OUTGOING.set(seconds_since(connection.scalar(select_oldest_waiting(limits)), now))
    _count_rows(connection, metrics.PENDING_NOTIFICATIONS, notifications.c.state, PENDING)


def select_oldest_waiting(limits: SendingLimits) -> Select[Any]:
    """Build the query for the creation time (ms) of the oldest email that is waiting for the mail relay."""
    c = outgoing_emails.c
    oldest = select(func.min(c.created_at)).where(c.state == "waiting", ~is_held())
    if limits != NO_LIMITS:  # bulk email that only waits for a sending limit must not cause an alert
        oldest = oldest.where(c.purpose.not_in(BULK) | c.reason.is_not(None))
    return oldest


def _count_tickets(connection: Connection) -> None:
    c = tickets.c
    is_open = c.status == "open"
    metrics.OPEN.set(_count_rows(connection, metrics.TICKETS, c.response, metrics.RESPONSES, is_open))
    highest = select(func.count()).where(is_open, c.responded_at.is_(None), c.severity == SEVERITIES[0])
    metrics.HIGHEST_WAITING.set(connection.execute(highest).scalar_one())
    in_time = ("waiting", "at-risk")
    _count_rows(connection, metrics.RESOLUTIONS, c.resolution, (*in_time, "missed"), is_open)
    for gauge, due_at, waits in (
        (metrics.NEXT_DEADLINE, c.due_at, c.responded_at.is_(None) & c.response.in_(in_time)),
        (metrics.NEXT_RESOLUTION, c.resolution_due_at, c.resolution.in_(in_time)),
    ):
        due = connection.scalar(select(func.min(due_at)).where(is_open, waits))
        gauge.set(float("nan") if due is None else due / 1_000)


def _count_rows(
    connection: Connection,
    gauge: Gauge,
    column: ColumnElement[str],
    values: Sequence[str],
    *criteria: ColumnElement[bool],
) -> int:
    """For each of `values`, set the gauge with that label to the number of rows that have the value in
    `column` and meet the `criteria`. Returns the sum of these numbers."""
    query = select(column, func.count()).where(column.in_(values), *criteria).group_by(column)
    numbers = dict.fromkeys(values, 0) | dict(connection.execute(query).all())
    for value, number in numbers.items():
        gauge.labels(value).set(number)
    return sum(numbers.values())


def _count_quotas(connection: Connection, now: Instant) -> None:
    numbers = dict.fromkeys(metrics.QUOTA_USED, 0)
    for quota in list_remaining_quotas(connection, now):
        if quota.left_minutes <= 0 and quota.used_minutes:
            numbers["used-up"] += 1
        else:
            numbers["left" if quota.warned_percent is None else "warned"] += 1
    for name, number in numbers.items():
        metrics.QUOTAS.labels(name).set(number)
