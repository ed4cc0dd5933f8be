"""Breaks down three totals in a credit's calculation: the fee, the fee that the cap is based on, and the part
of the cap that earlier credits have used."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date, timedelta
from typing import Any

from garant.client.status.explanations import CapDetails, EarlierCredit, FeeLine
from garant.events import Credit
from services.audit.explanations.recalculation import key_of
from services.audit.figures.period_figures import month_of_period
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.fees import fee_parts
from services.sla.projections.measures.subscriptions import days_in_service, usage_between
from shared.calendar import day_start, next_month, term_of
from shared.terms.credit_periods import is_credit_promised, period_dates

_DAY = timedelta(days=1)


def derive_fee(view: SubscriptionView, credit: Credit) -> tuple[FeeLine, ...]:
    """Returns the parts of the fee that a credit is a percentage of. Empty for any other kind of credit."""
    month = month_of_period(credit.period, view.zone)
    first, end = period_dates(credit.period) or (month, next_month(month))
    return tuple(_fee_lines(view, credit.calculation, first, end))


def derive_cap(view: SubscriptionView, credit: Credit) -> CapDetails | None:
    """Returns the details of the cap that has lowered a credit, or None if no cap has."""
    cap, own, subscription = credit.calculation.get("cap"), key_of(view, credit.credit), view.subscription
    if cap is None or own is None:
        return None
    first, end = date.fromisoformat(cap["from"]), date.fromisoformat(cap["until"])
    used_by = (
        EarlierCredit(f"{credit.subscription}/{key.cause}/{key.name}", key.cause, key.period, granted.total)
        for key, granted in sorted(granted_credits(view))
        if cap["per"] != "outage" and granted.total and day_start(first, view.zone) <= key.at and key < own
        if is_credit_promised(view.terms, key.period, subscription.starts_on)
    )
    return CapDetails(tuple(_fee_lines(view, cap, first, end)), tuple(used_by))


def _fee_lines(view: SubscriptionView, share: dict[str, Any], first: date, end: date) -> Iterator[FeeLine]:
    subscription, basis = view.subscription, share.get("fee_basis", "days")
    for part in fee_parts(subscription, first, end, basis) if "fee" in share else ():
        if not part.price and "usage" in share:
            continue
        billed_from = term_of(part.first, subscription.starts_on, subscription.term_months)[0]
        last = part.first + (part.days - 1) * _DAY
        rate = part.price, part.months, part.days, part.of_days
        yield FeeLine(
            part.first, last, *rate, billed_from if basis == "days" else None, str(part.exact / 100)
        )
    for month, usage in sorted((subscription.usage or {}).items()) if "usage" in share else ():
        since, until = view.first_day(max(first, month)), min(end, next_month(month))
        if usage.amount and (days := days_in_service(subscription, since, until)):
            rate = usage.amount, 1, days, days_in_service(subscription, month, next_month(month))
            exact = usage_between(subscription, since, until) / 100
            yield FeeLine(since, since + (days - 1) * _DAY, *rate, None, str(exact), is_usage=True)
