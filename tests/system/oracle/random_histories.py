"""Random replay histories, the same for the same seed, with most instants where a rule has an edge."""

import json
from collections.abc import Sequence
from datetime import date, timedelta
from random import Random
from typing import Any

from tests.system.oracle.clock import (
    DAY,
    HOUR,
    ZURICH,
    day_start,
    later,
    local_date,
    month_first,
    next_month,
    parse,
    show,
)
from tests.system.oracle.history import START_EVENTS
from tests.system.oracle.target_states import WEAK_VOTES
from tests.system.oracle.terms import BUILT_IN_TERMS

Line = dict[str, Any]
MINUTE = 60_000
ACCOUNTS = ("A-1", "A-2")
TARGETS = ("T-1", "T-2", "T-3")
PRICES = ("1200.00", "1200.00", "900.00", "3650.00", "99.95", "36600.00", "0.01", "0.00")
NEAR = (-HOUR, -1, 0, 0, 1, HOUR)
OUTAGES = (
    *(hours * HOUR + near for hours in (24, 24, 48, 72) for near in (-1, 0, 0, 1)),
    *(MINUTE, 37 * MINUTE, 2 * HOUR, 3 * HOUR + 36 * MINUTE, 5 * HOUR, 11 * HOUR, 30 * HOUR, 26 * DAY),
)
GAPS = (*(6 * HOUR + near for near in (-1, 0, 0, 1)), 2 * HOUR, 7 * HOUR, 12 * HOUR, 3 * DAY)
DELAYS = (0, 1, 2 * MINUTE, 2 * MINUTE, 2 * MINUTE, 3 * HOUR, 2 * DAY, 40 * DAY, 120 * DAY)
MONTHS = (2, 3, 4, 6, 9, 14, 24)
# Both summer-time changes, leap days and the turn of the years between 2024 and 2028.
EDGES = [
    *(date(2024, 3, 31), date(2024, 10, 27), date(2025, 3, 30), date(2025, 10, 26), date(2026, 3, 29)),
    *(date(2026, 10, 25), date(2027, 3, 28), date(2024, 2, 29), date(2025, 1, 1), date(2026, 12, 31)),
]


class HistoryBuilder:
    """Collects events of some months in any order; `lines` returns them in the order recorded."""

    def __init__(
        self, rng: Random, zone: str = ZURICH, edges: Sequence[date] = EDGES, months: Sequence[int] = MONTHS
    ) -> None:
        self.rng, self.zone = rng, zone
        self.recorded: list[tuple[int, dict[str, Any]]] = []
        edge = rng.choice([*edges, date(2024, 1, 1) + timedelta(days=rng.randrange(1100))])
        self.opens = month_first(edge - timedelta(days=rng.randrange(60)))
        self.months = rng.choice(months)
        self.start, self.end = self.day_start(self.opens), self.day_start(later(self.opens, self.months))
        self.targets = TARGETS[: rng.choice((1, 1, 2, 3))]
        self.turning_points: list[int] = [self.day_start(edge) for edge in edges if self.opens <= edge]

    def day_start(self, day: date) -> int:
        return day_start(day, self.zone)

    def record(self, recorded_at: int, **event: Any) -> None:
        self.recorded.append((recorded_at, event))

    def instant(self) -> int:
        """Mostly at or beside something that matters: a month's end, a state change, a local midnight."""
        rng, kind = self.rng, self.rng.random()
        if kind < 0.35:
            return self.day_start(self.month()) + rng.choice((*NEAR, -DAY, -12 * HOUR, 6 * HOUR))
        if kind < 0.75 and self.turning_points:
            return rng.choice(self.turning_points) + rng.choice((*NEAR, -24 * HOUR, -30 * HOUR, 24 * HOUR))
        if kind < 0.85:
            return self.day_start(self.day()) + rng.choice(NEAR)
        return rng.randrange(self.start, self.end)

    def month(self) -> date:
        return later(self.opens, self.rng.randrange(self.months + 1))

    def day(self) -> date:
        near = self.rng.choice(
            (self.month(), self.opens + timedelta(days=self.rng.randrange(30 * self.months)))
        )
        return near + timedelta(days=self.rng.choice((0, 0, 0, 1, -1, 14)))

    def later_than(self, instant: int) -> int:
        return instant + self.rng.choice(DELAYS)

    def lines(self, size: int) -> list[Line]:
        """At most about `size` lines; starts of subscriptions are never left out."""
        rest = [recorded for recorded in self.recorded if recorded[1]["type"] not in START_EVENTS]
        keep = set(self.rng.sample(range(len(rest)), min(size, len(rest))))
        recorded = [recorded for recorded in self.recorded if recorded[1]["type"] in START_EVENTS]
        recorded += [one for index, one in enumerate(rest) if index in keep]
        recorded.sort(key=lambda one: one[0])
        last = max(self.end, recorded[-1][0]) + 40 * DAY
        recorded.append((last, {"type": "ClockAdvanced"}))
        return [{"recorded_at": show(at), "event": event} for at, event in recorded]


