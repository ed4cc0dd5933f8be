"""Quarters, years, plans, and months without a promise: which terms judge which period."""

from __future__ import annotations

from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant.terms import (
    BUILT_IN,
    Blocks,
    Cap,
    Claim,
    CreditTerms,
    OutageTerms,
    PerDay,
    Plan,
    StartedDay,
    Termination,
)
from garant.time import HOUR
from services.sla.projections.measures.availability import SubscriptionView
from tests.services.sla.kit.other_terms import (
    promise,
    publish,
    run_november,
    run_quarter,
    run_year,
    subscribed,
    tiers,
    uptime,
)
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    changed,
    corrected,
    credits,
    granted,
    months,
    observed,
    started,
    state,
    totals,
)

BY_QUARTER = uptime(period="quarter")
QUARTERLY = promise(BY_QUARTER)
IN_OCTOBER = "2026-10-10 06:00", "2026-10-10 12:00"
IN_NOVEMBER = "2026-11-10 06:00", "2026-11-10 12:00"
Q4 = "S-1/uptime/2026-Q4"
GOLD = promise(plans={"gold": Plan(uptime=uptime(credit=tiers(("99.9", "50")))), "free": Plan(uptime=None)})


def verdicts(emitted):
    return [(one.month, one.met, one.quarter and one.quarter.met) for one in months(emitted)]


def test_months_close_without_a_verdict_and_the_last_has_the_quarters():
    story = run_quarter(QUARTERLY, IN_OCTOBER)
    assert verdicts(story.emitted) == [
        ("2026-10", None, None),
        ("2026-11", None, None),
        ("2026-12", None, False),
    ]
    quarter = months(story.emitted)[-1].quarter
    assert (quarter.window_ms, quarter.down_ms, quarter.uptime_percent) == (2209 * HOUR, 6 * HOUR, "99.728")
    assert totals(story.emitted) == {Q4: "25.00"}


def test_a_bad_month_earns_nothing_in_a_good_quarter():
    assert totals(run_quarter(QUARTERLY, ("2026-10-10 06:00", "2026-10-10 08:00")).emitted) == {}


def test_a_tier_is_a_share_of_the_quarters_fee():
    terms = promise(uptime(period="quarter", credit=tiers(("99.9", "10"))))
    assert totals(run_quarter(terms, IN_NOVEMBER, starts_on="2026-10-21").emitted) == {Q4: "720.00"}


def test_a_correction_of_any_month_revises_the_quarter():
    story = run_quarter(QUARTERLY, IN_OCTOBER)
    revised = story.record(corrected(*IN_OCTOBER, "up"))
    assert verdicts(revised) == [("2026-10", None, None), ("2026-12", None, True)]
    assert credits(revised) == [("uptime/2026-Q4", "-25.00", "0.00")]


def test_the_quarter_ends_with_the_last_month_in_service():
    story = run_quarter(QUARTERLY, IN_OCTOBER)
    assert verdicts(story.record(cancelled("2026-11-20"))) == [
        ("2026-11", None, False),
        ("2026-12", None, None),
    ]
    assert verdicts(story.record(cancelled(None))) == [("2026-11", None, None), ("2026-12", None, False)]
    assert credits(story.emitted) == [("uptime/2026-Q4", "25.00", "25.00")]


def test_the_quarter_ends_with_the_last_month_that_has_a_target():
    story = run_quarter(QUARTERLY, IN_OCTOBER, before=[changed("2026-11-01", targets=())])
    assert (verdicts(story.emitted), totals(story.emitted)) == ([("2026-10", None, False)], {Q4: "25.00"})


def test_the_first_day_in_service_decides_between_month_and_quarter():
    monthly_later = run_quarter(QUARTERLY, IN_NOVEMBER, before=[publish(promise(), "later", "2026-11-01")])
    quarterly_later = run_quarter(promise(), IN_NOVEMBER, before=[publish(QUARTERLY, "later", "2026-11-01")])
    assert totals(monthly_later.emitted) == {Q4: "25.00"}
    assert totals(quarterly_later.emitted) == {"S-1/uptime/2026-11": "25.00"}


def test_a_backdated_plan_moves_the_credit_from_the_quarter_to_the_month():
    terms = promise(BY_QUARTER, plans={"monthly": Plan(uptime=uptime())})
    story = run_quarter(terms, IN_NOVEMBER, starts_on="2026-11-01")
    assert credits(story.record(changed("2026-11-01", plan="monthly"))) == [
        ("uptime/2026-11", "25.00", "25.00"),
        ("uptime/2026-Q4", "-25.00", "0.00"),
    ]
    story.record(changed("2026-11-01", plan=None))
    assert totals(story.emitted) == {Q4: "25.00"}


