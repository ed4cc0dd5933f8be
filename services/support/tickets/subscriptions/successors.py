"""Which subscription continues one that has ended, by the same rule as in the SLA service."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from datetime import date, timedelta

from sqlalchemy import ColumnElement, Connection, select

from services.support.tables import subscriptions, target_changes
from shared.terms.plans import ByDate
from shared.terms.successors import Service, list_successors

type FollowSuccessors = Callable[[str | None, date], str | None]
"""Returns the successor that has taken over from a subscription by a date, or else that subscription."""


def read_successors(connection: Connection, *criteria: ColumnElement[bool]) -> FollowSuccessors:
    """Reads the successors of the rows of `subscriptions` that meet the criteria."""
    s, c = subscriptions.c, target_changes.c
    is_ending = (*criteria, s.ends_on.is_not(None))
    since = connection.scalar(select(s.ends_on).where(*is_ending).order_by(s.ends_on).limit(1))
    if since is None:
        return lambda subscription, _: subscription
    rows = connection.execute(
        select(s.account, s.subscription, s.starts_on, s.ends_on, s.successor, c.effective_on, c.targets)
        .outerjoin(target_changes, (c.subscription == s.subscription) & (c.account == s.account))
        .where(s.account.in_(select(s.account).where(*is_ending).correlate(None)))
        .where((s.ends_on >= since) | (s.starts_on >= since - timedelta(days=1)))
    )
    known: dict[str | None, tuple[str, Service]] = {}
    candidates: dict[tuple[str, date], list[Service]] = defaultdict(list)
    by_id = sorted(rows, key=lambda row: row.subscription)  # PostgreSQL would sort by its locale
    for account, name, starts_on, ends_on, successor, effective_on, targets in by_id:
        if name not in known:
            # Until `fill_targets` has run, a placeholder keeps this subscription from seeming support-only.
            unknown = ByDate[tuple[str, ...]]([starts_on], [(f"unknown targets of {name}",)])
            known[name] = account, Service(starts_on, ends_on, unknown, name, successor)
            for day in (starts_on, starts_on + timedelta(days=1)):
                candidates[account, day].append(known[name][1])
        if effective_on is not None:
            known[name][1].targets.change(effective_on, tuple(targets))

    def follow(subscription: str | None, day: date) -> str | None:
        if subscription not in known:
            return subscription
        account, first = known[subscription]
        found = list_successors(
            first, lambda end, named: (s for s in candidates[account, end] if named in (None, s.subscription))
        )
        return next((name for name in reversed(found) if found[name] <= day), subscription)

    return follow


def find_current_subscription(connection: Connection, subscription: str | None, day: date) -> str | None:
    """The successor that has taken over from `subscription` by `day`, or else that subscription."""
    has_ended = subscriptions.c.subscription == subscription, subscriptions.c.ends_on <= day
    return read_successors(connection, *has_ended)(subscription, day)


def are_joined(connection: Connection, first: str | None, second: str | None, day: date = date.max) -> bool:
    """Whether two subscriptions are the same, or have been continued as the same subscription by `day`."""
    return len({find_current_subscription(connection, one, day) for one in {first, second}}) == 1
