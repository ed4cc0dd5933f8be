"""A customer's figures keep an excluded outage, and say why it does not count and what that has cost."""

from datetime import date

import pytest
from msgspec.structs import replace

from garant import events
from garant.events.terms import terms_event
from garant.time import HOUR
from services.audit.budgets.budgets import budget_of
from tests.services.audit.kit.budgets import ServedBudgets, tight_november
from tests.services.audit.kit.exclusions import CAUSE, excluded, withdrawn
from tests.services.audit.kit.months import read
from tests.services.sla.kit.late_facts import BY_REQUESTS, OUTAGE, TERMS, begun, finish
from tests.services.sla.kit.story import announced, close_month, instant, november, observed, started, state


def cost_of(month):
    cost = month.exclusion_cost
    return cost.period, cost.credit, cost.credit_without, cost.is_expected


@pytest.mark.parametrize(
    ("until", "hours", "credit"), [("11:00", 3, 329), ("18:00", 10, 0), ("23:00", 12, 0)]
)
def test_a_month_has_the_whole_outage_its_excluded_part_and_the_cost(until, hours, credit):
    story = begun()
    story.record(excluded("2026-11-10 00:00", f"2026-11-10 {until}"))
    story.record(announced("2026-11-20 08:00", "2026-11-20 09:00"))
    (month,) = read(finish(story, OUTAGE)).subscriptions
    (outage,), (exclusion,) = month.outages, month.exclusions
    assert (outage.starts_at, outage.ends_at, outage.down_ms) == (*map(instant, OUTAGE), 12 * HOUR)
    assert (outage.excluded_ms, outage.counted_ms) == (hours * HOUR, (12 - hours) * HOUR)
    assert (month.uptime.exclusions_ms, month.uptime.excluded_ms) == (hours * HOUR, (hours + 1) * HOUR)
    assert (exclusion.cause, exclusion.down_ms) == (CAUSE, hours * HOUR)
    assert cost_of(month) == ("2026-11", credit, 329, False)


def test_another_customer_of_the_target_sees_nothing_and_a_withdrawal_restores_the_month():
    story = begun()
    story.record(started("S-2", "A-2"))
    own, others = read(finish(story, OUTAGE)), read(story, account="A-2")
    story.record(excluded(*OUTAGE, "S-1", "S-9"))
    assert read(story, account="A-2") == others
    shown = read(story).model_dump_json()
    assert [text for text in (CAUSE, "S-9", "olga") if text in shown] == [CAUSE]
    story.record(withdrawn(story.now))
    assert read(story).subscriptions == [own.subscriptions[0].model_copy(update={"revision": 3})]


@pytest.mark.parametrize(("length", "period"), [("quarter", "2026-Q4"), ("year", "2026")])
def test_the_month_that_ends_a_longer_period_has_the_exclusions_of_earlier_months(length, period):
    story = finish(begun(replace(TERMS, uptime=replace(TERMS.uptime, period=length))), OUTAGE)
    story.record(excluded(*OUTAGE), observed(story.now))
    assert cost_of(read(story).subscriptions[0]) == (period, 0, 329, True)
    story.at("2027-01-01 00:00").record(observed(story.now))
    story.pass_time("2027-01-02 00:00")
    (month,) = read(story, "2026-12").subscriptions
    assert (cost_of(month), month.exclusions[0].cause) == ((period, 0, 329, False), CAUSE)


def test_excluded_failed_requests_are_listed_without_an_outage():
    story = finish(begun(BY_REQUESTS))
    story.record(events.RequestsCounted("app", *map(instant, OUTAGE), 100, 50), excluded(*OUTAGE))
    (month,) = read(story).subscriptions
    assert (month.outages, month.exclusions[0].down_ms, month.uptime.down_ms) == ([], 6 * HOUR, 0)
    assert cost_of(month) == ("2026-11", 0, 82, False)


def test_both_months_of_a_long_outage_show_what_its_exclusion_cost():
    story = begun()
    story.observe("2026-11-01 00:00", "2026-12-05 00:00", ("2026-11-30 23:00", "2026-12-02 05:00"))
    (lost,) = story.projection.history.subscriptions["S-1"].outage_credits.values()
    story.record(excluded("2026-12-01 01:00", "2026-12-03 00:00"))
    for name in "2026-11", "2026-12":
        assert cost_of(read(story, name).subscriptions[0])[1:3] == (0, lost.total)


def test_a_month_in_which_nothing_was_promised_names_no_credit():
    close_month(story := november(("2026-11-10 00:00", "2026-11-12 02:00")))
    story.record(terms_event("1", date(2027, 6, 1), False, TERMS, built_in_applied=False), excluded(*OUTAGE))
    (month,) = read(story).subscriptions
    assert (month.uptime, month.exclusions[0].cause, month.exclusion_cost) == (None, CAUSE, None)


def test_a_month_that_is_wholly_excluded_is_not_empty():
    story, whole = begun(), ("2026-10-31 00:00", "2026-12-01 00:00")
    story.record(excluded(*whole))
    figures = read(finish(story, ("2026-11-01 00:00", whole[1])))
    assert (figures.subscriptions[0].uptime.uptime_percent, figures.empty_months) == (None, [])


def test_budgets_follow_an_exclusion_for_one_subscription_at_once():
    served = ServedBudgets(story := tight_november())
    for event, unused in (
        (excluded("2026-11-03 00:00", story.now, "S-2"), {"S-2"}),
        (withdrawn(story.now), set()),
    ):
        story.record(event)
        served.catch_up()
        budgets = [one for group in served.book.groups() for one in group.budgets() if "app" in one.targets]
        assert {one.subscription for one in budgets if not one.used_ms} == unused


def test_an_ongoing_outage_uses_the_budget_once_its_exclusion_ends():
    story = tight_november()
    story.record(excluded("2026-11-20 11:00", "2026-11-20 15:00", target="db"))
    budget = budget_of(history := story.projection.history, history.subscriptions["S-4"], story.now)
    assert (budget.is_excluded, budget.is_in_maintenance, budget.is_down) == (True, False, False)
    assert budget.runs_out_at == instant("2026-11-20 18:36")
    (outage,) = read(story, account="A-3").subscriptions[0].outages
    assert (outage.is_ongoing, outage.excluded_ms, outage.counted_ms) == (True, outage.down_ms, 0)


def test_a_budget_runs_out_sooner_if_the_terms_subtract_the_exclusion_that_lies_ahead():
    story = begun().at("2026-11-10 09:00")
    story.record(state(OUTAGE[0], "down"), observed(story.now), excluded(OUTAGE[0], "2026-11-11 04:00"))
    budget = budget_of(history := story.projection.history, history.subscriptions["S-1"], story.now)
    assert budget.runs_out_at == instant("2026-11-11 07:30")  # 0.5 % of 700 hours


def test_a_budget_is_not_charged_to_the_target_whose_downtime_is_excluded():
    story = tight_november()
    story.record(started("S-7", "A-7", ["db", "mail"]), state("2026-11-20 11:50", "down", "mail"))
    story.record(excluded("2026-11-20 11:00", story.now, target="db"))
    budget = budget_of(history := story.projection.history, history.subscriptions["S-7"], story.now)
    assert [one.target for one in budget.used_by] == ["mail"]
