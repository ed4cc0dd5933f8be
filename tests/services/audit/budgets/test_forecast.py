"""A forecast comes true: if nothing else happens, a period closes with the allowance, the verdict and the
credit that its error budget showed, under terms of every form and at any instant of the year."""

from __future__ import annotations

import json
from datetime import date
from decimal import Decimal
from fractions import Fraction
from random import Random

import pytest

from garant import events
from garant.terms import Cap, CreditTerms, PerDay, Plan
from garant.time import DAY, HOUR, MINUTE, format_instant, parse_instant
from services.audit.budgets.budgets import budget_of
from services.audit.figures.present_timelines import measurement_overdue_at
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.measures.availability import SubscriptionView
from shared import calendar
from shared.terms.credit_periods import period_dates, period_length
from tests.kit.effort import tries
from tests.services.audit.kit.budgets import closed_by_target
from tests.services.sla.kit.other_terms import promise, subscribed, uptime
from tests.services.sla.kit.story import Story, changed, instant, observed, state
from tests.system.oracle import (
    random_histories,
    random_plan_histories,
    random_v3_histories,
    random_v4_histories,
)
from tests.system.oracle.random_exclusions import add_exclusions
from tests.system.oracle.random_terms import ZONES
from tests.system.oracle.random_v5_histories import v5_history

ADD_TERMS = {
    1: random_histories._terms,
    2: random_plan_histories._terms,
    3: random_v3_histories._terms,
    4: random_v4_histories._terms,
}
OBSERVED_UNTIL = {
    "TargetStateChanged": "at",
    "TargetObserved": "through",
    "TargetsObserved": "through",
    "DowntimeCorrected": "ends_at",
    "RequestsCounted": "until",
}


def random_story(form, seed):
    """A random history up to a random instant. Consecutive seeds go through the months of the year."""
    rng = Random(f"forecast {form} {seed}")
    if form == 5:
        lines = v5_history(seed)
        now = parse_instant(rng.choice(lines)["recorded_at"]) + rng.choice((0, rng.randrange(9 * DAY)))
        return story_until(lines, now, random_histories.TARGETS, rng)
    zone = "Europe/Zurich" if form == 1 else rng.choice(list(ZONES))
    around = date(rng.choice((2024, 2026)), seed % 12 + 1, 1)
    builder = random_histories.HistoryBuilder(rng, zone, [around] * 20, months=(2, 3, 3, 7))
    ADD_TERMS[form](builder)
    random_v3_histories.add_outages_counts_and_tickets(builder)
    now = rng.choice((builder.instant(), rng.randrange(builder.start, builder.end)))
    recorded = sorted(builder.recorded, key=lambda recorded: recorded[0])
    lines = [{"recorded_at": format_instant(at), "event": event} for at, event in recorded]
    lines = add_exclusions(lines, Random(seed)) if seed % 5 < 3 else lines
    return story_until(lines, now, builder.targets, rng)


def story_until(lines, now, targets, rng):
    story = Story()
    for line in lines:
        at, event = parse_instant(line["recorded_at"]), line["event"]
        field = OBSERVED_UNTIL.get(event["type"])
        if at <= now and not (field and parse_instant(event[field]) > now):
            story.at(at).record(json.dumps(event).encode())
    story.pass_time(now)
    for target in targets:
        if rng.random() < 0.9:
            since = now - rng.randrange(1, rng.choice((5 * MINUTE, HOUR, 2 * DAY)))
            story.record(state(since, rng.choice(("up", "up", "down")), target))
            story.record(events.TargetObserved(target, instant(now - rng.randrange(HOUR))))
    return story


def let_nothing_happen(story, until):
    """Waiting tickets are answered now, and the targets that are being measured are up from now on."""
    history, now = story.projection.history, instant(story.now)
    for due in [event for event in story.emitted if isinstance(event, events.ResponseDue)]:
        story.record(events.FirstResponseSent(account=due.account, ticket=due.ticket, at=now))
    measured = tuple(name for name, line in history.targets.items() if measurement_overdue_at(line) > now)
    story.record(*(state(now, "up", target) for target in measured))
    while story.now < until:
        story.at(story.now + 20 * DAY).record(events.TargetsObserved(measured, instant(story.now)))


