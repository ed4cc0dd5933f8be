"""Computes the credit for downtime, by started day, by hour or by millisecond.

Amounts are exact fractions until `credit_amount` rounds the total.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import Any

from msgspec import Struct

from garant.money import Amount, format_amount, format_exact, round_half_up
from garant.terms import BUILT_IN, CreditTerms, Exact
from garant.time import DAY
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.spans import by_date
from services.sla.projections.measures.subscriptions import daily_rate, days_in_service, term_days
from services.sla.projections.measures.timeline import NEVER
from shared import calendar
from shared.terms.versions import TermsVersion

DownSpan = tuple[int, int]
"""A stretch of downtime: (start, end), both in ms."""


class CreditAmount(Struct, frozen=True):
    """The total of a credit, the version of the terms it was computed by, and the calculation."""

    total: Amount
    terms: str
    calculation: dict[str, Any]
    rules: CreditTerms = BUILT_IN.credits


def total_ms(spans: Iterable[DownSpan]) -> int:
    return sum(end - start for start, end in spans)


def clip(spans: Iterable[DownSpan], start: int, end: int) -> list[DownSpan]:
    """The parts of `spans` inside [start, end)."""
    return [(max(a, start), min(b, end)) for a, b in spans if a < end and b > start]


def subtract(spans: list[DownSpan], others: list[DownSpan]) -> list[DownSpan]:
    """The parts of `spans` outside all `others`."""
    for start, end in others:
        spans = clip(spans, -NEVER, start) + clip(spans, end, NEVER)
    return spans


def by_started_day(view: SubscriptionView, spans: list[DownSpan]) -> tuple[Fraction, list[dict[str, Any]]]:
    """Credits one daily rate for each started 24 hours of downtime: 30 hours earn two daily rates.

    Each 24 hours use the rate of the local date on which they begin. Returns the exact amount in hundredths
    of the currency unit, and one line of the credit's `calculation` for each daily rate.
    """
    exact, lines = Fraction(0), []
    counted_ms, next_day_ms = 0, 0
    for start, end in spans:
        while next_day_ms < counted_ms + end - start:
            day = calendar.local_date(start + next_day_ms - counted_ms, view.zone)
            exact += daily_rate(view.subscription, day)
            lines.append(rate_line(view, day))
            next_day_ms += DAY
        counted_ms += end - start
    return exact, lines


def by_millisecond(view: SubscriptionView, spans: list[DownSpan]) -> tuple[Fraction, list[dict[str, Any]]]:
    """Credits the exact length of the downtime: six hours on a 24-hour day earn a quarter of that day's daily
    rate.

    Returns the unrounded amount in hundredths of the currency unit, and one line of the credit's
    `calculation` for each local date.
    """
    exact, lines = Fraction(0), []
    for day, ms in downtime_by_date(spans, view.zone).items():
        of_ms = calendar.next_day_start(day, view.zone) - calendar.day_start(day, view.zone)
        exact += daily_rate(view.subscription, day) * Fraction(ms, of_ms)
        lines.append({**rate_line(view, day), "down_ms": ms, "of_ms": of_ms})
    return exact, lines


def by_exact_rule(
    view: SubscriptionView, spans: list[DownSpan], rule: Exact
) -> tuple[Fraction, dict[str, Any]]:
    """Credits the fee for the exact length of the downtime, multiplied by `rule.times`.

    Returns the exact amount in hundredths, and the fields that explain it in the credit's `calculation`.
    """
    exact, lines = by_millisecond(view, spans)
    if rule.times == 1:
        return exact, {"days": lines}
    return exact * Fraction(rule.times), {"days": lines, "times": str(rule.times)}


def by_hours(view: SubscriptionView, days: Iterable[date], hours: Decimal) -> tuple[Fraction, dict[str, Any]]:
    """Credits `hours` hours of the fee for each of `days`. An hour is a 24th of that day's daily rate.

    Returns the exact amount in hundredths, and the fields that explain it in the credit's `calculation`.
    """
    days = list(days)
    an_hour = sum((daily_rate(view.subscription, day) for day in days), Fraction(0)) * Fraction(1, 24)
    return an_hour * Fraction(hours), {
        "hours_of_fee": str(hours),
        "days": [rate_line(view, day) for day in days],
    }


def downtime_by_date(spans: Iterable[DownSpan], zone: str) -> dict[date, int]:
    """The downtime (ms) on each local date that has any."""
    down_ms: dict[date, int] = {}
    for start, end in spans:
        for day, since, until in by_date(start, end, zone):
            down_ms[day] = down_ms.get(day, 0) + until - since
    return down_ms


def settlement_fields(version: TermsVersion, last_day: date) -> dict[str, Any]:
    """Returns the fields of a credit's `calculation` that billing needs in order to settle the credit.

    They name the plan, the last date for a claim, and whether the credit is forfeited when the subscription
    ends. The time for a claim runs from `last_day`, on which the credit's period or outage ended.
    """
    rules = version.terms.credits
    settlement: dict[str, Any] = {} if version.plan is None else {"plan": version.plan}
    if rules.claim is not None:
        until = rules.claim.deadline(last_day)
        settlement["claim"] = {"until": None if until is None else str(until)}
    if rules.at_end != "owed":
        settlement["at_end"] = rules.at_end
    return settlement


def rate_line(view: SubscriptionView, day: date) -> dict[str, Any]:
    """Returns the inputs of the daily rate of `day`, for a credit's `calculation`: the price, and the days of
    the billing period. A month with a usage fee also gets `usage` and `usage_days`, its days in service."""
    subscription = view.subscription
    price = subscription.prices.on(day)
    line = {"date": day, "price": format_amount(price), "term_days": term_days(subscription, day)}
    if (
        subscription.usage
        and (usage := subscription.usage.get(month := calendar.month_of(day)))
        and usage.amount
    ):
        days = days_in_service(subscription, month, calendar.next_month(month))
        line |= {"usage": format_amount(usage.amount), "usage_days": days}
    return line


def credit_amount(
    exact: Fraction, terms: str, calculation: dict[str, Any], rules: CreditTerms = BUILT_IN.credits
) -> CreditAmount:
    """Rounds the `exact` amount (hundredths) half up, and returns it as the total of a credit.

    A total that is not above the terms' minimum becomes 0. The unrounded amount is added to the calculation,
    in currency units rather than hundredths.
    """
    total, calculation = round_half_up(exact), {**calculation, "exact": format_exact(exact)}
    if rules.minimum and 0 < total <= rules.minimum * 100:
        total, calculation["minimum"] = Amount(0), str(rules.minimum)
    return CreditAmount(total, terms, calculation, rules)


def no_credit(terms: str) -> CreditAmount:
    """Returns an amount of 0, for a credit that was not earned or has to be withdrawn."""
    return CreditAmount(Amount(0), terms, {"rule": "none", "exact": "0"})


def cut_out(spans: list[tuple[int, int]], start: int, end: int) -> list[tuple[int, int]]:
    """The parts of `spans` outside [start, end)."""
    return clip(spans, -NEVER, start) + clip(spans, end, NEVER)
