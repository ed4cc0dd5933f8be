"""Random histories under the terms of random_terms.py: subscriptions on several plans, in any zone."""

from datetime import date, timedelta
from random import Random
from typing import Any

from tests.system.oracle import random_support_histories
from tests.system.oracle.clock import DAY, HOUR, ZURICH, later, quarter_first, show
from tests.system.oracle.history import START_EVENTS
from tests.system.oracle.random_histories import (
    ACCOUNTS,
    DELAYS,
    GAPS,
    MINUTE,
    HistoryBuilder,
    Line,
    add_correction,
    add_maintenance,
    add_subscription,
    add_target,
)
from tests.system.oracle.random_terms import PLANS, ZONES, invalid_terms, random_terms
from tests.system.oracle.terms import BUILT_IN_TERMS, PROMISES, Body

AnyBuilder = HistoryBuilder | random_support_histories.HistoryBuilder
# Beside the minimums, steps and thresholds of the terms.
OUTAGES = (
    *(minutes * MINUTE + near for minutes in (5, 30, 60, 720, 1440, 1500) for near in (-1, 0, 1)),
    *(MINUTE, 7 * MINUTE, 59 * MINUTE, 95 * MINUTE, 5 * HOUR, 9 * HOUR, 30 * HOUR, 3 * DAY, 35 * DAY),
)
ALL_LINES = 10_000


def plan_history(seed: int) -> list[Line]:
    """Outages, maintenance and changes of plan over two to seven months."""
    rng = Random(f"plans {seed}")
    zone = rng.choice(list(ZONES))
    builder = HistoryBuilder(rng, zone, ZONES[zone], months=(2, 3, 4, 5, 7))
    _terms(builder)
    add_plans_and_outages(builder)
    return builder.lines(ALL_LINES)


def add_plans_and_outages(builder: HistoryBuilder) -> None:
    rng = builder.rng
    for number in range(rng.choice((1, 1, 2))):
        add_subscription(builder, f"S-{number + 1}", rng.choice(ACCOUNTS))
    for number in range(rng.choice((0, 0, 1, 2))):
        _twin(builder, f"S-{number + 3}")
    for start in _starts(builder):
        _plans(builder, start)
        if rng.random() < 0.25:
            _no_targets_at_the_quarters_end(builder, start)
    for target in builder.targets:
        if rng.random() < 0.2:
            add_target(builder, target, 10)
        else:
            _target(builder, target)
    for _ in range(rng.choice((0, 0, 1, 2))):
        add_maintenance(builder, f"M-{rng.randrange(2)}")
    for _ in range(rng.choice((0, 0, 1, 2))):
        add_correction(builder)


def plan_support_history(seed: int) -> list[Line]:
    """Tickets, work and changes of plan."""
    rng = Random(f"plans and support {seed}")
    zone = rng.choice(list(ZONES))
    builder = random_support_histories.HistoryBuilder(rng, zone, ZONES[zone])
    published = _terms(builder)
    of_plans = [{**body, **plan} for body in published for plan in ({}, *body.get("plans", {}).values())]
    builder.bodies = [body for body in of_plans if body["support"]] or [BUILT_IN_TERMS]
    random_support_histories.add_subscriptions_and_tickets(builder)
    for start in _starts(builder):
        _plans(builder, start)
    return builder.lines()


def _terms(builder: AnyBuilder) -> list[Body]:
    """The first terms often come after subscriptions that began in Zurich's time."""
    rng, bodies = builder.rng, []
    for number in range(rng.choice((1, 1, 2, 3))):
        bodies.append(body := random_terms(rng, builder.zone, builder.day))
        kind, fault = "TermsPublishedV2", rng.random()
        if fault < 0.05:
            body = invalid_terms(rng, body)
        elif fault < 0.1:
            body = {**body, "zone": rng.choice(list(ZONES))}
        elif fault < 0.2:
            kind, body = "TermsPublished", {**body, "zone": rng.choice((ZURICH, ZURICH, builder.zone))}
            body |= {name: BUILT_IN_TERMS[name] for name in PROMISES if rng.random() < 0.4}
        if number:
            effective_on = builder.day()
            at = builder.day_start(effective_on) + rng.choice((-30 * DAY, -1, 0, DAY - 1, DAY))
        else:
            effective_on = rng.choice((date(2020, 1, 1), date(2020, 1, 1), builder.opens, builder.day()))
            at = builder.start - 900 * DAY if rng.random() < 0.6 else builder.instant()
        about = {"version": f"v{number}", "effective_on": effective_on.isoformat()}
        builder.record(at, type=kind, **about, major=rng.random() < 0.3, terms=body)
    return bodies


def _starts(builder: AnyBuilder) -> list[tuple[int, dict[str, Any]]]:
    return [(at, event) for at, event in builder.recorded if event["type"] in START_EVENTS]


def _twin(builder: HistoryBuilder, subscription: str) -> None:
    """A subscription that differs from another in little but its plan: the product computes such together."""
    at, start = builder.rng.choice(_starts(builder))
    price = builder.rng.choice((start["price"], "7300.00"))
    builder.record(at, **{**start, "subscription": subscription, "price": price})


