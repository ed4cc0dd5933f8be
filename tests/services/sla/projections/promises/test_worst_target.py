"""Each target has its own promise. November has CHF 3,000 of fee, and 99.9 % allow 43.2 minutes."""

from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant.terms import BUILT_IN_OUTAGE, Exact, OutageTerms, PerDay, Plan
from garant.time import MINUTE
from tests.services.sla.kit.other_terms import promise, publish, run_targets, tiers, uptime
from tests.services.sla.kit.story import changed, corrected, granted, lasting, months, started, totals

WORST = uptime(targets="worst", credit=tiers(("99.9", "10"), ("99", "25")))


def down(day, minutes):
    return lasting(f"2026-{day} 10:00", minutes * MINUTE)


def outcome(story):
    """The last month's minutes of downtime, and the target and hundredths of the last credit."""
    credit = granted(story.emitted)[-1]
    return months(story.emitted)[-1].down_ms / MINUTE, credit.calculation["target"], credit.total


@pytest.mark.parametrize(("rule", "percent", "paid"), [("together", "99.861", 1), ("worst", "99.930", 0)])
def test_separate_outages_add_up_only_if_targets_are_judged_together(rule, percent, paid):
    story = run_targets(
        promise(replace(WORST, targets=rule)), api=[down("11-03", 30)], web=[down("11-09", 30)]
    )
    assert (months(story.emitted)[0].uptime_percent, len(granted(story.emitted))) == (percent, paid)


def test_among_equal_credits_the_lowest_uptime_decides_until_a_correction():
    story = run_targets(promise(WORST), api=[down("11-03", 50)], web=[down("11-09", 60)])
    assert outcome(story) == (60, "web", 300_00)
    story.record(corrected(*down("11-03", 500), "down", target="api"))
    assert outcome(story) == (500, "api", 750_00)


def test_the_highest_credit_decides_before_the_lowest_uptime():
    terms = promise(replace(WORST, credit=PerDay(10, Decimal(24))))
    story = run_targets(terms, api=[down("11-03", 300)], web=[down("11-09", 30), down("11-10", 30)])
    assert outcome(story) == (60, "web", 200_00)


def test_subscriptions_with_the_same_targets_choose_by_their_own_prices():
    second = started("S-2", targets=("api", "web"), price="3000.00", term="month")
    dearer = changed("2026-11-05", "S-2", price="6000.00")
    terms = promise(uptime(targets="worst"))
    story = run_targets(terms, second, dearer, api=[down("11-03", 60)], web=[down("11-09", 50)])
    assert [one.calculation["target"] for one in granted(story.emitted)] == ["api", "web"]


def test_a_target_that_was_never_measured_hides_no_other():
    story = run_targets(promise(WORST), changed("2026-11-01", targets=("api", "web")), web=[])
    assert months(story.emitted)[0].uptime_percent == "100.000"


def test_a_target_that_left_during_a_quarter_can_decide_it():
    terms, left = promise(replace(WORST, period="quarter")), changed("2026-12-01", targets=("web",))
    story = run_targets(terms, left, until="2027-01-01", api=[down("11-03", 50)], web=[down("12-09", 60)])
    november, december = months(story.emitted)
    assert (november.down_ms, november.quarter, december.quarter.down_ms) == (50 * MINUTE, None, 50 * MINUTE)
    assert outcome(story) == (60, "api", 600_00)


def test_an_outage_with_a_credit_under_another_plan_is_not_paid_twice():
    terms = promise(uptime(targets="worst"), plans={"old": Plan(uptime(), OutageTerms(4, Exact()))})
    api, web = [("2026-11-20 00:00", "2026-11-20 03:00")], [("2026-11-20 02:00", "2026-11-20 06:00")]
    story = run_targets(terms, changed("2026-11-15", plan="old"), api=api, web=web)
    assert [*totals(story.emitted).values()] == ["25.00"]


def test_the_rule_needs_form_5_and_no_credit_for_outages():
    assert publish(promise(WORST)).form == 5
    with pytest.raises(ValueError, match="set the outage of plan gold to null"):
        promise(outage=BUILT_IN_OUTAGE, plans={"gold": Plan(WORST)})
