"""How much of each subscription's support quota is left."""

from __future__ import annotations

from collections.abc import Callable
from datetime import date, timedelta
from functools import lru_cache
from typing import Any

from sqlalchemy import ColumnElement, Connection, Select, bindparam, case, func, select

from garant.client.support.contacts import RemainingQuota
from services.support.tables import quotas, subscriptions
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from services.support.tickets.subscriptions.plans import (
    is_always_promised,
    list_all_terms,
    plan_on,
    read_plans,
)
from services.support.tickets.subscriptions.successors import find_current_subscription
from shared.calendar import local_date, term_of

_DAY = timedelta(days=1)
_FULL = 1e9
"""The used share of a 0-minute quota that has logged work. It is huge so that such a quota sorts first."""


@lru_cache
def _latest_years(*columns: str, limit: int | None) -> Select[Any]:
    """The query for each subscription's latest quota year. Bind `today`, and a filter value per column."""
    of_wanted = [quotas.c[name] == bindparam(name) for name in columns]
    latest = (
        select(quotas.c.subscription, func.max(quotas.c.year_starts_on).label("year"))
        .where(*of_wanted)
        .group_by(quotas.c.subscription)
        .subquery()
    )
    used, included = quotas.c.used_minutes, quotas.c.quota_minutes
    used_share = case((included > 0, used * 1.0 / included), (used > 0, _FULL), else_=0.0)
    return (
        select(quotas, subscriptions.c.starts_on)
        .join(
            latest,
            (quotas.c.subscription == latest.c.subscription) & (quotas.c.year_starts_on == latest.c.year),
        )
        .outerjoin(subscriptions, subscriptions.c.subscription == quotas.c.subscription)
        .where(subscriptions.c.ends_on.is_(None) | (subscriptions.c.ends_on > bindparam("today")))
        .where(*of_wanted)
        .order_by(used_share.desc(), included - used, quotas.c.subscription)
        .limit(limit)
    )


def list_remaining_quotas(
    connection: Connection,
    now: int,
    *,
    account: str | None = None,
    subscription: str | None = None,
    limit: int | None = None,
) -> list[RemainingQuota]:
    """The quota of each running subscription's latest year, most used first, optionally filtered by `account`
    or `subscription`. A subscription whose current year has no quota is left out."""
    versions = accepted_terms(connection)
    today, lists_all = local_date(now, versions.zone), is_always_promised(versions, "quota")
    given = {"account": account, "subscription": subscription}
    wanted = {name: value for name, value in given.items() if value is not None}
    query = _latest_years(*wanted, limit=limit if lists_all else None)
    rows = connection.execute(query, {**wanted, "today": today})
    found = [
        RemainingQuota(
            account=row.account,
            subscription=row.subscription,
            year_starts_on=row.year_starts_on,
            year_ends_on=term_of(row.year_starts_on, row.starts_on or row.year_starts_on, 12)[1],
            quota_minutes=row.quota_minutes,
            used_minutes=row.used_minutes,
            left_minutes=row.quota_minutes - row.used_minutes,
            warned_percent=max((int(percent) for percent in row.warned.split(",") if percent), default=None),
        )
        for row in rows
        if versions.is_promised_on(row.year_starts_on)
    ]
    if lists_all:
        return found
    chosen = (subscriptions.c[name] == value for name, value in wanted.items())
    has_quota = read_quota_promises(connection, *chosen)
    # If the SLA service counts a quota in the current year, trust that over the terms known here.
    return [
        one
        for one in found
        if (today < one.year_ends_on and (one.quota_minutes or one.used_minutes))
        or has_quota(one.subscription, today)
    ][:limit]


def has_quota_on(connection: Connection, subscription: str | None, day: date) -> bool:
    """Whether a support quota applies to work on `day`. After the end of `subscription`, that is the quota of
    its successor."""
    versions = accepted_terms(connection)
    current = find_current_subscription(connection, subscription, day)
    # Only the SLA service knows whether terms with an amount for each currency list this subscription's.
    if any(terms.quota and terms.quota.per_hour for terms in list_all_terms(versions)):
        is_opened = select(quotas).filter_by(subscription=current).exists()
        if not connection.scalar(select(is_opened)):
            return False
    return read_quota_promises(connection, subscriptions.c.subscription == current)(current, day)


def read_quota_promises(
    connection: Connection, *criteria: ColumnElement[bool]
) -> Callable[[str | None, date], bool]:
    """Returns a function that says whether a subscription has a quota on a date: since its year began, or
    since a change of plan within that year. `criteria` select the subscriptions whose plans are loaded.
    Others get the base terms of that date."""
    versions, all_plans = accepted_terms(connection), read_plans(connection, *criteria)

    def has_quota(subscription: str | None, day: date) -> bool:
        if (plans := all_plans.get(subscription or "")) is None:
            return versions.on(day).terms.quota is not None
        starts_on = min(plans)
        first_day = term_of(max(day, starts_on), starts_on, 12)[0]
        changes = (
            one for one in plans if first_day < one <= day and plans[one] != plan_on(plans, one - _DAY)
        )
        return any(
            versions.on(one).terms.for_plan(plan_on(plans, one)).quota for one in (first_day, *changes)
        )

    return has_quota
