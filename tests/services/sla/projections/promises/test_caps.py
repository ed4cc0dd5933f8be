"""Caps across credits. A day costs CHF 100, and each outage earns one unless a cap prevents it."""

from __future__ import annotations

from decimal import Decimal
from itertools import permutations

import pytest
from msgspec.structs import replace

from garant.terms import Cap, CreditTerms, LateCredit, OutageTerms, StartedDay
from garant.time import HOUR
from tests.services.sla.kit.other_terms import promise, publish, run_november, run_quarter, tiers, uptime
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    corrected,
    credits,
    granted,
    lasting,
    started,
    totals,
)
from tests.services.sla.kit.support_story import answered, hours, opened

OUTAGES = [lasting(f"2026-11-{day} 10:00", 2 * HOUR) for day in (11, 12, 13)]


def capped(*caps, section=None, **sections):
    return promise(section, outage=OutageTerms(1, StartedDay()), credits=CreditTerms(caps=caps), **sections)


def paid(story):
    return [total for _, total in sorted(totals(story.emitted).items())]


@pytest.mark.parametrize(
    ("caps", "expected"),
    [
        ([Cap("period", Decimal(5))], ["100.00", "50.00"]),
        ([Cap("period", hours_of_fee=Decimal(30))], ["100.00", "25.00"]),
        ([Cap("outage", Decimal(5))], ["50.00", "55.00", "60.00"]),  # of the 10, 11 and 12 days before
        ([Cap("term", Decimal(4)), Cap("outage", Decimal(5))], ["50.00", "55.00", "15.00"]),
    ],
)
def test_each_credit_gets_what_the_earlier_ones_have_left(caps, expected):
    assert paid(run_november(capped(*caps), *OUTAGES)) == expected


def test_an_outage_on_the_first_day_is_capped_by_thirty_times_its_rate_and_the_month_is_not():
    terms = capped(Cap("outage", Decimal(1)), section=uptime(credit=StartedDay()))
    story = run_november(terms, lasting("2026-11-01 10:00", 2 * HOUR), lasting("2026-11-09 10:00", HOUR))
    assert paid(story) == ["30.00", "100.00"]


@pytest.mark.parametrize(
    ("per", "percent", "expected"),
    [
        ("period", "2", ["62.00", "60.00", "62.00"]),
        ("term", "0.4", ["100.00", "46.00"]),
        ("12-months", "5", ["100.00", "52.50", "0.83"]),  # of a mean of 3,100, 3,050 and 3,066.67
    ],
)
def test_a_cap_spans_its_own_months(per, percent, expected):
    outages = [lasting(f"2026-{month}-10 10:00", 2 * HOUR) for month in (10, 11, 12)]
    assert paid(run_quarter(capped(Cap(per, Decimal(percent))), *outages)) == expected


def test_a_late_response_and_a_missed_month_share_a_cap_and_the_calculation_says_so():
    support = hours(late_credit=LateCredit(Decimal(2)))
    story = run_november(
        capped(Cap("term", Decimal(8)), section=uptime(credit=tiers(("99.9", "10"))), support=support),
        lasting("2026-11-10 16:00", HOUR),
    )
    month, ticket = granted(story.record(opened("2026-11-09 08:00"), answered("2026-11-09 11:00")))
    assert (month.amount, month.total, ticket.total) == (-6_000, 18_000, 6_000)
    assert month.calculation["uncapped"] == "300.00"
    assert month.calculation["cap"] == {
        "per": "term",
        "from": "2026-11-01",
        "until": "2026-12-01",
        "percent_of_fee": "8",
        "fee": "3000",
        "limit": "240.00",
        "used": "60.00",
    }


def test_corrections_in_any_order_give_the_same_totals_and_never_exceed_the_cap():
    for order in permutations(OUTAGES):
        story, total = run_november(capped(Cap("period", Decimal(5)))), 0
        for credit in granted(story.record(*(corrected(*one, "down") for one in order))):
            assert (total := total + credit.amount) <= 15_000
        assert paid(story) == ["100.00", "50.00"]


def test_a_later_change_of_the_billing_period_restates_its_cap():
    section = uptime(period="quarter", credit=StartedDay(), target_percent=Decimal(100))
    story = run_quarter(
        capped(Cap("term", Decimal("0.2")), section=section), lasting("2026-10-09 10:00", HOUR)
    )
    assert credits(story.record(cancelled("2027-04-19"))) == [("uptime/2026-Q4", "-33.00", "40.00")]


@pytest.mark.parametrize(("applied", "expected"), [(True, []), (False, [7_300])])
def test_credits_under_terms_that_never_applied_use_no_cap(applied, expected):
    story, terms = Story(), publish(capped(Cap("term", Decimal("0.2"))), effective_on="2026-11-10")
    story.at("2026-11-01 00:00").record(replace(terms, built_in_applied=applied), started(price="36500.00"))
    story.observe("2026-11-01 00:00", "2026-11-20 00:00", lasting("2026-11-02 00:00", 25 * HOUR), OUTAGES[0])
    assert [credit.total for credit in granted(story.emitted)] == [20_000, *expected]
