"""A budget foretells the close: the projection itself is the judge."""

from __future__ import annotations

import random
from datetime import date
from decimal import Decimal

import pytest
from msgspec.structs import replace

from garant import events
from garant.money import Amount
from garant.terms import (
    BUILT_IN,
    Blocks,
    Cap,
    Claim,
    CreditTerms,
    Exact,
    LateCredit,
    Maintenance,
    MaintenanceLimit,
    OutageTerms,
    PerDay,
    Plan,
    StartedDay,
    Tier,
    Tiers,
    Week,
)
from garant.time import DAY, HOUR, MINUTE, parse_instant
from services.audit.budgets.budget_book import BudgetBook
from services.audit.budgets.budgets import budget_of
from services.audit.figures.account_month import subscription_month
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.standing_windows import time_in_windows
from tests.kit.effort import tries
from tests.services.audit.kit.budgets import charged, closed_by_target
from tests.services.audit.kit.exclusions import excluded, withdrawn
from tests.services.sla.kit.other_terms import promise, publish, tiers, uptime
from tests.services.sla.kit.story import (
    Story,
    announced,
    cancelled,
    changed,
    corrected,
    instant,
    observed,
    started,
    state,
)
from tests.services.sla.kit.support_story import answered, opened

BEGINNING = instant("2026-09-20 00:00")
NOVEMBER = instant("2026-11-01 00:00")
ALL_CLOSED = instant("2027-01-23 00:00")
TARGETS = ("app", "db", "mail")
WINDOWS = Week(*[()] * 6, (("00:00", "20:00"),))


def random_promise(rng, by_requests):
    limit = rng.choice(
        [None, MaintenanceLimit(rng.choice([0, 1, 3]), rng.choice(["week", "month", "quarter", "year"]))]
    )
    is_excluded = rng.random() < 0.7
    windows = WINDOWS if is_excluded and rng.random() < 0.3 else None
    by_time = uptime(
        whole_period=rng.random() < 0.3,
        target_percent=Decimal(rng.choice(["98", "99", "99.5", "99.9", "99.99", "100"])),
        period=rng.choice(["month", "month", "quarter"]),
        min_outage_minutes=rng.choice([0, 0, 5, 30]),
        step_minutes=rng.choice([0, 0, 1, 7]),
        maintenance=Maintenance(is_excluded, 0, rng.random() < 0.5, limit, windows),
        credit=rng.choice(
            [
                StartedDay(),
                Exact(Decimal(10)),
                PerDay(rng.choice([5, 600]), Decimal(10)),
                tiers(("99.99", "5"), ("99", "10"), ("95", "50")),
                PerDay(rng.choice([2, 600]), percent_of_fee=Decimal(3), even_if_met=True),
                tiers(("97", "25")),
                Tiers((Tier(Decimal(100), hours_of_fee=Decimal(36)),)),
                Tiers(()),
            ]
        ),
    )
    if by_requests and isinstance(by_time.credit, Tiers | Exact):
        return replace(by_time, measure="requests", min_outage_minutes=0, step_minutes=0)
    return by_time


def with_fourth_form(rng, section):
    share = rng.choice([{"percent_of_fee": Decimal("0.5")}, {"hours_of_fee": Decimal(3)}])
    blocks = Blocks(rng.choice([1, 30, 240]), beyond_allowance=rng.random() < 0.5, **share)
    return replace(
        section,
        period=rng.choice(["month", "quarter", "year", "year"]),
        share_of=rng.choice(["period", "month"]),
        credit=rng.choice([section.credit, blocks]),
    )


