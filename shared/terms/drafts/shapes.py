"""Typical kinds of SLA ("shapes"), as ready-made terms to start from."""

from __future__ import annotations

from decimal import Decimal

from msgspec.structs import replace

from garant.money import UNITS_PER_EURO
from garant.terms import (
    BUILT_IN,
    BUILT_IN_SUPPORT,
    BUILT_IN_UPTIME,
    Allowances,
    Cap,
    Claim,
    CreditTerms,
    Exact,
    FirstResponseTerms,
    Maintenance,
    MaintenanceLimit,
    Plan,
    Terms,
    Tier,
    Tiers,
    UptimeTerms,
)
from shared.user_input.holiday_lines import Holiday


def _tiered(target_percent: str, count: int = 3) -> UptimeTerms:
    tiers = ((target_percent, 10), ("99", 25), ("95", 50))[:count]
    return replace(
        BUILT_IN_UPTIME,
        target_percent=Decimal(target_percent),
        maintenance=Maintenance(excluded=True, notice_hours=48),
        credit=Tiers(tuple(Tier(Decimal(below), Decimal(percent)) for below, percent in tiers)),
    )


def _everywhere(*allowances: str) -> FirstResponseTerms:
    return FirstResponseTerms(Allowances(*allowances), Allowances(*allowances))


_ON_CLAIM = CreditTerms("price", Claim(within_days=30), caps=(Cap("period", percent_of_fee=Decimal(50)),))
_OFFICE_SUPPORT = replace(BUILT_IN_SUPPORT, first_response=_everywhere("2h", "4h", "1bd", "2bd"))
_SUPPORT_AROUND_THE_CLOCK = replace(
    BUILT_IN_SUPPORT, first_response=_everywhere("30m", "2h", "4h", "1bd"), always_open=("down", "serious")
)
_QUARTERLY = replace(
    BUILT_IN_UPTIME,
    target_percent=Decimal("99.9"),
    period="quarter",
    maintenance=Maintenance(excluded=True, notice_hours=48, limit=MaintenanceLimit(hours=12, per="quarter")),
    credit=Exact(times=Decimal(10)),
)
_PLANS = {
    "starter": Plan(uptime=None),
    "enterprise": Plan(uptime=_tiered("99.95"), support=_SUPPORT_AROUND_THE_CLOCK),
}

SHAPES = {
    "built-in": BUILT_IN,
    "simple": Terms(BUILT_IN.zone, _tiered("99.9", count=2), None, None, None, CreditTerms("price")),
    "tiers": Terms(BUILT_IN.zone, _tiered("99.9"), None, None, None, _ON_CLAIM),
    "plans": Terms(BUILT_IN.zone, _tiered("99.9"), None, _OFFICE_SUPPORT, None, _ON_CLAIM, _PLANS),
    "quarterly": Terms(BUILT_IN.zone, _QUARTERLY, None, None, None, CreditTerms("price")),
}


def shape_terms(shape: str, zone: str = BUILT_IN.zone, currency: str = "") -> Terms:
    """The terms of one of the SHAPES, in a time zone, with a support quota that suits the currency."""
    quota, units = SHAPES[shape].quota, UNITS_PER_EURO.get(currency, 1)
    quota = quota and replace(quota, chf_per_hour=Decimal(1_000 * units))
    return replace(SHAPES[shape], zone=zone, quota=quota)


def with_holidays(terms: Terms, holidays: tuple[Holiday, ...]) -> Terms:
    """Returns `terms` with the support holidays of the base and of every plan replaced by `holidays`."""
    plans = {
        name: replace(plan, support=replace(plan.support, holidays=holidays)) if plan.support else plan
        for name, plan in terms.plans.items()
    }
    return replace(terms, support=terms.support and replace(terms.support, holidays=holidays), plans=plans)
