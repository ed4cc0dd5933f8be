"""What the book computes again, and what budgets say under terms with little or no credit."""

from __future__ import annotations

from decimal import Decimal
from unittest.mock import patch

import pytest

from garant import events
from garant.errors import Unavailable
from garant.events.subscriptions import MAX_PRICE
from garant.money import format_amount
from garant.terms import Blocks, Cap, CreditTerms, Maintenance, PerDay, Tiers
from garant.time import HOUR, MINUTE
from services.audit.budgets import budget_scenarios
from services.audit.budgets.budget_causes import group_by_cause, sum_stakes
from services.sla.projections.promises import caps
from tests.services.audit.kit.budgets import ServedBudgets, budgets, mistyped_target, tight_november
from tests.services.sla.kit.other_terms import promise, subscribed, tiers, uptime
from tests.services.sla.kit.story import (
    announced,
    cancelled,
    changed,
    corrected,
    in_batch,
    instant,
    observed,
    started,
    state,
)


def served_at(now, terms, *outages, before=()):
    story = subscribed(terms)
    story.record(*before)
    story.observe("2026-11-01 00:00", now, *outages)
    return ServedBudgets(story)


def test_hourly_reports_of_targets_that_are_up_compute_nothing():
    served = served_at("2026-11-10 08:00", promise())
    groups = served.book.groups()
    for _ in range(12):
        story = served.story.at(served.story.now + HOUR)
        story.record(events.TargetsObserved(("app",), instant(story.now)))
        served.catch_up()
    assert served.book.groups() is groups


def test_only_the_budgets_of_a_target_that_is_down_follow_the_time():
    served = ServedBudgets(tight_november())
    before = budgets(served)
    served.story.at("2026-11-20 12:01")
    served.catch_up()
    assert {name: each.used_ms for name, each in budgets(served).items() if each != before[name]} == {
        "S-4": 11 * MINUTE
    }


def test_a_budget_follows_an_import_once_its_batch_is_complete():
    served = served_at("2026-11-10 08:00", promise())
    outage = corrected("2026-11-05 00:00", "2026-11-05 01:00", "down")
    used = []
    for correction in in_batch(outage, corrected("2026-11-05 00:00", "2026-11-06 00:00", "up", target="db")):
        served.story.record(correction)
        served.catch_up()
        used.append(budgets(served)["S-1"].used_ms)
    assert used == [0, HOUR]


def test_subscriptions_that_differ_in_price_and_anniversary_are_computed_together():
    story = tight_november()
    for day in range(1, 29):
        story.record(started(f"T-{day}", price=f"{day}.00", starts_on=f"2025-02-{day:02}"))
    assert [len(group.payers) for group in ServedBudgets(story).book.groups()] == [31, 1, 1]


def test_a_change_of_a_shared_target_prices_capped_credits_once_and_computes_no_cap_again():
    rules = CreditTerms(caps=(Cap("period", Decimal(4)),), minimum=Decimal(10))
    story = subscribed(promise(uptime(credit=tiers(("99.9", 10))), credits=rules))
    story.record(*(started(f"T-{n}", price=f"{n}00.00", term="month") for n in (1, 2, 3)))
    story.observe("2026-11-01 00:00", "2026-11-10 08:00", ("2026-11-03 10:00", "2026-11-03 12:00"))
    served = ServedBudgets(story)
    story.at("2026-11-10 08:02").record(state("2026-11-10 08:01", "down"))
    with (
        patch.object(budget_scenarios, "shortfall_credit", wraps=budget_scenarios.shortfall_credit) as priced,
        patch.object(caps, "cap_on", wraps=caps.cap_on) as capped,
    ):
        served.catch_up()
    assert (priced.call_count, capped.call_count) == (1, 0)
    assert [one.expected_credit for one in budgets(served).values()] == [12_000, 0, 800, 1_200]
    story.record(changed("2026-11-16", "T-3", price="600.00"))
    served.catch_up()
    assert budgets(served)["T-3"].expected_credit == 1_800


