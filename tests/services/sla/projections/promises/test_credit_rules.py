"""The ways to calculate a credit that other vendors' pages have, and what billing is told with it."""

from __future__ import annotations

from decimal import Decimal

import pytest

from garant.terms import Claim, CreditTerms, Exact, OutageTerms, PerDay, Plan, StartedDay, Tier, Tiers
from tests.services.sla.kit.other_terms import promise, run_november, subscribed, tiers, uptime
from tests.services.sla.kit.story import cancelled, changed, credits, granted, months, totals

SIX_HOURS = "2026-11-10 06:00", "2026-11-10 12:00"
NOVEMBER = "S-1/uptime/2026-11"
PER_DAY = uptime(credit=PerDay(longer_than_minutes=5, hours_of_fee=Decimal(12)))


def test_exact_pays_so_many_times():
    story = run_november(promise(uptime(credit=Exact(Decimal("2.5")))), SIX_HOURS)
    assert totals(story.emitted) == {NOVEMBER: "62.50"}


def test_so_does_an_outage_credit():
    story = run_november(promise(outage=OutageTerms(4, Exact(Decimal(10)))), SIX_HOURS)
    assert totals(story.emitted) == {"S-1/outage/2026-11-10T05:00:00.000Z": "250.00"}


def test_a_tier_pays_hours_at_the_rate_of_the_first_day():
    rule = Tiers((Tier(Decimal("99.9"), hours_of_fee=Decimal(36)), Tier(Decimal(95), Decimal(50))))
    story = run_november(
        promise(uptime(credit=rule)), SIX_HOURS, before=[changed("2026-11-02", price="9000.00")]
    )
    assert totals(story.emitted) == {NOVEMBER: "150.00"}


def test_without_tiers_a_missed_promise_earns_nothing():
    story = run_november(promise(uptime(credit=tiers())), SIX_HOURS)
    assert ([month.met for month in months(story.emitted)], totals(story.emitted)) == ([False], {})


def test_per_day_pays_each_date_once_at_its_own_rate():
    story = run_november(
        promise(PER_DAY),
        ("2026-11-03 10:00", "2026-11-03 10:05"),  # not longer than five minutes
        ("2026-11-10 08:00", "2026-11-10 09:00"),
        ("2026-11-10 23:57", "2026-11-11 00:03"),
        ("2026-11-20 23:00", "2026-11-21 00:00"),  # ends as the next date begins
        before=[changed("2026-11-11", price="6000.00")],
    )
    (credit,) = granted(story.emitted)
    assert [str(day["date"]) for day in credit.calculation["days"]] == [
        "2026-11-10",
        "2026-11-11",
        "2026-11-20",
    ]
    assert totals(story.emitted) == {NOVEMBER: "250.00"}


def test_per_day_pays_nothing_in_a_month_that_kept_the_promise():
    assert totals(run_november(promise(PER_DAY), ("2026-11-10 08:00", "2026-11-10 08:30")).emitted) == {}


def test_per_day_leaves_out_an_outage_with_a_credit_of_its_own():
    story = run_november(promise(PER_DAY, outage=OutageTerms(4, StartedDay())), SIX_HOURS)
    assert totals(story.emitted) == {"S-1/outage/2026-11-10T05:00:00.000Z": "100.00"}


@pytest.mark.parametrize(
    ("fee", "term", "starts_on", "total"),
    [
        ("days", "year", "2026-11-01", "98.63"),
        ("twelfth", "year", "2026-11-01", "100.00"),
        ("twelfth", "year", "2026-11-07", "80.00"),
        ("days", "quarter", "2026-11-01", "391.30"),
        ("twelfth", "quarter", "2026-11-01", "400.00"),
        ("twelfth", "half-year", "2026-11-01", "200.00"),
        ("twelfth", "month", "2026-11-01", "1200.00"),
    ],
)
def test_a_month_can_be_a_twelfth_of_a_yearly_price(fee, term, starts_on, total):
    terms = promise(uptime(credit=tiers(("99.9", "10"))), credits=CreditTerms(fee=fee))
    story = run_november(terms, SIX_HOURS, price="12000.00", term=term, starts_on=starts_on)
    assert totals(story.emitted) == {NOVEMBER: total}


def restrictions(story):
    (credit,) = granted(story.emitted)
    return {name: value for name, value in credit.calculation.items() if name in ("plan", "claim", "at_end")}


def test_a_credit_says_until_when_it_can_be_claimed():
    plan = Plan(credits=CreditTerms(claim=Claim(30), at_end="forfeited"))
    terms = promise(credits=CreditTerms(claim=Claim(None)), plans={"team": plan})
    assert restrictions(run_november(promise(), SIX_HOURS)) == {}
    assert restrictions(run_november(terms, SIX_HOURS)) == {"claim": {"until": None}}
    assert restrictions(run_november(terms, SIX_HOURS, plan="team")) == {
        "plan": "team",
        "claim": {"until": "2026-12-30"},
        "at_end": "forfeited",
    }


def test_a_backdated_plan_that_changes_only_the_restrictions_revises_the_credit():
    plans = {"automatic": Plan(credits=CreditTerms()), "same": Plan()}
    story = run_november(promise(credits=CreditTerms(claim=Claim(30)), plans=plans), SIX_HOURS)
    assert story.record(changed("2026-11-01", plan="same")) == []
    revised = story.record(changed("2026-11-01", plan="automatic"))
    assert credits(revised) == [("uptime/2026-11", "0.00", "25.00")]
    assert "claim" not in revised[0].calculation


def test_the_time_to_claim_a_month_runs_from_its_end_also_if_the_subscription_ends_earlier():
    terms = promise(credits=CreditTerms(claim=Claim(10)))
    story = run_november(terms, SIX_HOURS, before=[cancelled("2026-11-12")])
    assert restrictions(story) == {"claim": {"until": "2026-12-10"}}


def test_the_time_to_claim_an_outage_runs_from_its_real_end():
    section = uptime(step_minutes=60)
    story = subscribed(promise(section, outage=OutageTerms(2, Exact()), credits=CreditTerms(claim=Claim(7))))
    story.observe("2026-11-01 00:00", "2026-11-12 00:00", ("2026-11-10 20:30", "2026-11-11 00:20"))
    assert restrictions(story) == {"claim": {"until": "2026-11-18"}}
    assert list(totals(story.emitted).values()) == ["12.50"]