def _plans(builder: AnyBuilder, start: tuple[int, dict[str, Any]]) -> None:
    """A plan from the start, and changes of it: announced, backdated, to the base, to one that is unknown."""
    rng, (recorded, event) = builder.rng, start
    names = (*PLANS, *PLANS, None, "unknown")
    if rng.random() < 0.7:
        event["plan"] = rng.choice(names)
    starts_on = date.fromisoformat(event["starts_on"])
    for _ in range(rng.choice((0, 0, 1, 1, 2, 3))):
        day = builder.day()
        effective_on = rng.choice((day, day, quarter_first(day), starts_on, later(starts_on, 12)))
        at = builder.day_start(effective_on) + rng.choice((-20 * DAY, -1, 0, DAY, 70 * DAY, 130 * DAY))
        at = rng.choice((at, builder.instant()))
        _change(builder, event, max(recorded, at), effective_on, plan=rng.choice(names))


def _change(builder: AnyBuilder, start: dict[str, Any], at: int, effective_on: date, **change: Any) -> None:
    ids = {"account": start["account"], "subscription": start["subscription"]}
    builder.record(at, type="SubscriptionChanged", **ids, effective_on=effective_on.isoformat(), **change)


def _no_targets_at_the_quarters_end(builder: HistoryBuilder, start: tuple[int, dict[str, Any]]) -> None:
    rng, (recorded, event) = builder.rng, start
    since = later(quarter_first(builder.day()), rng.choice((1, 2, 2)))
    for effective_on, targets in ((since, []), (since + timedelta(rng.choice((0, 20, 31, 62))), ["T-1"])):
        recorded = max(recorded, builder.day_start(effective_on) + rng.choice((-DAY, 0, 10 * DAY, 70 * DAY)))
        _change(builder, event, recorded, effective_on, targets=targets)


def _target(builder: HistoryBuilder, target: str) -> None:
    """Outages across the ends of months, many in maintenance, some observed hour by hour."""
    rng = builder.rng
    delays = rng.choice(((2 * MINUTE,), (2 * MINUTE,), DELAYS))

    def change(at: int, state: str) -> None:
        builder.turning_points.append(at)
        about = {"target": target, "at": show(at), "state": state, "confirmed_at": show(at)}
        builder.record(at + rng.choice(delays), type="TargetStateChanged", **about, because=[])

    def observe(since: int, hours: int) -> None:
        targets = rng.choice(([target], list(builder.targets)))
        for through in range(since // HOUR * HOUR, (since // HOUR + hours) * HOUR, HOUR):
            at = through + rng.choice(delays)
            builder.record(at, type="TargetsObserved", targets=targets, through=show(through))

    free = builder.start - DAY
    change(free, "up")
    month_ends = [builder.day_start(later(builder.opens, number + 1)) for number in range(builder.months)]
    instants = [rng.choice((builder.instant(), builder.instant(), *month_ends[:2])) for _ in range(9)]
    for instant in sorted(instants[: 9 // len(builder.targets)]):
        length = rng.choice(OUTAGES)
        start = instant - rng.choice((0, length // 2, length, min(length, 3 * MINUTE), min(length, HOUR)))
        start = max(start, free + rng.choice((1, HOUR, 2 * DAY)))
        change(start, "down")
        if rng.random() < 0.5:
            _maintenance_around(builder, target, start, length)
        if rng.random() < 0.3:
            observe(max(start, instant) + HOUR, min(length // HOUR, rng.choice((2, 8))))
        free = start + length
        if rng.random() < 0.15:
            change(free, "unmeasured")
            change(free := free + rng.choice(GAPS), "down")
            free += rng.choice(OUTAGES)
        change(free, "up")
    if rng.random() < 0.3:  # an outage that is open at one close after another
        first = next((end for end in month_ends if end > free + 2 * DAY), builder.end + 2 * DAY)
        change(free := max(free + 1, first - rng.choice((3 * MINUTE, 100 * MINUTE, 26 * HOUR))), "down")
        month_ends += [builder.day_start(later(builder.opens, builder.months + more)) for more in (1, 2)]
    for end in month_ends:
        if rng.random() < 0.7:
            observe(end + rng.choice((0, HOUR, 5 * HOUR)), 1)
    observe(max(free, builder.end) + HOUR, 1)


def _maintenance_around(builder: HistoryBuilder, target: str, start: int, length: int) -> None:
    rng = builder.rng
    starts = start + rng.choice((-HOUR, 0, 0, length // 3))
    ends = max(starts, start + rng.choice((length // 2, length, length + HOUR, length + 2 * DAY)))
    about = {"target": target, "maintenance": f"M-{show(start)}", "announced_at": show(starts - 3 * DAY)}
    recorded = starts + rng.choice((-3 * DAY, -3 * DAY, 45 * DAY))
    builder.record(recorded, type="MaintenanceAnnounced", **about, starts_at=show(starts), ends_at=show(ends))
