"""The months that the SLA service has closed: their uptime, and whether their credits are booked."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from datetime import date
from itertools import groupby
from typing import Any

from msgspec import json, structs
from sqlalchemy import Connection, Row, bindparam, or_, select

from garant.events import MonthClosed
from garant.events.codec import Undecodable, decode_emitted_event
from garant.events.restatements import is_restatement
from garant.events.sla import QuarterFigures
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.plans import period_of_month, uptime_promise
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import closed_months, positions, values_of
from shared.calendar import CalendarPeriod, month_of, period_containing
from shared.database import upsert_all
from shared.terms.rules import LONGER_PERIODS, excluded_is_up, left_out_ms, measured_time


def decode_closed_month(data: bytes) -> MonthClosed:
    """Decodes a record of sla.months. Raises Undecodable for any other event, or for an invalid month."""
    event = decode_emitted_event(data)
    if not isinstance(event, MonthClosed):
        raise Undecodable(f"{type(event).__name__} is not a closed month")
    try:
        date.fromisoformat(f"{event.month}-01")
    except ValueError:
        raise Undecodable(f"{event.month!r} is not a month") from None
    return event


def put_closed_months(
    connection: Connection, closed: Iterable[MonthClosed], credits_partition: str, credits_offset: int
) -> None:
    """Stores the latest figures of each month. A month's credits count as booked once billing has read
    `credits_partition` up to `credits_offset`. Lower revisions are ignored, unless `is_restatement`."""
    for is_restated, group in groupby(closed, is_restatement):
        rows = [
            values_of(event, closed_months)
            | {
                "month": date.fromisoformat(f"{event.month}-01"),
                # `describe_months` adds excluded time if the terms count it as up.
                "measured_ms": measured_time(event, with_excluded=False),
                "quarter": event.quarter and json.encode(event.quarter).decode(),
                "year": event.year and json.encode(event.year).decode(),
                "credits_partition": credits_partition,
                "credits_offset": credits_offset,
            }
            for event in group
        ]
        upsert_all(connection, closed_months, rows, rising=None if is_restated else "revision")


_month = closed_months.c
ENDS_LONGER_PERIOD = _month.quarter.is_not(None) | _month.year.is_not(None)
_BOOKED = (
    select(_month.subscription, _month.month)
    .outerjoin(positions, positions.c.partition == _month.credits_partition)
    .where(_month.month.in_(bindparam("months", expanding=True)))
    .where(or_(_month.credits_offset < 0, positions.c.offset >= _month.credits_offset))
)
_BOOKED_AMONG = _BOOKED.where(_month.subscription.in_(bindparam("ids", expanding=True)))
_MONTHS_OF_ACCOUNT = (
    select(closed_months)
    .where(_month.account == bindparam("account"), _month.month >= bindparam("since"))
    .order_by(_month.subscription, _month.month)
)


def find_booked_months(
    connection: Connection,
    months: Collection[date],
    subscriptions: Collection[str] | None = None,
    *,
    with_quarter: bool = False,
) -> set[tuple[str, date]]:
    """Returns a (subscription, month) pair for each of `months` that is closed and has its credits booked.
    `subscriptions` limits the search. `with_quarter` keeps only months with figures for a quarter or year."""
    booked = _BOOKED if subscriptions is None else _BOOKED_AMONG
    if with_quarter:
        booked = booked.where(ENDS_LONGER_PERIOD)
    rows = connection.execute(booked, {"months": list(months), "ids": list(subscriptions or ())})
    return {(row.subscription, row.month) for row in rows}


def read_longer_period(row: Row[Any]) -> tuple[CalendarPeriod, QuarterFigures] | None:
    """The quarter or year that ends with the closed month in `row`, and its figures."""
    for length in LONGER_PERIODS:
        if (stored := getattr(row, length)) is not None:
            return period_containing(row.month, length), json.decode(stored, type=QuarterFigures)
    return None


def list_months(connection: Connection, account: str, since: date) -> Sequence[Row[Any]]:
    """The closed months of an account's subscriptions, from the month of `since` on, in order."""
    return connection.execute(_MONTHS_OF_ACCOUNT, {"account": account, "since": month_of(since)}).all()


def describe_months(connection: Connection, months: Sequence[Row[Any]]) -> list[dict[str, Any]]:
    """Completes each row of `list_months` with its measured time and the figures of its quarter or year.
    Omits months that were judged by built-in terms which the vendor never offered.

    Measured time includes excluded time if the terms count that time as up. The month's event does not say
    whether they do. The terms are looked up only now, because billing may lack the subscription or its terms
    when it stores a month.
    """
    versions = accepted_terms(connection)
    subscriptions = read_subscriptions(connection, list({one.subscription for one in months}))
    described = []
    for row in (one for one in months if versions.is_promised(one.terms)):
        subscription = subscriptions.get(row.subscription)
        promise = None if subscription is None else uptime_promise(subscription, row.month, versions)
        month = {name: value for name, value in row._mapping.items() if name not in LONGER_PERIODS}
        month["promised_percent"] = promise and str(promise.target_percent)
        excluded_ms = row.excluded_ms or 0
        month["measured_ms"] += excluded_ms - left_out_ms(excluded_ms, promise)
        if subscription and (length := period_of_month(subscription, row.month, versions).length) != "month":
            month["period"] = length
        if longer := read_longer_period(row):
            period, figures = longer
            month[period.length] = structs.asdict(figures) | {
                period.length: period.name,
                "measured_ms": measured_time(figures, excluded_is_up(promise)),
            }
        described.append(month)
    return described
