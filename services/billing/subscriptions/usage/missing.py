"""Finds the months whose credits may be too low, because nobody has entered their usage fee.

A subscription is expected to have usage in a period if it had a usage fee above 0 before the period's end.
Once the vendor has entered any usage fee, usage is also expected in every month with a price of 0.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from datetime import date
from typing import Any, NamedTuple

from sqlalchemy import CompoundSelect, Connection, Row, func, select, union

from garant.client.billing.usage import UsageMonth
from garant.terms import Tiers
from garant.time import DAY, HOUR, MINUTE
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import ENDS_LONGER_PERIOD, read_longer_period
from services.billing.subscriptions.plans import terms_on
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscription_pages
from services.billing.tables import closed_months, ledger_entries, subscription_events, usage_fees
from shared.calendar import CalendarPeriod, month_of
from shared.terms.credit_periods import credit_day, period_length
from shared.terms.versions import TermsVersions

MAX_USAGE_WAIT_MS = 10 * DAY
"""How long an email waits for a usage fee."""
_MAX_REVISION_WAIT_MS = HOUR
"""How long to wait for a credit's revision after a usage fee. A fee that changes nothing causes no event."""

CreditPeriod = tuple[str, CalendarPeriod]
"""A subscription's id and a calendar period. Credits for that period may depend on its usage fees."""

_fee, _month, _entry, _event = usage_fees.c, closed_months.c, ledger_entries.c, subscription_events.c
HAS_USAGE = select(usage_fees).exists()
_WAS_FREE = select(_event.subscription).where(_event.event.contains('"price":"0.00"'))
_MAY_HAVE_USAGE = union(select(_fee.subscription), _WAS_FREE)
_FIRST_FEES = (
    select(_fee.subscription, func.min(_fee.month)).where(_fee.amount > 0).group_by(_fee.subscription)
)
_MAYBE_EARNED = select(closed_months).where(
    _month.met.is_(False)
    | ENDS_LONGER_PERIOD
    | ((_month.down_ms > 0) & _WAS_FREE.where(_event.subscription == _month.subscription).exists())
)
_CREDITED = (
    select(_entry.subscription, _entry.cause, _entry.period, func.max(_entry.booked_at).label("booked_at"))
    .where(_entry.kind == "credit")
    .group_by(_entry.subscription, _entry.cause, _entry.period)
    .having(func.sum(_entry.amount) > 0)
)


class _NeededFee(NamedTuple):
    """A month whose usage fee can affect the credits of `period`. `revised_at` is when those credits were
    last revised (ms), or 0 if there are none. `fee` is the month's row of `usage_fees`, if any."""

    subscription: Subscription
    period: CalendarPeriod
    month: date
    revised_at: int
    fee: Row[Any] | None


def list_missing_usage(connection: Connection, today: date) -> list[UsageMonth]:
    """Lists past months that lack a usage fee, if their SLA period missed the target or earned a credit."""
    missing = {
        (one.subscription.id, one.month): one.subscription.started.account
        for one in _find_needed_fees(connection, _MAY_HAVE_USAGE)
        if one.fee is None and one.month < month_of(today)
    }
    return [
        UsageMonth(account=account, subscription=id, month=f"{month:%Y-%m}")
        for (id, month), account in sorted(missing.items())
    ]


def find_awaited_usage(connection: Connection, ids: Collection[str], now: int) -> dict[CreditPeriod, int]:
    """Finds the periods of the subscriptions `ids` whose credits still await a usage fee, and maps each to
    the time to check again (ms). A credit waits if the fee is missing, or if it was just entered and the
    revised credit is not booked yet. The current month counts too."""
    awaited: dict[CreditPeriod, int] = {}
    for subscription, period, _, revised_at, fee in _find_needed_fees(connection, list(ids)):
        if fee is None:  # `store_usage` wakes the emails sooner
            awaited[subscription.id, period] = now + HOUR
        elif fee.amount and max(revised_at, now - _MAX_REVISION_WAIT_MS) < fee.recorded_at:
            awaited.setdefault((subscription.id, period), now + MINUTE)
    return awaited


def usage_period(subscription: str, cause: str, period: str, zone: str) -> CreditPeriod | None:
    """Returns the subscription and period whose usage fees can affect a credit. Returns None for goodwill."""
    if cause == "goodwill" or (day := credit_day(period, zone)) is None:
        return None
    return subscription, CalendarPeriod(month_of(day), period_length(period))


def _find_needed_fees(connection: Connection, ids: list[str] | CompoundSelect[str]) -> Iterator[_NeededFee]:
    if not connection.scalar(select(HAS_USAGE)):
        return
    versions, revised = accepted_terms(connection), dict[CreditPeriod, int]()
    for row in connection.execute(_CREDITED.where(_entry.subscription.in_(ids))):
        if key := usage_period(row.subscription, row.cause, row.period, versions.zone):
            revised[key] = max(revised.get(key, 0), row.booked_at)
    closed = connection.execute(_MAYBE_EARNED.where(_month.subscription.in_(ids))).all()
    involved = {id for id, _ in revised} | {row.subscription for row in closed}
    known = {id: one for page in read_subscription_pages(connection, [*involved]) for id, one in page.items()}
    for row in closed:
        if row.subscription in known and versions.is_promised(row.terms):
            for period in _find_earning_periods(row, known[row.subscription], versions):
                revised.setdefault((row.subscription, period), 0)
    first_fees = dict(connection.execute(_FIRST_FEES.where(_fee.subscription.in_(ids))).all())
    months = {month for _, period in revised for month in period.months}
    entered = select(usage_fees).where(_fee.subscription.in_(ids), _fee.month.in_(months))
    fees: dict[tuple[str, date], Any] = {
        (one.subscription, one.month): one for one in connection.execute(entered)
    }
    for (id, period), revised_at in revised.items():
        for month in period.months if id in known else ():
            is_expected = first_fees.get(id, date.max) < period.end or _is_free(known[id], month)
            if is_expected and known[id].runs_in(month):
                yield _NeededFee(known[id], period, month, revised_at, fees.get((id, month)))


def _is_free(subscription: Subscription, month: date) -> bool:
    return not subscription.price_on(max(month, subscription.started.starts_on))


def _find_earning_periods(
    closed: Any, subscription: Subscription, versions: TermsVersions
) -> Iterator[CalendarPeriod]:
    """Yields the periods that may earn a credit, judging by the `closed` month's figures. If the price is 0,
    the ledger has no outage credit until a usage fee is known, so the month's downtime is checked instead."""
    month = CalendarPeriod(closed.month, "month")
    period, figures = read_longer_period(closed) or (month, closed)
    terms = terms_on(subscription, closed.month, versions).terms
    pays_nothing = terms.uptime and terms.uptime.credit == Tiers(())
    if figures.met is False and not pays_nothing:
        yield period
    if terms.outage and closed.down_ms > terms.outage.longer_than_ms and _is_free(subscription, closed.month):
        yield month
