"""Budgets, costs and reports where each target is judged alone, and where fees depend on usage."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

import pytest
from fastapi.testclient import TestClient

from garant.client.billing.credits import CreditReviews
from garant.client.status.report import Report
from garant.terms import Blocks, CreditTerms, Exact
from garant.time import MINUTE
from services.audit.budgets.budget_causes import sum_up
from services.audit.figures.account_month import subscription_month
from services.audit.figures.consequences import read_consequences
from services.audit.figures.expected_api import expected_credit_routes
from services.audit.figures.reported_spans import ReportedSpan
from services.audit.figures.unconfirmed_credits import rest_on_monitors
from services.audit.figures.under_review import review_month, without_doubts
from services.audit.reports.report import CustomerPage, encode_report
from services.audit.reports.report_store import ReportStore
from services.console.lookups.budgets import BudgetWording
from services.status.alerts.dependents import find_dependents
from shared.requests.status.locations import CreditTotal
from tests.services.audit.kit.budgets import budgets, charged
from tests.services.audit.kit.months import NOW, TIERS, close, two_outages
from tests.services.sla.kit.story import changed, corrected, started, state
from tests.services.status.kit.incidents import cost_of, outage

ALLOWED_MS = 2_592_000


def accrued(served):
    served.api.include_router(expected_credit_routes(served.replica, lambda: served.story.now))
    return [each["amount"] for each in TestClient(served.api).get("/expected-credits").json()]


def november_report(served, store):
    store.refresh(served.story.now, 60)
    data = encode_report(store.read(), served.story.now, date(2026, 11, 1), None, None, CustomerPage())
    return Report.model_validate_json(data).total


def test_two_separate_outages_of_half_an_hour_miss_nothing_and_cost_nothing():
    served = two_outages(30, 30)
    budget = budgets(served)["S-1"]
    assert (budget.is_missed, budget.used_ms, budget.expected_credit) == (False, 30 * MINUTE, 0)
    assert accrued(served) == []
    assert cost_of(served.story, outage(NOW - 30 * MINUTE, None, "db")) == {}
    close(served)
    report = november_report(served, ReportStore(served.replica))
    assert (report.uptime.periods_missed, report.uptime.down_ms) == (0, 30 * MINUTE)


def test_a_target_that_is_down_shows_its_own_budget_although_another_has_used_more():
    served = two_outages(40, 10)
    budget = budgets(served)["S-1"]
    assert [(each.target, each.down_ms) for each in budget.used_by] == [("db", 10 * MINUTE)]
    assert (budget.runs_out_at, budget.breach_credit) == (NOW + ALLOWED_MS - 10 * MINUTE, 300_00)
    wording = BudgetWording("en", {"db": "Database"})
    assert wording.left(budget).startswith("Database · 33")
    assert "Database (10" in next(wording.downtime(budget))
    assert TestClient(served.api).get("/uptimes").json()[0]["uptime_percent"] == "99.857"
    dependents = find_dependents(served.replica, served.book, NOW, ["app"])
    assert dependents.least_left_ms == ALLOWED_MS - 40 * MINUTE
    served.story.at(NOW + MINUTE).record(state(NOW, "up", "db"))
    served.catch_up()
    assert budgets(served)["S-1"].target == "app"


@pytest.mark.parametrize(
    ("credit", "after_ms", "more"),
    [
        (TIERS, 422 * MINUTE + 1, 450_00),
        (Exact(Decimal(24)), 170 * MINUTE, 100_00),
        (Blocks(50, percent_of_fee=Decimal(1), beyond_allowance=False), 140 * MINUTE, 30_00),
    ],
)
def test_an_outage_costs_more_only_once_its_target_has_overtaken_the_worst(credit, after_ms, more):
    served = two_outages(120, 10, credit)
    budget, cause = budgets(served)["S-1"], sum_up(served.book.groups())
    assert (budget.target, budget.is_missed, budget.down_targets) == ("app", True, ["db"])
    assert (budget.next_credit.after_ms, budget.next_credit.credit) == (after_ms, more)
    assert (cause.target, cause.down_since) == ("app", None)


@pytest.mark.parametrize(("minutes", "shown"), [(20, "db"), (50, "app")])
def test_a_target_that_has_left_is_shown_only_if_it_has_missed_the_promise(minutes, shown):
    served = two_outages(minutes, 1)
    served.story.at(NOW + MINUTE).record(state(NOW, "up", "db"), changed("2026-11-20", targets=("db",)))
    served.catch_up()
    assert budgets(served)["S-1"].target == shown


def test_the_minimum_applies_to_the_credit_of_the_worst_target():
    served = two_outages(60, 60, Exact(Decimal(24)), credits=CreditTerms(minimum=Decimal(150)))
    close(served)
    (found,) = read_consequences(served.replica, "A-1", served.story.now)
    assert [each.reason for each in found.zero_credits] == ["minimum"]


@pytest.mark.parametrize(("app_minutes", "is_held"), [(30, True), (50, False)])
def test_an_unconfirmed_outage_holds_no_credit_that_another_target_earns_too(app_minutes, is_held):
    close(served := two_outages(app_minutes, 60))
    total = CreditTotal(
        credit="S-1/uptime/2026-11", subscription="S-1", total="300.00", partition=0, offset=0
    )
    spans = [ReportedSpan("db", NOW - 60 * MINUTE, NOW, ())]
    assert [*rest_on_monitors({0: served.story.projection.history}, spans, [total])] == [is_held]


def test_of_two_equal_outages_only_the_unconfirmed_one_and_its_target_are_under_review():
    served, times = two_outages(1, 60), (NOW - 60 * MINUTE, NOW)
    served.story.record(corrected(*times, "down", NOW))
    close(served)
    history, when = served.story.projection.history, (date(2026, 11, 1), served.story.now)
    certain = without_doubts(history, "S-1", [ReportedSpan("db", *times, ())], CreditReviews())
    shown = subscription_month(history, history.subscriptions["S-1"], *when)
    shown = review_month(history, shown, certain, *when)
    assert [name for name, each in shown.by_target.items() if each.is_under_review] == ["db"]
    assert [each.targets for each in shown.outages if each.is_under_review] == [["db"]]
    assert not shown.uptime.is_under_review


def test_usage_reaches_the_budget_the_accrual_and_the_report_of_its_subscription_alone():
    served = two_outages(60, 1, price="0.00")
    served.story.record(started("S-2", "A-1", ["app", "db"], "0.00", "month", "2026-11-01"))
    store = ReportStore(served.replica)
    for amount, credit in ("500.00", 50), ("200.00", 20):
        served.story.record(charged("2026-11", amount, NOW))
        served.catch_up()
        assert [each.expected_credit for each in budgets(served).values()] == [credit * 100, 0]
        assert accrued(served) == [f"{credit}.00"]
        assert november_report(served, store).credits[0].fees == amount
