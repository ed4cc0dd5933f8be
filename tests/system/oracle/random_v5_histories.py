"""Random histories under terms of form 5: targets that are judged apart, usage fees, and claim deadlines."""

from datetime import date
from random import Random

from tests.system.oracle.clock import DAY, HOUR, later, month_first, parse, show
from tests.system.oracle.history import START_EVENTS, Event
from tests.system.oracle.periods import LENGTHS
from tests.system.oracle.random_exclusions import add_exclusions
from tests.system.oracle.random_histories import MINUTE, TARGETS, HistoryBuilder, Line
from tests.system.oracle.random_terms import ZONES, random_v4_terms, random_v5_terms
from tests.system.oracle.random_v3_histories import add_outages_counts_and_tickets, lines_soon_after
from tests.system.oracle.random_v4_histories import TURNS_OF_YEARS

PLANS = ("together", "worst", *(f"by {period}" for period in LENGTHS))
AMOUNTS = ("0.00", "0.01", "99.95", "310.00", "310.00", "1000.00", "48000.00")


def v5_history(seed: int) -> list[Line]:
    """Some months of subscriptions with several targets. Every second history has exclusions."""
    rng = Random(f"v5 {seed}")
    zone = rng.choice(list(ZONES))
    builder = HistoryBuilder(rng, zone, (*TURNS_OF_YEARS, ZONES[zone][0]), months=(*(2, 3, 4) * 4, 7))
    builder.turning_points = [at for at in builder.turning_points if at < builder.end]
    builder.targets = TARGETS[: rng.choice((1, 2, 2, 2, 3, 3))]
    _terms(builder)
    add_outages_counts_and_tickets(builder)
    for known, start in [one for one in builder.recorded if one[1]["type"] in START_EVENTS]:
        if rng.random() < 0.7:
            start["targets"] = rng.sample(builder.targets, len(builder.targets))
        if rng.random() < 0.4:
            start["plan"] = rng.choice(PLANS)
        for _ in range(rng.choice((0, 0, 1, 2))):
            _other_plan_or_targets(builder, known, start)
        if rng.random() < 0.6:
            start["price"] = rng.choice((start["price"], start["price"], "0.00"))
            _usage(builder, known, start)
    for _ in range(rng.choice((0, 1, 2))):
        _equal_outages(builder)
    for _ in range(rng.choice((0, 1, 2, 4))):
        at, correction = correction_of_downtime(rng, [event for _, event in builder.recorded])
        builder.record(at, **correction)
    lines = lines_soon_after(builder)
    return add_exclusions(lines, rng) if seed % 2 else lines


def correction_of_downtime(rng: Random, events: list[Event]) -> tuple[int, Event]:
    """A correction that removes, shortens, splits or extends some downtime, and when it is made."""
    near = rng.choice([one for one in events if one.get("state") == "down" or one.get("failed")])
    starts = parse(near.get("starts_at") or near.get("from") or near["at"])
    starts += rng.choice((0, 0, 0, -HOUR, 3 * MINUTE, HOUR, DAY))
    ends = starts + rng.choice((MINUTE, 20 * MINUTE, 2 * HOUR, DAY, 4 * DAY))
    at = ends + rng.choice((0, HOUR, 5 * DAY, 35 * DAY, 60 * DAY))
    return at, _correction(near["target"], starts, ends, rng.choice(("up", "up", "unmeasured", "down")), at)


def _correction(target: str, starts: int, ends: int, state: str, at: int) -> Event:
    about = {"target": target, "starts_at": show(starts), "ends_at": show(ends), "state": state}
    return {
        "type": "DowntimeCorrected",
        **about,
        "reason": "seen by hand",
        "author": "staff-7",
        "at": show(at),
    }


def _terms(builder: HistoryBuilder) -> None:
    """A few versions are of form 4, and a few only say so and are rejected."""
    rng = builder.rng
    for number in range(rng.choice((1, 1, 2, 3))):
        effective_on = builder.day()
        at = builder.day_start(effective_on) + rng.choice((-30 * DAY, -1, HOUR))
        if not number:
            effective_on = date(2020, 1, 1) if rng.random() < 0.85 else effective_on
            at = builder.start - 900 * DAY if rng.random() < 0.85 else builder.instant()
        kinds = ((random_v5_terms, 5), (random_v4_terms, 4), (random_v5_terms, 4))
        make, form = rng.choices(kinds, (25, 2, 1))[0]
        about = {"version": f"v{number}", "effective_on": effective_on.isoformat(), "major": False}
        about |= {"terms": make(rng, builder.zone, builder.day), "built_in_applied": rng.random() < 0.5}
        builder.record(at, type="TermsPublishedV3", **about, form=form)


def _other_plan_or_targets(builder: HistoryBuilder, known: int, start: Event) -> None:
    """A change that is announced, or backdated into months that have closed."""
    rng, starts_on = builder.rng, date.fromisoformat(start["starts_on"])
    effective_on = max(starts_on, rng.choice((starts_on, builder.day(), builder.day())))
    targets = rng.sample(builder.targets, rng.randint(1, len(builder.targets)))
    change = rng.choice(({"plan": rng.choice(PLANS)}, {"targets": targets}))
    at = max(known, builder.day_start(effective_on) + rng.choice((-DAY, DAY, 70 * DAY)))
    ids = {"account": start["account"], "subscription": start["subscription"]}
    builder.record(at, type="SubscriptionChanged", **ids, effective_on=effective_on.isoformat(), **change)


def _usage(builder: HistoryBuilder, known: int, start: Event) -> None:
    """Amounts that come before or after the close, in any order, also for months out of service."""
    rng, first = builder.rng, month_first(date.fromisoformat(start["starts_on"]))
    faults = ({"amount": "-1.00"}, {"account": "A-7"}, {"subscription": "S-9"})
    for month in (later(first, number) for number in range(-1, builder.months + 1)):
        ends = builder.day_start(later(month, 1))
        for _ in range(rng.choice((0, 1, 1, 2, 3)) if month >= first else rng.choice((0, 0, 0, 1))):
            at = ends + rng.choice((-20 * DAY, HOUR, 2 * DAY, 2 * DAY, 35 * DAY))
            event = {"account": start["account"], "subscription": start["subscription"]}
            event |= {"month": f"{month:%Y-%m}", "amount": rng.choice(AMOUNTS), "at": show(at)}
            if rng.random() < 0.04:
                event |= rng.choice(faults)
            builder.record(max(known, builder.later_than(at)), type="UsageCharged", **event)


def _equal_outages(builder: HistoryBuilder) -> None:
    """Each target is down for about as long as the others, so that uptime or name has to decide."""
    rng = builder.rng
    starts = rng.randrange(builder.start, builder.end) // HOUR * HOUR
    length = rng.choice((30, 50, 240, 600)) * MINUTE
    for target in rng.sample(builder.targets, len(builder.targets)):
        ends = starts + length + rng.choice((0, 0, 1))
        at = builder.later_than(ends)
        builder.record(at, **_correction(target, starts, ends, "down", at))
        starts += rng.choice((0, length // 2, length, 2 * DAY))
