"""Finds the days for which the SLA service has another price, billing period or date than billing.

The SLA service applies every event on subscription.events, whereas billing may ignore other producers. So
billing keeps the topic's events for each subscription that has an ignored event, and folds them as the SLA
service does.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import date
from itertools import pairwise
from typing import Any, NamedTuple

from msgspec import json
from sqlalchemy import Connection, select

from garant.errors import InvalidRequest
from garant.events.codec import decode_event
from garant.money import format_amount
from services.billing.subscriptions.state import Subscription, apply_event
from services.billing.subscriptions.store import read_subscription_pages
from services.billing.tables import published_histories, subscriptions


class HistoryEvent(NamedTuple):
    """An event on subscription.events as JSON, and whether billing has ignored it."""

    is_ignored: bool
    event: str


class Mismatch(NamedTuple):
    """A `field` with different values on the days in [since, until). An empty value is a missing end date."""

    field: str
    since: date
    until: date
    billing: str
    sla: str

    def describe(self) -> str:
        return (
            f"from {self.since}, {self.field} is {self.sla or 'empty'} in the SLA service and "
            f"{self.billing or 'empty'} in billing"
        )


def find_mismatches(in_billing: Subscription, published: Sequence[HistoryEvent]) -> Iterator[Mismatch]:
    """Compares billing's subscription with the `published` events, and yields the mismatches by date. Only a
    value from an ignored event counts: any other difference is an event of billing that is on its way."""
    in_sla = _fold(published) or in_billing
    without_ignored = _fold(one for one in published if not one.is_ignored) or in_billing
    every = in_sla, in_billing, without_ignored
    days = {day for one in every for day in (one.started.starts_on, one.ends_on) if day}
    days.update(change.effective_on for one in every for change in one.changes)
    for day, until in pairwise([*sorted(days), date.max]):
        if in_sla.runs_on(day) or in_billing.runs_on(day):
            sla, billing, sent = (_values_on(one, day) for one in every)
            if field := next((name for name in sla if sla[name] not in (billing[name], sent[name])), None):
                if field == "ends_on":
                    sla[field], billing[field] = in_sla.ends_on or "", in_billing.ends_on or ""
                yield Mismatch(field, day, until, str(billing[field]), str(sla[field]))


def _values_on(one: Subscription, day: date) -> dict[str, Any]:
    """The end date matters to a day only in whether the day is in service."""
    start, price = one.started, format_amount(one.price_on(day))
    return {"starts_on": start.starts_on, "term": start.term, "ends_on": one.runs_on(day), "price": price}


def _fold(published: Iterable[HistoryEvent]) -> Subscription | None:
    subscription = None
    for one in published:
        with suppress(InvalidRequest):  # the SLA service rejects the event too, or it has no effect there
            subscription = apply_event(subscription, decode_event(one.event.encode()))  # type: ignore[arg-type]
    return subscription


def read_published_histories(
    connection: Connection, ids: Collection[str] | None = None
) -> dict[str, list[HistoryEvent]]:
    """The published events of billing's subscriptions that have an ignored event: all, or those in `ids`."""
    c = published_histories.c
    query = select(published_histories).join(subscriptions, subscriptions.c.subscription == c.subscription)
    rows = connection.execute(query if ids is None else query.where(c.subscription.in_(ids)))
    return {row.subscription: json.decode(row.events, type=list[HistoryEvent]) for row in rows}


def list_mismatches(
    connection: Connection, histories: Mapping[str, Sequence[HistoryEvent]]
) -> Iterator[tuple[str, Mismatch]]:
    """Yields each subscription in `histories` that has a mismatch, with its earliest mismatch."""
    for page in read_subscription_pages(connection, sorted(histories)):
        for id, subscription in page.items():
            if mismatch := next(find_mismatches(subscription, histories[id]), None):
                yield id, mismatch
