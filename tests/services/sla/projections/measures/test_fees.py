"""The fee that a credit is a share of, the least credit, and days out of service."""

from __future__ import annotations

from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant.terms import BUILT_IN_QUOTA, CreditTerms, Exact, OutageTerms, PerDay
from garant.time import DAY, HOUR
from tests.services.sla.kit.other_terms import promise, run_november, run_quarter, subscribed, tiers, uptime
from tests.services.sla.kit.story import changed, granted, lasting, months, totals

TEN_PERCENT = uptime(credit=tiers(("99.9", "10")))
OUTAGE = lasting("2026-11-20 23:00", 2 * HOUR)


@pytest.mark.parametrize(
    ("fee", "starts_on", "total"),
    [
        ("days", "2026-10-03", "124.73"),
        ("days", "2026-10-12", "123.52"),
        ("price", "2026-10-03", "125.00"),
        ("price", "2026-10-12", "125.00"),
    ],
)
def test_only_the_basis_price_is_the_same_whenever_the_billing_period_starts(fee, starts_on, total):
    story = run_november(
        promise(TEN_PERCENT, credits=CreditTerms(fee)), OUTAGE, starts_on=starts_on, price="1250.00"
    )
    assert totals(story.emitted) == {"S-1/uptime/2026-11": total}


def test_each_day_has_the_price_in_force():
    terms, rise = promise(TEN_PERCENT, credits=CreditTerms("price")), changed("2026-11-21", price="18000.00")
    (credit,) = granted(run_november(terms, OUTAGE, before=[rise], term="quarter", price="9000.00").emitted)
    assert (credit.total, credit.calculation["fee"], credit.calculation["fee_basis"]) == (
        40_000,
        "4000",
        "price",
    )


@pytest.mark.parametrize(("minimum", "paid"), [("299.99", ["300.00"]), ("300", [])])
def test_a_credit_has_to_be_above_the_minimum(minimum, paid):
    story = run_november(promise(TEN_PERCENT, credits=CreditTerms(minimum=Decimal(minimum))), OUTAGE)
    assert [*totals(story.emitted).values()] == paid


@pytest.mark.parametrize(("whole", "percent"), [(False, "99.444"), (True, "99.722")])
def test_days_out_of_service_can_count_as_up_but_have_no_fee(whole, percent):
    story = run_november(promise(replace(TEN_PERCENT, whole_period=whole)), OUTAGE, starts_on="2026-11-16")
    assert months(story.emitted)[0].uptime_percent == percent
    assert totals(story.emitted) == {"S-1/uptime/2026-11": "150.00"}


def test_a_whole_quarter_includes_the_months_before_the_service():
    story = run_quarter(promise(uptime(period="quarter", whole_period=True)), starts_on="2026-11-16")
    assert months(story.emitted)[-1].quarter.window_ms == 92 * DAY + HOUR


@pytest.mark.parametrize(
    ("even_if_met", "minutes", "paid"), [(False, 5, []), (True, 5, ["300.00"]), (True, 120, [])]
)
def test_a_percentage_for_each_date_can_be_paid_in_a_month_that_was_met(even_if_met, minutes, paid):
    rule = PerDay(minutes, percent_of_fee=Decimal(5), even_if_met=even_if_met)
    story = run_november(promise(uptime(credit=rule, target_percent=Decimal(99))), OUTAGE)
    assert [*totals(story.emitted).values()] == paid


@pytest.mark.parametrize(("minutes", "cause"), [(59, "outage"), (60, "uptime")])
def test_the_minutes_of_a_long_outage_are_added_to_its_hours(minutes, cause):
    story = run_november(promise(outage=OutageTerms(1, Exact(), minutes)), OUTAGE)
    assert [credit.cause for credit in granted(story.emitted)] == [cause]


@pytest.mark.parametrize(("currency", "quota"), [("CHF", [180]), ("EUR", [])])
def test_only_a_listed_currency_buys_support_hours(currency, quota):
    story = subscribed(promise(quota=replace(BUILT_IN_QUOTA, per_hour={currency: Decimal(12_000)})))
    assert [year.quota_minutes for year in story.emitted] == quota