def outcome(story, budget):
    """The allowance, the downtime, the verdict and the credit with which the budget's period has closed."""
    history = story.projection.history
    first, end = period_dates(budget.period)
    own = [event for event in story.emitted if getattr(event, "subscription", "") == budget.subscription]
    months = {event.month: event for event in own if isinstance(event, events.MonthClosed)}
    last = months[max(name for name in months if name < f"{end:%Y-%m}" and months[name].window_ms)]
    figures = last.year or last.quarter or last
    if budget.target:
        figures = (by_target := closed_by_target(story, budget))[budget.target]
        assert budget.is_missed == any(each.met is False for each in by_target.values())
    subscription = history.subscriptions[budget.subscription]
    promised = history.terms.on(max(first, subscription.starts_on)).terms.for_plan(budget.plan).uptime
    is_subtracted = promised.maintenance.excluded and not promised.maintenance.counts_as_up
    excluded_ms = figures.excluded_ms if is_subtracted else 0
    measured_ms = figures.window_ms - figures.unmeasured_ms - excluded_ms
    begins = calendar.day_start(first, history.terms.zone)
    # A credit is not revised if its outage grows and earns the same, so its event may name an earlier end.
    view = SubscriptionView(subscription, history.targets, history.terms)
    outages = findings_since(view, begins, story.now)[2].long_outages
    names = [f"uptime/{budget.period}"]
    names += [f"outage/{format_instant(spans[0][0])}" for spans in outages if spans[-1][1] > begins]
    totals = {event.credit: event.total for event in own if isinstance(event, events.CreditGranted)}
    total = sum(totals.get(f"{budget.subscription}/{name}", 0) for name in names)
    allowed_ms = measured_ms * (100 - Fraction(promised.target_percent)) // 100
    return allowed_ms, figures.down_ms, figures.met is False, total


def check_forecasts(story, note=""):
    """Returns the budgets at the story's end, each of which has come true."""
    history = story.projection.history
    budgets = [budget_of(history, subscription, story.now) for subscription in history.subscriptions.values()]
    if budgets := list(filter(None, budgets)):
        let_nothing_happen(story, max(budget.ends_at for budget in budgets) + 70 * DAY)
    for budget in budgets:
        forecast = budget.allowed_ms, budget.used_ms, budget.is_missed, budget.expected_credit
        assert outcome(story, budget) == forecast, f"{note} {budget}"
    return budgets


@pytest.mark.parametrize(
    ("form", "lengths"),
    [
        (1, {"month"}),
        (2, {"month", "quarter"}),
        (3, {"month", "quarter"}),
        (4, {"month", "quarter", "year"}),
        (5, {"month", "quarter", "year"}),
    ],
)
def test_a_period_closes_as_its_budget_showed_if_nothing_else_happens(form, lengths):
    budgets = []
    for seed in range(tries(240)):
        budgets += check_forecasts(random_story(form, seed), f"random_story({form}, {seed})")
    verdicts = {(period_length(budget.period), budget.is_missed) for budget in budgets}
    assert verdicts == {(length, is_missed) for length in lengths for is_missed in (False, True)}
    assert sum(budget.expected_credit > 0 for budget in budgets) > 10
    assert any(budget.target and budget.expected_credit for budget in budgets) == (form == 5)


def test_a_month_that_closes_after_the_present_one_uses_the_cap_first():
    cap = CreditTerms(caps=(Cap("12-months", Decimal(1)),))
    story = subscribed(promise(uptime(close_after_hours=900), credits=cap, plans={"quick": Plan(uptime())}))
    story.record(changed("2026-12-01", plan="quick"))
    outages = ("2026-11-10 08:00", "2026-11-10 18:00"), ("2026-12-10 08:00", "2026-12-10 18:00")
    story.observe("2026-11-01 00:00", "2026-12-20 12:00", *outages)
    (budget,) = check_forecasts(story)
    assert (budget.is_missed, budget.expected_credit) == (True, 0)


@pytest.mark.parametrize(("last_report", "min_minutes"), [("03:30", 0), ("03:30", 960), ("02:00", 0)])
def test_an_ongoing_outage_uses_the_cap_in_the_month_that_has_just_ended(last_report, min_minutes):
    cap = CreditTerms(caps=(Cap("12-months", Decimal(1)),))
    story = subscribed(
        promise(uptime(min_outage_minutes=min_minutes, credit=PerDay(0, Decimal(24))), credits=cap)
    )
    story.record(state("2026-11-01 00:00", "up"))
    story.pass_time("2026-12-01 04:00")
    story.record(state("2026-11-30 10:00", "down"), observed(f"2026-12-01 {last_report}"))
    (budget,) = check_forecasts(story)
    assert (budget.is_missed, budget.expected_credit) == (True, 0)