def random_terms(rng, form):
    outage = rng.choice(
        [None, OutageTerms(rng.choice([1, 24]), rng.choice([StartedDay(), Exact()]), rng.choice([0, 20]))]
    )
    credits = CreditTerms(rng.choice(["days", "twelfth", "price"]))
    if rng.random() < 0.5:
        scopes = rng.sample(["outage", "period", "term", "12-months"], rng.randrange(3))
        caps = tuple(Cap(per, Decimal(rng.choice([1, 4, 12]))) for per in scopes)
        credits = replace(credits, caps=caps, minimum=Decimal(rng.choice([0, 0, 200])))
    base, gold = (random_promise(rng, outage is None and rng.random() < 0.6) for _ in range(2))
    if form >= 4:
        base, gold = with_fourth_form(rng, base), with_fourth_form(rng, gold)
    if form == 5:
        outage, base = None, replace(base, targets="worst")
        gold = replace(gold, targets=rng.choice(["together", "worst"]))
        claim = rng.choice([None, Claim(within_months=2), Claim(30, runs_from="outage")])
        credits = replace(credits, claim=claim)
    base = replace(base, close_after_hours=rng.choice([6, 6, 480]))
    support = replace(
        BUILT_IN.support, late_credit=LateCredit(Decimal(1), every_minutes=rng.choice([None, 480]))
    )
    return promise(base, outage=outage, support=support, credits=credits, plans={"gold": Plan(gold)})


def random_count(rng, now):
    until = now - rng.choice([0, rng.randrange(10 * DAY)])
    since = until - rng.randrange(1, DAY)
    return events.RequestsCounted(rng.choice(TARGETS), instant(since), instant(until), 999, rng.randrange(99))


def random_exclusion(rng, now, names):
    """It can replace or withdraw another one, and can end in the future."""
    ids = {"id": f"X-{rng.randrange(2)}", "target": rng.choice(("app", *TARGETS))}
    if rng.random() < 0.25:
        return withdrawn(now, **ids)
    ends = now + rng.choice([-3 * DAY, -MINUTE, 0, 30 * MINUTE])
    begins = max(ends - rng.choice([10 * MINUTE, 2 * HOUR, 30 * DAY]), NOVEMBER)
    return excluded(begins, ends, *rng.choice([(), names]), **ids)


def random_subscription(rng, name):
    starts_on = rng.choice(["2026-09-20", "2026-09-25", "2026-10-09", "2026-11-01", "2026-11-04"])
    price, term = f"{rng.randrange(100, 90_000)}.{rng.randrange(100):02}", rng.choice(["month", "year"])
    start = started(
        name,
        "A-1",
        rng.choice([["app"], ["app", "db"]] * 2 + [["app", "typo"], ["app", "removed"]]),
        price,
        term,
        starts_on,
    )
    changes = [
        cancelled(rng.choice(["2026-11-27", "2026-12-10"]), name),
        changed("2026-11-06", name, price="777.77"),
        changed("2026-11-05", name, targets=("app", "mail")),
        changed("2026-11-03", name, plan="gold"),
    ]
    return [
        replace(start, plan=rng.choice([None, None, "gold"])),
        *(one for one in changes if rng.random() < 0.2),
    ]


def random_usage(rng, now, name):
    month = rng.choice(["2026-09", "2026-10", "2026-11", "2026-11", "2026-12"])
    return charged(month, rng.choice(["0.00", "310.00", "48000.00"]), now, name)


