"""Stores which subscriptions run, and how much of each quota is used. A repeated event changes nothing."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Any

from msgspec import UNSET
from sqlalchemy import Connection, select, update

from garant import events
from services.support.tables import plan_changes, quotas, subscriptions, target_changes
from shared.database import insert_missing, upsert, upsert_all

QuotaEvent = (
    events.QuotaOpened | events.QuotaChanged | events.QuotaUsed | events.QuotaWarned | events.QuotaRestored
)


def apply_subscription_events(connection: Connection, batch: Sequence[events.SubscriptionEvent]) -> None:
    """Apply subscription events in order, storing consecutive starts together. Changes of price or
    deployment are ignored."""
    c = subscriptions.c
    for _, group in groupby(batch, type):
        started, first_targets = [], []
        for event in group:
            whose: dict[str, Any] = {"subscription": event.subscription, "account": event.account}
            if isinstance(event, events.SubscriptionStarted):
                start = {"language": event.language[:10], "starts_on": event.starts_on, "plan": event.plan}
                started.append(whose | start)
                first_targets.append(whose | {"effective_on": event.starts_on, "targets": event.targets})
            elif isinstance(event, events.SubscriptionCancelled):
                cancelled = (c.subscription == event.subscription) & (c.account == event.account)
                end = {"ends_on": event.ends_on, "successor": event.successor}
                connection.execute(update(subscriptions).where(cancelled).values(end))
            else:
                whose["effective_on"] = event.effective_on
                if event.plan is not UNSET:
                    upsert(connection, plan_changes, whose | {"plan": event.plan})
                if isinstance(event.targets, tuple):
                    upsert(connection, target_changes, whose | {"targets": event.targets})
        insert_missing(connection, subscriptions, started)
        insert_missing(connection, target_changes, first_targets)


def apply_quota_events(connection: Connection, batch: Sequence[QuotaEvent]) -> None:
    """Apply quota events in order, with two SQL statements for the whole batch."""
    c = quotas.c
    years = select(c.subscription, c.year_starts_on, c.warned)
    stored = connection.execute(years.where(c.subscription.in_({one.subscription for one in batch})))
    percents = {(id, year): {int(one) for one in text.split(",") if one} for id, year, text in stored}
    rows = []
    for event in batch:
        warned = percents.setdefault((event.subscription, event.year_starts_on), set())
        match event:
            case events.QuotaRestored():
                warned.discard(event.percent)
            case events.QuotaWarned():
                warned.add(event.percent)
        rows.append(
            {
                "subscription": event.subscription,
                "year_starts_on": event.year_starts_on,
                "account": event.account,
                "quota_minutes": event.quota_minutes,
                "used_minutes": event.used_minutes,
                "warned": ",".join(str(percent) for percent in sorted(warned)),
            }
        )
    upsert_all(connection, quotas, rows)