def test_a_quarter_is_revised_before_the_months_of_the_next_year():
    story = run_quarter(promise(BY_QUARTER, plans={"monthly": Plan(uptime=uptime())}), IN_NOVEMBER)
    story.record(changed("2027-01-01", plan="monthly"))
    story.observe("2027-01-01 00:00", "2027-02-02 00:00", ("2027-01-10 06:00", "2027-01-10 12:00"))
    assert credits(story.record(changed("2026-10-01", price="73000.00"))) == [
        ("uptime/2026-Q4", "25.00", "50.00"),
        ("uptime/2027-01", "25.00", "50.00"),
    ]


def test_subscriptions_on_one_target_each_have_their_plan():
    plans = {"S-2": "gold", "S-3": "free", "S-4": "unknown"}
    others = [
        replace(started(name, price="3000.00", term="month"), plan=plan) for name, plan in plans.items()
    ]
    story = run_november(GOLD, IN_NOVEMBER, before=others)
    assert totals(story.emitted) == {
        "S-1/uptime/2026-11": "25.00",
        "S-2/uptime/2026-11": "1500.00",
        "S-4/uptime/2026-11": "25.00",
    }
    assert [month.subscription for month in months(story.emitted)] == ["S-1", "S-2", "S-4"]


def test_a_month_has_the_plan_of_its_first_day_and_an_outage_that_of_its_own():
    terms = promise(plans={"gold": Plan(uptime(target_percent=Decimal(1)), OutageTerms(4, StartedDay()))})
    later = "2026-11-20 06:00", "2026-11-20 12:00"
    story = run_november(terms, IN_NOVEMBER, later, before=[changed("2026-11-15", plan="gold")])
    assert totals(story.emitted) == {
        "S-1/uptime/2026-11": "25.00",
        "S-1/outage/2026-11-20T05:00:00.000Z": "100.00",
    }


def test_without_a_promise_no_month_closes_and_nothing_is_due():
    story = run_november(GOLD, IN_NOVEMBER, plan="free")
    assert (story.emitted, story.projection.next_due) == ([], None)


def test_months_close_again_once_there_is_a_promise():
    story = run_quarter(GOLD, IN_OCTOBER, plan="free", before=[changed("2026-11-15", plan=None)])
    assert verdicts(story.emitted) == [("2026-12", True, None)]


def test_a_month_that_loses_its_promise_is_restated_with_nothing():
    story = run_november(GOLD, IN_NOVEMBER)
    (month,) = months(story.record(changed("2026-11-01", plan="free")))
    assert (month.revision, month.window_ms, month.met, totals(story.emitted)) == (2, 0, None, {})


def test_a_lasting_outage_earns_the_same_whenever_the_loss_of_the_promise_is_told():
    terms = promise(outage=OutageTerms(24, StartedDay()), plans={"free": Plan(uptime=None, outage=None)})
    for effective_on, expected in (("2026-12-01", ["200.00"]), ("2026-11-01", [])):
        for is_told_late in (False, True):
            story, change = subscribed(terms), changed(effective_on, plan="free")
            story.record(*[] if is_told_late else [change])
            story.observe("2026-11-01 00:00", "2027-01-01 00:00", ("2026-11-29 00:00", "2027-01-01 00:00"))
            story.pass_time("2027-01-01 06:00")
            story.record(*[change] if is_told_late else [])
            assert list(totals(story.emitted).values()) == expected


def test_gaps_are_bridged_by_the_base_under_every_plan():
    terms = promise(uptime=None, plans={"gold": Plan(uptime=uptime(bridge_hours=0))})
    story = subscribed(terms, plan="gold")
    story.at("2026-11-30 00:00").record(
        state("2026-11-01 00:00", "up"),
        state("2026-11-10 00:00", "down"),
        state("2026-11-10 01:00", "unmeasured"),
        state("2026-11-10 07:00", "down"),
        state("2026-11-10 08:00", "up"),
        observed("2026-11-30 00:00"),
    )
    assert [month.down_ms for month in months(story.pass_time("2026-12-01 06:00"))] == [8 * HOUR]


def test_an_outage_from_before_the_window_in_the_new_zone_is_not_paid_twice():
    story = Story().at("2026-11-01 00:00")
    story.record(started())
    story.observe("2026-10-31 00:00", "2026-11-05 00:00", ("2026-10-31 12:00", "2026-11-02 12:00"))
    assert list(totals(story.emitted)) == ["S-1/outage/2026-10-31T23:00:00.000Z"]
    story.record(publish(replace(BUILT_IN, zone="America/New_York")))
    assert list(totals(story.emitted)) == ["S-1/outage/2026-11-01T04:00:00.000Z"]