def random_story(rng, form, subscriptions=1):
    """It ends on some day of November, at times in an outage of "app"."""
    now = NOVEMBER + rng.randrange(7 * DAY, 29 * DAY)
    story = Story().at(BEGINNING)
    story.record(publish(random_terms(rng, form)), *(state(BEGINNING, "up", target) for target in TARGETS))
    for number in range(subscriptions):
        start, *changes = random_subscription(rng, name := f"S-{number + 1}")
        if form == 5:
            start = replace(start, price=rng.choice([start.price, start.price, Amount(0)]))
            changes += [random_usage(rng, BEGINNING, name) for _ in range(rng.randrange(3))]
        story.record(start, *changes)
    lengths = [MINUTE, 4 * MINUTE, 20 * MINUTE, 3 * HOUR]
    starts = [rng.randrange(BEGINNING + 1, now - DAY) for _ in range(rng.randrange(5))]
    for number, begins in enumerate(sorted(starts + [NOVEMBER - 2 * MINUTE] * (rng.random() < 0.3))):
        target, ends = rng.choice(TARGETS), begins + rng.randrange(1, rng.choice(lengths))
        if rng.random() < 0.3:
            story.record(announced(begins, begins + 2 * HOUR, BEGINNING, f"M-{number}", target))
        what = rng.choice(["down", "down", "unmeasured"])
        story.at(ends).record(state(begins, what, target), state(ends, "up", target))
    if rng.random() < 0.4:
        story.record(opened(now - 3 * DAY))
    story.record(*(random_count(rng, now) for _ in range(3)))
    if rng.random() < 0.4:
        begins = now + rng.choice([-HOUR, 10 * MINUTE, 2 * DAY])
        story.record(*(announced(begins, begins + 2 * HOUR, BEGINNING, "soon", each) for each in TARGETS))
    if rng.random() < 0.4:
        story.at(now).record(state(now - rng.randrange(1, rng.choice(lengths)), "down"))
    story.at(now).record(events.TargetsObserved(TARGETS, instant(now)))
    last_state = rng.choice(["up", "down", "unmeasured"])
    story.record(state(BEGINNING, "up", "removed"), state(now - 5 * DAY - MINUTE, last_state, "removed"))
    story.record(observed(now - 5 * DAY, "removed"))
    story.record(*(random_exclusion(rng, now, [f"S-{rng.randint(1, 2)}"]) for _ in range(rng.randrange(4))))
    return story


def close_after(story, budget, until):
    """The period's figures and all its credits, if the budget's targets are down from now `until` then."""
    future = Story()
    for offset, entry in enumerate(story.entries):
        future.emitted += [event for event, _ in future.projection.apply(offset, entry)]
    future.entries = list(story.entries)
    future.at(story.now).record(answered(story.now))
    for target in budget.down_targets or [each for each in budget.targets if each in TARGETS]:
        future.record(state(story.now, "down", target), state(until, "up", target))
    future.at(ALL_CLOSED - 2 * DAY).record(events.TargetsObserved(TARGETS, instant(ALL_CLOSED)))
    future.pass_time(ALL_CLOSED)
    closes = [each for each in future.emitted if isinstance(each, events.MonthClosed)]
    begins, judged = {
        "2026": (BEGINNING, [each.year for each in closes]),
        "2026-Q4": (
            instant("2026-10-01 00:00"),
            [each.quarter for each in closes if each.month >= "2026-10"],
        ),
        "2026-11": (NOVEMBER, [each for each in closes if each.month == "2026-11"]),
    }[budget.period]
    figures = [each for each in judged if each][-1]
    if budget.target:
        by_target = closed_by_target(future, budget)
        is_met = all(each.met is not False for each in by_target.values())
        figures = replace(by_target[budget.target], met=is_met)
    credits = {each.credit: each for each in future.emitted if isinstance(each, events.CreditGranted)}
    return figures, sum(
        each.total
        for each in credits.values()
        if each.period == budget.period
        or (each.cause == "outage" and each.total and parse_instant(each.calculation["ends_at"]) > begins)
    )


def budget_now(story):
    history = story.projection.history
    return budget_of(history, history.subscriptions["S-1"], story.now)