def history(seed: int, size: int = 60) -> list[Line]:
    """A history of about `size` lines over two months to two years."""
    builder = HistoryBuilder(Random(seed))
    rng = builder.rng
    for number in range(rng.choice((1, 1, 2, 3))):
        add_subscription(builder, f"S-{number + 1}", rng.choice(ACCOUNTS))
    for target in builder.targets:
        add_target(builder, target, size // len(builder.targets))
    if rng.random() < 0.6:
        _terms(builder)
    for _ in range(rng.choice((0, 1, 3, 6))):
        add_maintenance(builder, f"M-{rng.randrange(4)}")
    for _ in range(rng.choice((0, 0, 1, 2, 5))):
        add_correction(builder)
    for _ in range(rng.choice((0, 0, 1, 3))):
        _invalid_event(builder)
    for _ in range(rng.choice((0, 2, 5))):
        due = builder.day_start(builder.month()) + 6 * HOUR + rng.choice((-1, 0, 1, DAY))
        builder.record(due, type="ClockAdvanced")
    return builder.lines(size)


def pick_billing_period(rng: Random, starts_on: date) -> dict[str, str]:
    """A billing period, and a type of start event that may have it."""
    newer = ("quarter", "half-year")[starts_on.toordinal() % 2]  # another draw would change every seed
    term = rng.choice(("year", newer, "month"))
    return {"type": "SubscriptionStartedV2" if term == newer else "SubscriptionStarted", "term": term}


def add_subscription(builder: HistoryBuilder, subscription: str, account: str) -> None:
    rng = builder.rng
    starts_on = rng.choice((builder.day(), builder.day(), builder.opens, builder.opens))
    if rng.random() < 0.2:
        starts_on = rng.choice((date(2024, 2, 29), date(2024, 1, 31), date(2025, 8, 31)))
    recorded = rng.choice(
        (builder.start - DAY, builder.day_start(starts_on) - 30 * DAY, builder.later_than(builder.instant()))
    )
    ids = {"account": account, "subscription": subscription}
    builder.record(
        recorded,
        **ids,
        deployment=rng.choice(("cloud", "on-premises")),
        targets=_some(rng, builder.targets),
        price=rng.choice(PRICES),
        currency="CHF",
        **pick_billing_period(rng, starts_on),
        starts_on=starts_on.isoformat(),
        language="fr",
    )
    for _ in range(rng.choice((0, 0, 1, 2, 4))):
        effective_on = max(starts_on, builder.day())
        change: dict[str, Any] = {}
        if rng.random() < 0.7:
            change["price"] = rng.choice(PRICES)
        if rng.random() < 0.2:
            change["deployment"] = "cloud"
        if rng.random() < 0.5:
            change["targets"] = _some(rng, builder.targets)
        at = builder.day_start(effective_on) + rng.choice((-20 * DAY, -1, 0, DAY, 70 * DAY))
        about = {"type": "SubscriptionChanged", **ids, "effective_on": effective_on.isoformat()}
        builder.record(max(recorded, at), **about, **change)
    if rng.random() < 0.5:
        for _ in range(rng.choice((1, 1, 2, 3))):
            ends_on = max(starts_on, builder.day())
            at = builder.day_start(ends_on) + rng.choice((-40 * DAY, -1, 0, 1, 20 * DAY, 90 * DAY))
            ends = None if rng.random() < 0.25 else ends_on.isoformat()
            builder.record(max(recorded, at), type="SubscriptionCancelled", **ids, ends_on=ends)


def _some(rng: Random, targets: tuple[str, ...]) -> list[str]:
    """Some targets, now and then none."""
    return [] if rng.random() < 0.08 else sorted(rng.sample(targets, rng.randint(1, len(targets))))


def add_target(builder: HistoryBuilder, target: str, events: int) -> None:
    """Outages of interesting lengths, unmeasured time in and after them, and observations, some very late."""
    rng, count = builder.rng, 0
    at = builder.start - rng.choice((0, HOUR, 20 * DAY, -10 * DAY))

    def change(state: str) -> None:
        builder.turning_points.append(at)
        confirmed_at = show(at + 2 * MINUTE)
        about = {"target": target, "at": show(at), "state": state, "confirmed_at": confirmed_at}
        builder.record(builder.later_than(at), type="TargetStateChanged", **about, because=[])

    def observe(through: int) -> None:
        through = through // HOUR * HOUR
        observed: dict[str, Any] = {"type": "TargetObserved", "target": target}
        if rng.random() < 0.5:
            targets = rng.sample(builder.targets, rng.randint(1, len(builder.targets)))
            observed = {"type": "TargetsObserved", "targets": targets}
        builder.record(builder.later_than(through), **observed, through=show(through))

    change("up")
    while count < events and at < builder.end:
        planned = builder.instant() if rng.random() < 0.6 else 0
        at = planned if planned > at else at + rng.choice((HOUR, DAY, 5 * DAY, 20 * DAY))
        change("down")
        count += 2
        for _ in range(rng.choice((0, 0, 0, 1, 2))):
            at += rng.choice((HOUR, 9 * HOUR, 12 * HOUR))
            change("unmeasured")
            at += rng.choice(GAPS)
            change(rng.choice(("down", "down", "down", "up")))
            count += 2
        length = rng.choice(OUTAGES)
        while rng.random() < 0.3:
            observe(at + rng.randrange(length + HOUR))
            count += 1
        at += length
        change(rng.choice(("up", "up", "up", "up", "unmeasured")))
        if rng.random() < 0.3:
            observe(at + rng.choice((HOUR, DAY, 9 * DAY)))
            count += 1
    for number in range(1, builder.months + 1):
        if rng.random() < 0.5:
            observe(
                builder.day_start(later(builder.opens, number)) + rng.choice((-HOUR, 0, 0, HOUR, 3 * HOUR))
            )
    if rng.random() < 0.7:
        observe(builder.end + HOUR)


def _terms(builder: HistoryBuilder) -> None:
    rng = builder.rng
    for number in range(rng.choice((1, 1, 2, 3))):
        body = json.loads(json.dumps(BUILT_IN_TERMS))
        uptime_events, outage = body["uptime"], body["outage"]
        uptime_events["target_percent"] = rng.choice(("99.5", "99.5", "99.9", "99", "100"))
        uptime_events["close_after_hours"] = rng.choice((6, 6, 0, 30, 900))
        uptime_events["bridge_hours"] = rng.choice((6, 6, 0, 12))
        uptime_events["maintenance"] = {
            "excluded": rng.random() < 0.8,
            "notice_hours": rng.choice((48, 48, 0, 72)),
        }
        tiers = [
            {"below_percent": "99.5", "percent_of_fee": "10"},
            {"below_percent": "95", "percent_of_fee": "50"},
        ]
        uptime_events["credit"] = rng.choice(
            ({"rule": "started-day"}, {"rule": "exact"}, {"rule": "tiers", "tiers": tiers})
        )
        outage["longer_than_hours"] = rng.choice((24, 24, 12, 48, 0))
        outage["credit"] = {"rule": rng.choice(("started-day", "exact"))}
        effective_on = (
            builder.day() if number else rng.choice((builder.opens - timedelta(days=50), builder.day()))
        )
        if rng.random() < 0.15:
            part = rng.choice(("uptime", "outage", "support", "quota", "zone"))
            del body[part]
        elif rng.random() < 0.15:
            body["zone"] = "America/New_York"
        at = builder.day_start(effective_on) + rng.choice((-30 * DAY, -1, 0, DAY - 1, 26 * HOUR, 100 * DAY))
        about = {
            "version": f"v{number}",
            "effective_on": effective_on.isoformat(),
            "major": rng.random() < 0.5,
        }
        builder.record(at, type="TermsPublished", **about, terms=body)


def add_maintenance(builder: HistoryBuilder, maintenance: str) -> None:
    rng = builder.rng
    about = {"target": rng.choice(builder.targets), "maintenance": maintenance}
    starts = builder.instant()
    ends = starts + rng.choice((0, 2 * HOUR, 5 * HOUR, 26 * HOUR, 4 * DAY))
    notice = rng.choice((48 * HOUR, 48 * HOUR, 48 * HOUR - 1, 48 * HOUR + 1, 72 * HOUR, 20 * DAY, 0, -HOUR))
    announced = starts - notice
    recorded = announced + rng.choice((0, 0, MINUTE, 30 * DAY))
    announcement = {"starts_at": show(starts), "ends_at": show(ends), "announced_at": show(announced)}
    builder.record(recorded, type="MaintenanceAnnounced", **about, **announcement)
    if rng.random() < 0.4:
        cancelled = starts + rng.choice((-DAY, -1, 0, 1, HOUR, 30 * HOUR))
        builder.record(max(cancelled, recorded), type="MaintenanceCancelled", **about, at=show(cancelled))
        if rng.random() < 0.4:
            again = {**announcement, "ends_at": show(ends + HOUR)}
            builder.record(max(cancelled, recorded) + HOUR, type="MaintenanceAnnounced", **about, **again)


def add_correction(builder: HistoryBuilder) -> None:
    rng = builder.rng
    starts = builder.instant()
    ends = starts + rng.choice((0, 1, HOUR, 3 * HOUR, 24 * HOUR, 24 * HOUR + 1, 3 * DAY, 40 * DAY))
    at = ends + rng.choice((0, HOUR, HOUR, 5 * DAY, 60 * DAY))
    about = {"target": rng.choice(builder.targets), "starts_at": show(starts), "ends_at": show(ends)}
    state = rng.choice(("up", "up", "down", "down", "unmeasured"))
    why = {"reason": "seen by hand", "author": "staff-7", "at": show(at)}
    builder.record(
        at + rng.choice((0, 0, HOUR, 30 * DAY)), type="DowntimeCorrected", **about, state=state, **why
    )


def _invalid_event(builder: HistoryBuilder) -> None:
    rng, at = builder.rng, max(builder.instant(), builder.start)
    day = local_date(at).isoformat()
    started = next(event for _, event in builder.recorded if event["type"] in START_EVENTS)
    ids = {"account": started["account"], "subscription": started["subscription"]}
    before = (date.fromisoformat(started["starts_on"]) - timedelta(days=1)).isoformat()
    when = {"starts_at": show(at), "ends_at": show(at - 1)}
    invalid_events: list[dict[str, Any]] = [
        {
            "type": "SubscriptionChanged",
            "account": "A-1",
            "subscription": "S-9",
            "effective_on": day,
            "price": "1.00",
        },
        {"type": "SubscriptionChanged", **ids, "account": "A-7", "effective_on": day, "price": "1.00"},
        {"type": "SubscriptionChanged", **ids, "effective_on": day, "price": "-1.00"},
        {"type": "SubscriptionCancelled", "account": "A-1", "subscription": "S-9", "ends_on": day},
        {"type": "SubscriptionCancelled", **ids, "ends_on": before},
        {**started, "type": "SubscriptionStarted", "subscription": "S-8", "term": "quarter"}
        if at % 2
        else {**started},
        {**started, "subscription": "S-8", "price": "-0.01"},
        {
            "type": "MaintenanceAnnounced",
            "target": "T-1",
            "maintenance": "M-1",
            **when,
            "announced_at": show(at),
        },
        {
            "type": "DowntimeCorrected",
            "target": "T-1",
            **when,
            "state": "down",
            "reason": "turned around",
            "author": "staff-7",
            "at": show(at),
        },
        {"type": "CoffeeSpilled", "target": "T-1"},
    ]
    builder.record(at, **rng.choice(invalid_events))


def probe_history(seed: int) -> list[Line]:
    """Some days of slots, every location reporting each in order: ties, unknown, gaps, two checks."""
    rng = Random(seed)
    step = rng.choice((15, 30, 60)) * MINUTE
    locations = ["bern", "genf", "zug", "chur"][: rng.choice((1, 2, 2, 3, 4))]
    checks = [{"check": "icmp", "required": True}]
    if rng.random() < 0.5:
        checks.append({"check": "tcp:443", "required": rng.random() < 0.7})
    starts_on = date(2026, 11, rng.randrange(1, 20))
    start = day_start(starts_on)
    ends_on = (starts_on + timedelta(days=5)).isoformat()
    cancelled = {"type": "SubscriptionCancelled", "account": "A-1", "subscription": "S-1", "ends_on": ends_on}
    line = _lines_of([(start - DAY, _plain_subscription(starts_on)), (start - DAY, cancelled)])
    declared = {
        "target": "T-1",
        "name": "app",
        "interval_s": step // 1000,
        "checks": checks,
        "locations": locations,
        "confirm_down": rng.choice((1, 2, 2, 3)),
        "confirm_up": rng.choice((1, 2, 2, 3)),
        "at": show(start - DAY),
    }
    line += _lines_of([(start - DAY, {"type": "TargetDeclared", **declared})])
    slot, votes = start + rng.choice((-2, 0, 3)) * step, "up"
    while slot < start + 5 * DAY:
        kind = rng.random()
        if kind < 0.15:
            votes = rng.choice(("up", "down", "down", "mixed", "unknown"))
        elif kind < 0.22:
            slot += rng.choice((1, 1, 2, 3, 6 * HOUR // step, 6 * HOUR // step + 1, 9 * HOUR // step)) * step
        for check in checks:
            for location in locations:
                outcome = rng.choice(("up", "down", "unknown")) if votes == "mixed" else votes
                if rng.random() < 0.05:
                    outcome = rng.choice(("up", "down", "unknown"))
                about = {"target": "T-1", "check": check["check"], "location": location, "slot": show(slot)}
                is_monitor = seed % 2 and location == "genf"
                weak = [*WEAK_VOTES][slot // step // 7 % 2]
                error = weak if is_monitor and outcome == "unknown" else None
                result = {**about, "outcome": outcome, "rtt_us": None, "error": error}
                line += _lines_of([(slot + 2000, {"type": "ProbeResult", **result})])
        slot += step
    return line + _lines_of([(day_start(date(2027, 1, 1)), {"type": "ClockAdvanced"})])


def one_outage(
    starts_at: str,
    length_ms: int,
    *,
    starts_on: str,
    ends_on: str | None = None,
    price: str = "1200.00",
    term: str = "year",
    terms: dict[str, Any] | None = None,
    until: str | None = None,
) -> list[Line]:
    """One target, up since the subscription's start except for one outage, observed past `until`."""
    first, down_at = date.fromisoformat(starts_on), parse(starts_at)
    subscription = _plain_subscription(first, price, term)
    watched = parse(until) if until else day_start(next_month(month_first(local_date(down_at + length_ms))))
    events: list[tuple[int, dict[str, Any]]] = []
    if terms:
        about = {"version": "test", "effective_on": "2023-01-01", "major": False, "terms": terms}
        events.append((day_start(first), {"type": "TermsPublished", **about}))
    events.append((day_start(first), subscription))
    if ends_on:
        ids = {"account": "A-1", "subscription": "S-1", "ends_on": ends_on}
        events.append((day_start(first), {"type": "SubscriptionCancelled", **ids}))
    for at, state in ((day_start(first), "up"), (down_at, "down"), (down_at + length_ms, "up")):
        about = {"target": "T-1", "at": show(at), "state": state, "confirmed_at": show(at), "because": []}
        events.append((at, {"type": "TargetStateChanged", **about}))
    events.append((watched, {"type": "TargetObserved", "target": "T-1", "through": show(watched)}))
    events.append((watched + 6 * HOUR, {"type": "ClockAdvanced"}))
    return _lines_of(events)


def exact_promise(extra_ms: int) -> list[Line]:
    """November 2026 (30 days) with exactly 0.5 % down, 3 h 36 min, and `extra_ms` more."""
    length = 30 * DAY * 5 // 1000 + extra_ms
    return one_outage("2026-11-10T10:00:00.000Z", length, starts_on="2026-11-01")


def _plain_subscription(starts_on: date, price: str = "1200.00", term: str = "year") -> dict[str, Any]:
    return {
        "type": "SubscriptionStarted",
        "account": "A-1",
        "subscription": "S-1",
        "deployment": "cloud",
        "targets": ["T-1"],
        "price": price,
        "currency": "CHF",
        "term": term,
        "starts_on": starts_on.isoformat(),
        "language": "fr",
    }


def _lines_of(events: list[tuple[int, dict[str, Any]]]) -> list[Line]:
    return [{"recorded_at": show(at), "event": event} for at, event in events]