BY_YEAR = uptime(period="year", credit=tiers(("99.9", "10")))
YEAR, NINE_HOURS = "S-1/uptime/2026", ("2026-03-10 06:00", "2026-03-10 15:00")


def test_a_year_is_judged_with_its_last_month():
    terms = promise(replace(BY_YEAR, termination=(Termination(1, 2),)), credits=CreditTerms(claim=Claim(30)))
    emitted = run_year(terms, NINE_HOURS).emitted
    *earlier, last = {one.month: one for one in months(emitted)}.values()
    assert {(one.met, one.quarter, one.year) for one in earlier} == {(None, None, None)}
    assert (last.month, last.met, last.quarter, last.may_terminate) == ("2026-12", None, None, True)
    assert (last.year.window_ms, last.year.uptime_percent, last.year.met) == (8_760 * HOUR, "99.897", False)
    assert totals(emitted) == {YEAR: "3600.00"}
    assert granted(emitted)[-1].calculation["claim"] == {"until": "2027-01-30"}


def test_the_longest_period_is_that_of_any_plan():
    def longest(terms):
        history = subscribed(terms).projection.history
        return SubscriptionView(history.subscriptions["S-1"], {}, history.terms).uses.longest_period

    assert longest(promise()) == "month"
    assert longest(promise(BY_QUARTER, plans={"large": Plan(BY_YEAR)})) == "year"


def test_a_correction_or_a_cancellation_revises_the_year():
    story = run_year(promise(BY_YEAR), NINE_HOURS)
    assert credits(story.record(cancelled("2026-07-01"))) == [("uptime/2026", "-1800.00", "1800.00")]
    assert [one.month for one in months(story.record(corrected(*NINE_HOURS, "up"))) if one.year] == [
        "2026-06"
    ]
    assert totals(story.emitted) == {}


def test_a_backdated_plan_moves_the_credit_between_year_and_quarter():
    story = run_year(promise(BY_YEAR, plans={"q": Plan(replace(BY_YEAR, period="quarter"))}), NINE_HOURS)
    assert credits(story.record(changed("2026-02-01", plan="q"))) == []  # the year's first day has decided
    assert credits(story.record(changed("2026-01-01", plan="q"))) == [
        ("uptime/2026", "-3600.00", "0.00"),
        ("uptime/2026-Q1", "900.00", "900.00"),
    ]


@pytest.mark.parametrize(
    ("rule", "starts_on", "total"),
    [
        (tiers(("99.9", "10")), "2026-01-01", "300.00"),
        (tiers(("99.9", "10")), "2026-03-01", "300.00"),
        (tiers(("99.9", "10")), "2026-02-15", "300.00"),  # ten and a half fees in ten and a half months
        (PerDay(5, percent_of_fee=Decimal(10)), "2026-01-01", "300.00"),
        (Blocks(240, Decimal(10)), "2026-01-01", "600.00"),
        (Blocks(240, hours_of_fee=Decimal(744)), "2026-01-01", "6000.00"),
    ],
)
def test_a_share_of_the_month_is_of_the_mean_fee_of_the_months_in_service(rule, starts_on, total):
    terms = promise(replace(BY_YEAR, credit=rule, share_of="month"), credits=CreditTerms("price"))
    assert totals(run_year(terms, NINE_HOURS, starts_on=starts_on).emitted) == {YEAR: total}


def test_a_cap_stays_a_share_of_the_whole_period():
    rules = CreditTerms(caps=(Cap("period", Decimal(1)),))
    terms = promise(replace(BY_YEAR, credit=tiers(("99.9", "50")), share_of="month"), credits=rules)
    assert totals(run_year(terms, NINE_HOURS).emitted) == {YEAR: "360.00"}


def test_less_than_a_month_in_service_has_the_fee_that_it_cost():
    terms = promise(replace(BY_YEAR, share_of="month"), credits=CreditTerms("price"))
    story = run_year(terms, ("2026-12-30 06:00", "2026-12-30 15:00"), starts_on="2026-12-22", price="3100.00")
    assert totals(story.emitted) == {YEAR: "100.00"}


def test_a_month_under_yearly_terms_can_be_claimed_until_after_the_year():
    terms = promise(plans={"yearly": Plan(BY_YEAR)}, credits=CreditTerms(claim=Claim(3)))
    story = run_november(
        terms, IN_NOVEMBER, starts_on="2026-10-01", before=[changed("2026-11-01", plan="yearly")]
    )
    [credit] = granted(story.emitted)
    assert (credit.period, credit.calculation["claim"]) == ("2026-11", {"until": "2027-01-03"})