def first_instant(story, budget, further_ms):
    """When so much more has been down outside of maintenance; None where excluded time comes between."""
    planned = story.projection.history.targets["app"].maintenance.get("soon")
    until, timelines = story.now + further_ms, story.projection.history.targets.values()
    if any(one.ends_at > story.now for timeline in timelines for one in timeline.exclusions.values()):
        return None
    if any(
        each.uptime.maintenance.windows
        for each in story.projection.history.terms.accepted[0].terms.of_all_plans()
    ) and time_in_windows([WINDOWS], story.now, until + 1, BUILT_IN.zone):
        return None
    return None if planned and planned.starts_at < until + 1 else until


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(6)))
@pytest.mark.parametrize("form", [3, 4, 5])
def test_the_time_left_keeps_the_promise_and_a_millisecond_more_costs_what_was_shown(form, seed):
    rng, breaches = random.Random(seed), 0
    for _ in range(30):
        story = random_story(rng, form)
        if (budget := budget_now(story)) is None:
            continue
        figures, credit = close_after(story, budget, story.now)
        assert (figures.down_ms, figures.met is False, credit) == (
            budget.used_ms,
            budget.is_missed,
            budget.expected_credit,
        )
        assert budget.is_missed == (budget.used_ms > budget.allowed_ms)
        if budget.next_credit and (until := first_instant(story, budget, budget.next_credit.after_ms)):
            assert close_after(story, budget, until)[1] == credit + budget.next_credit.credit
        if budget.longest_outage_ms is None:
            continue
        if until := budget.runs_out_at or first_instant(story, budget, budget.longest_outage_ms):
            breaches += 1
            assert close_after(story, budget, until)[0].met is not False  # None where nothing is measured
            figures, total = close_after(story, budget, until + 1)
            assert (figures.met, total) == (False, credit + budget.breach_credit)
    assert breaches > 5


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(6)))
@pytest.mark.parametrize("form", [3, 4, 5])
def test_the_book_has_what_each_subscription_has_by_itself_whatever_happens(form, seed):
    rng = random.Random(seed)
    story, replica = random_story(rng, form, subscriptions=12), JournalReplica()
    book, applied = BudgetBook(replica), 0
    replica.problem = None
    for step in range(25):
        for offset in range(applied, applied := len(story.entries)):
            replica.apply(0, offset, story.entries[offset])
        book.update(now := story.now)
        history = story.projection.history
        alone = filter(None, (budget_of(history, each, now) for each in history.subscriptions.values()))
        kept = [each for group in book.groups() for each in group.budgets()]
        assert comparable(kept) == comparable(alone), step
        story.at(now := now + rng.choice([1, 11 * MINUTE, HOUR, 2 * HOUR, 5 * DAY]) + 10 * MINUTE)
        name, target = f"S-{rng.randint(1, 12)}", rng.choice(TARGETS)
        happenings = [
            [],
            [state(now - MINUTE, rng.choice(["up", "up", "down", "unmeasured"]), target)],
            [corrected(NOVEMBER - HOUR, NOVEMBER + MINUTE, rng.choice(["up", "down"]), now, target)],
            [observed(now, target)],
            [random_count(rng, now)],
            *([random_exclusion(rng, now, [name, f"T-{step + 1}"])] for _ in range(3)),
            [opened(now - 3 * DAY, ticket=f"L-{step}", subscription=name), answered(now, f"L-{step}")],
            [changed("2026-11-10", name, price="4321.00")],
            [changed("2026-11-12", name, targets=(target,))],
            [cancelled("2026-12-15", name)],
            [publish(random_terms(rng, form), f"t{step}", "2027-01-01")],
            random_subscription(rng, f"T-{step}"),
            *([random_usage(rng, now, name)] for _ in range(4 * (form == 5))),
        ]
        story.record(*rng.choice(happenings))
        if rng.random() < 0.8:
            story.record(events.TargetsObserved(TARGETS, instant(now)))


@pytest.mark.slow
@pytest.mark.parametrize("form", [3, 4, 5])
def test_the_cost_of_exclusions_is_what_the_period_closes_with_and_without_them(form):
    rng, costly = random.Random(form), 0
    for _ in range(tries(200)):
        history = (story := random_story(rng, form)).projection.history
        story.record(answered(story.now), excluded(NOVEMBER, story.now - rng.randrange(HOUR)))
        month = subscription_month(history, history.subscriptions["S-1"], date(2026, 11, 1), story.now)
        if (cost := month.exclusion_cost) and (budget := budget_now(story)):
            assert cost.credit == budget.expected_credit
            story.record(*(withdrawn(story.now, f"X-{n}", target) for n in range(2) for target in TARGETS))
            assert cost.credit_without == close_after(story, budget, story.now)[1]
            costly += cost.credit < cost.credit_without
    assert costly


def comparable(budgets):
    """Without what depends on the instant at which an outage that is only imagined would begin."""
    imagined = {"longest_outage_ms", "breach_credit", "next_credit"}
    return {
        each.subscription: each.model_dump(exclude={"as_of", *(() if each.down_targets else imagined)})
        for each in budgets
    }
