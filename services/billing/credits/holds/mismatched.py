"""Finds the credits that rest on a price, billing period or date that billing does not have."""

from __future__ import annotations

from calendar import monthrange
from collections.abc import Sequence
from contextlib import suppress
from datetime import date, timedelta
from fractions import Fraction
from typing import Any

from sqlalchemy import Connection

from garant.events import Credit
from garant.events.billing import GoodwillRevision
from garant.money import round_half_up
from services.billing.subscriptions.mismatches import Mismatch, find_mismatches, read_published_histories
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscriptions
from shared.calendar import period_containing, term_length, term_of
from shared.terms.credit_periods import credit_day, period_length
from shared.terms.versions import TermsVersions

_Spans = list[tuple[date, date]]
"""Each span has a first day, and the day after the last."""
_DAY = timedelta(days=1)


def rest_on_mismatches(
    connection: Connection, credits: Sequence[Credit], terms: TermsVersions
) -> list[Mismatch | bool]:
    """Returns for each revision the present mismatch that it rests on. Without one, returns whether billing's
    prices give another total: the SLA service is then about to revise the credit."""
    histories = read_published_histories(connection, {one.subscription for one in credits})
    known = read_subscriptions(connection, list(histories)) if histories else {}

    def find(credit: Credit) -> Mismatch | bool:
        subscription, day = known.get(credit.subscription), credit_day(credit.period, terms.zone)
        if subscription is None or day is None or isinstance(credit, GoodwillRevision):
            return False
        period, figures = period_containing(day, period_length(credit.period)), credit.calculation
        days, capped = (period.first, period.end), _days_of_cap_fees(credit, day, subscription, terms)
        with suppress(LookupError, TypeError, ValueError, ZeroDivisionError):  # no schema checks the figures
            rated = [date.fromisoformat(str(line["date"])) for line in figures.get("days", ())]
            priced = capped + ([(one, one + _DAY) for one in rated] or [days])
            for one in find_mismatches(subscription, histories[subscription.id]):
                spans = priced if one.field == "price" else [*priced, days]
                if any(one.since < end and first < one.until for first, end in spans):
                    return one
            total = round_half_up(Fraction(figures["exact"]) * 100 * _fee_ratio(figures, subscription, *days))
            if cap := figures.get("cap"):
                days = date.fromisoformat(cap["from"]), date.fromisoformat(cap["until"])
                return total < credit.total or _fee_ratio(cap, subscription, *days) != 1
            return total != credit.total
        return False

    return list(map(find, credits))


def _fee_ratio(figures: dict[str, Any], subscription: Subscription, first: date, end: date) -> Fraction:
    """Divides the fee at billing's prices by the fee that the `figures` of a credit or cap state. The amount
    is proportional to that fee. The figures have daily rates, or one fee for the days in [first, end)."""

    def rate(day: date) -> Fraction:
        start, months = subscription.started.starts_on, subscription.term_months
        by_month = months * monthrange(day.year, day.month)[1] if "fee_basis" in figures else None
        price = subscription.price_on(day) if subscription.runs_on(day) else 0
        return Fraction(price, 100 * (by_month or term_length(day, start, months)))

    if "fee" in figures:
        fixed = sum(rate(first + n * _DAY) for n in range((end - first).days))
        fee = fixed / Fraction(figures.get("mean_of_months", 1)) + Fraction(figures.get("usage", 0))
        return fee / Fraction(figures["fee"])
    in_billing = stated = Fraction(0)
    for line in figures["days"]:
        share = Fraction(line.get("down_ms", 1), line.get("of_ms", 1))
        usage = Fraction(line.get("usage", 0)) / line.get("usage_days", 1)
        stated += share * (Fraction(line["price"]) / line["term_days"] + usage)
        in_billing += share * (rate(date.fromisoformat(str(line["date"]))) + usage)
    return in_billing / stated


def _days_of_cap_fees(credit: Credit, day: date, subscription: Subscription, terms: TermsVersions) -> _Spans:
    """The days whose fee sets each cap of a credit that is dated `day`. They come from the terms, because
    the calculation omits a cap that a wrong price has raised above the credit."""
    plan, spans = credit.calculation.get("plan"), []
    for used in (one.for_plan(plan).terms for one in terms.accepted if one.version == credit.terms):
        period = period_containing(day, used.uptime.period if used.uptime else "month")
        reach = {
            "outage": (day - 30 * _DAY, day + _DAY),
            "period": (period.first, period.end),
            "term": term_of(day, subscription.started.starts_on, subscription.term_months),
            "12-months": (period.first - 366 * _DAY, period.end),
        }
        spans += [reach[cap.per] for cap in used.credits.caps]
    return spans