def test_a_limited_credit_for_blocks_stops_at_the_largest_amount():
    terms = promise(
        uptime(credit=Blocks(1, percent_of_fee=Decimal(100))), credits=CreditTerms(minimum=Decimal(1))
    )
    story = subscribed(terms, price=format_amount(MAX_PRICE // 2))
    story.observe("2026-11-01 00:00", "2026-11-10 08:00", ("2026-11-03 10:00", "2026-11-03 12:00"))
    assert budgets(ServedBudgets(story))["S-1"].expected_credit == MAX_PRICE


def test_a_replica_that_begins_anew_voids_the_budgets():
    served = ServedBudgets(tight_november())
    served.replica.restart()
    with pytest.raises(Unavailable):
        served.book.groups()
    served.catch_up()
    assert len(budgets(served)) == 5


def test_a_budget_that_can_still_be_kept_comes_before_one_that_is_gone():
    served = ServedBudgets(tight_november())
    story = served.story.at("2026-11-20 18:00")
    story.record(state(story.now - 1, "up", "db"), observed(story.now), observed(story.now, "mail"))
    served.catch_up()
    assert [groups[0].cause for groups in group_by_cause(served.book.groups())] == ["app", "db", None]


@pytest.mark.parametrize(
    ("section", "further"),
    [
        (uptime(credit=tiers(("99", "10"))), (432 * MINUTE + 1, 300_00)),
        (uptime(credit=PerDay(60, Decimal(12))), (HOUR + 1, 50_00)),
        (uptime(credit=Blocks(60, Decimal(5))), (HOUR, 150_00)),
        (uptime(credit=Blocks(30, Decimal(5), beyond_allowance=True)), (4_392_000, 150_00)),
        (uptime(credit=Tiers(())), None),
    ],
)
def test_where_a_breach_alone_earns_nothing_the_first_credit_is_at_stake(section, further):
    served = served_at("2026-11-10 08:00", promise(section))
    budget = budgets(served)["S-1"]
    assert budget.breach_credit == 0
    assert (budget.next_credit and (budget.next_credit.after_ms, budget.next_credit.credit)) == further
    assert sum_stakes(served.book.groups())[0].first_credit == (further[1] if further else 0)


def test_the_next_tier_of_a_breached_customer_is_at_stake():
    terms = promise(uptime(credit=tiers(("99.9", "10"), ("99", "25"))))
    served = served_at("2026-11-10 08:00", terms, ("2026-11-10 01:00", "2026-11-10 08:00"))
    (before,) = sum_stakes(served.book.groups())
    assert (before.expected_credit, before.first_credit) == (300_00, 450_00)
    served.story.at("2026-11-10 08:13")
    served.catch_up()
    (after,) = sum_stakes(served.book.groups())
    assert (after.expected_credit, after.first_credit) == (750_00, 0)


def test_a_yearly_budget_allows_the_whole_years_downtime_in_january():
    story = subscribed(promise(uptime(period="year")), "2027-01-01")
    story.observe("2027-01-01 00:00", "2027-01-20 12:00", ("2027-01-10 08:00", "2027-01-10 12:00"))
    budget = budgets(ServedBudgets(story))["S-1"]
    assert (budget.allowed_ms // MINUTE, budget.is_missed, budget.expected_credit) == (525, False, 0)


def test_a_period_that_ends_before_its_budget_cannot_be_breached():
    served = served_at("2026-11-30 23:00", promise())
    assert budgets(served)["S-1"].breach_credit == 3_00
    served.story.at("2026-11-30 23:20")
    served.catch_up()
    budget = budgets(served)["S-1"]
    assert (budget.left_ms, budget.longest_outage_ms, budget.breach_credit) == (2_592_000, None, None)


def test_excluded_maintenance_uses_no_budget_until_it_is_over():
    terms = promise(uptime(maintenance=Maintenance(True, 0, counts_as_up=True)))
    planned = announced("2026-11-10 07:00", "2026-11-10 09:00")
    served = served_at("2026-11-10 08:00", terms, ("2026-11-10 07:00", "2026-11-10 09:00"), before=[planned])
    budget = budgets(served)["S-1"]
    assert (budget.used_ms, budget.down_targets, budget.is_down) == (0, ["app"], False)
    assert budget.runs_out_at == instant("2026-11-10 09:43:12")


def test_a_subscription_has_the_budget_of_its_days_in_service_and_none_after_them():
    served = served_at("2026-11-10 08:00", promise(), before=[cancelled("2026-11-11")])
    assert budgets(served)["S-1"].allowed_ms == 240 * HOUR // 1_000
    served.story.at("2026-11-11 00:00")
    served.catch_up()
    assert budgets(served) == {}


def test_a_target_that_nobody_measures_leaves_no_budget_until_it_is_measured():
    served = ServedBudgets(mistyped_target())
    budget = budgets(served)["S-1"]
    assert (budget.is_missed, budget.left_ms, budget.expected_credit) == (True, 0, 3_29)
    assert budget.unmeasured_targets == ["apq"]
    served.story.record(state(served.story.now, "up", "apq"))
    served.catch_up()
    budget = budgets(served)["S-1"]
    assert (budget.allowed_ms, budget.unmeasured_targets) == ((252 * HOUR + 2 * MINUTE) // 200, [])


@pytest.mark.parametrize("is_reported", [False, True])
def test_only_a_gap_of_ninety_minutes_is_expected_to_last(is_reported):
    served = served_at("2026-11-11 00:00", promise())
    if is_reported:
        served.story.at("2026-11-11 01:00").record(
            state("2026-11-11 00:00", "unmeasured"), observed("2026-11-11 01:00")
        )
    for now, minutes, unmeasured in (("01:29", 43, []), ("01:30", 14, ["app"])):
        served.story.at(f"2026-11-11 {now}")
        served.catch_up()
        budget = budgets(served)["S-1"]
        assert (budget.allowed_ms // MINUTE, budget.unmeasured_targets) == (minutes, unmeasured)


@pytest.mark.parametrize(("percent", "after_ms"), [("1", 99 * HOUR + 1), ("0.001", None)])
def test_a_very_low_tier_is_found_although_downtime_adds_to_the_measured_time(percent, after_ms):
    story = subscribed(promise(uptime(credit=tiers((percent, "100")))))
    story.observe("2026-11-01 00:00", "2026-11-01 01:00")
    further = budgets(ServedBudgets(story.at("2026-11-02 00:00")))["S-1"].next_credit
    assert (further and further.after_ms) == after_ms
