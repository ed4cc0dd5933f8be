"""Finds the months whose credits may be too low, because nobody has entered their usage fee."""

from __future__ import annotations

from datetime import date

from sqlalchemy import Connection, func, select

from garant.client.billing.usage import UsageMonth
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import ENDS_LONGER_PERIOD, read_longer_period
from services.billing.subscriptions.store import read_subscription_pages
from services.billing.tables import closed_months, ledger_entries, usage_fees
from shared.calendar import CalendarPeriod, month_of
from shared.terms.credit_periods import credit_day, period_length

_fee, _month, _entry = usage_fees.c, closed_months.c, ledger_entries.c
_FIRST_FEES = (
    select(_fee.subscription, func.min(_fee.month)).where(_fee.amount > 0).group_by(_fee.subscription)
)
_MAYBE_MISSED = select(closed_months).where(
    _month.subscription.in_(select(_fee.subscription)), _month.met.is_(False) | ENDS_LONGER_PERIOD
)
_CREDITED = (
    select(_entry.subscription, _entry.period)
    .where(
        _entry.subscription.in_(select(_fee.subscription)),
        _entry.kind == "credit",
        _entry.cause != "goodwill",
    )
    .group_by(_entry.subscription, _entry.period)
    .having(func.sum(_entry.amount) > 0)
)


def list_missing_usage(connection: Connection, today: date) -> list[UsageMonth]:
    """Past months of service without a usage fee, in periods that were missed or earned a credit. A period
    counts only if the subscription had a usage fee above 0 before the period's end."""
    first_fees = dict(connection.execute(_FIRST_FEES).all())
    if not first_fees:
        return []
    versions, periods = accepted_terms(connection), set[tuple[str, CalendarPeriod]]()
    for row in connection.execute(_MAYBE_MISSED):
        period, figures = read_longer_period(row) or (CalendarPeriod(row.month, "month"), row)
        if figures.met is False and versions.is_promised(row.terms):
            periods.add((row.subscription, period))
    for id, name in connection.execute(_CREDITED):
        if day := credit_day(name, versions.zone):
            periods.add((id, CalendarPeriod(month_of(day), period_length(name))))
    wanted = {
        (id, month) for id, one in periods if first_fees.get(id, date.max) < one.end for month in one.months
    }
    entered = select(_fee.subscription, _fee.month).where(_fee.month.in_({month for _, month in wanted}))
    wanted -= {(id, month) for id, month in connection.execute(entered)}
    pages = read_subscription_pages(connection, list({id for id, _ in wanted}))
    known = {id: one for page in pages for id, one in page.items()}
    return [
        UsageMonth(account=known[id].started.account, subscription=id, month=f"{month:%Y-%m}")
        for id, month in sorted(wanted)
        if month < month_of(today) and known[id].runs_in(month)
    ]
