"""Random histories in which subscriptions share their servers, and differ in little else."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from decimal import Decimal
from random import Random

from garant import events
from garant.events import Event
from garant.terms import Exact, Tier, Tiers
from garant.time import DAY, HOUR, MINUTE, Instant
from shared import calendar
from tests.services.sla.kit.story import (
    announced,
    cancelled,
    changed,
    corrected,
    instant,
    maintenance_cancelled,
    published,
    started,
    state,
    terms_with,
)

TARGETS = ("app", "db", "web")
START, END = instant("2026-10-20 00:00"), instant("2027-02-03 00:00")
SUBSCRIPTIONS = 8
_DEPENDENCIES = (("app",), ("app",), ("app",), ("app", "db"), ("app", "db"), ("web",), ("db", "web"), ())
_TIERS = Tiers((Tier(Decimal("99.9"), Decimal(10)), Tier(Decimal(98), Decimal(50))))


def crowded_history(seed: int) -> Iterator[tuple[int, Event]]:
    """Yields events with when they are recorded: outages of any length, and early and late reports."""
    random = Random(seed)
    now = int(START)
    if random.random() < 0.8:
        yield now, _terms(random, now, "2026-01-01")
    for target in TARGETS:
        yield now, state(now, "up", target)
    for number in range(SUBSCRIPTIONS):
        starts_on = random.choice(("2026-09-03", "2026-10-20", "2026-10-25", "2026-11-01", "2026-11-15"))
        price = random.choice(("0.00", "1200.00", "1201.00", "99999.00"))
        yield now, started(f"S-{number}", "A-1", random.choice(_DEPENDENCIES), price, "year", starts_on)
    restless, lateness = random.choice((0.02, 0.1, 0.3)), random.choice(((0,), (0, 0, 0, 0, 1, 7, -1, -30)))
    recovers: dict[str, int] = {}
    while now < END:
        now += random.choice((1, 1, 3, 6, 12)) * HOUR + (5 * DAY if random.random() < 0.01 else 0)
        for target in [target for target, at in recovers.items() if at <= now]:
            yield now, state(recovers.pop(target), random.choice(("up", "up", "up", "unmeasured")), target)
        for group in random.choice(([TARGETS],) * 8 + ([TARGETS[:2]], [TARGETS[1:], TARGETS[:2]], [])):
            yield now, events.TargetsObserved(group, Instant(now - random.choice(lateness) * HOUR))
        if random.random() < 0.1:
            target = random.choice(TARGETS)
            yield now, state(now, "down", target)
            recovers[target] = now + random.choice((50, 50, 60, 61, 300, 1440, 1441, 3000, 9000)) * MINUTE
        if random.random() < restless:
            yield now, _disturbance(random, now)
    yield END + 60 * DAY, events.ClockAdvanced()


def _terms(random: Random, now: int, effective_on: str) -> Event:
    terms = terms_with(
        excluded=random.random() < 0.6,
        notice_hours=random.choice((0, 0, 12)),
        uptime_credit=random.choice((None, Exact(), _TIERS)),
        outage_credit=random.choice((None, Exact())),
        longer_than_hours=random.choice((0, 1, 24, 24, 48)),
        close_after_hours=random.choice((0, 6, 6, 30, 200)),
        bridge_hours=random.choice((0, 6, 48)),
    )
    return published(terms, f"v{now}", effective_on)


def _disturbance(random: Random, now: int) -> Event:
    target, subscription = random.choice(TARGETS), f"S-{random.randrange(SUBSCRIPTIONS)}"
    at = now + random.choice((-900, -100, -30, -2, -1, 0, 0, 0, 1, 24)) * HOUR
    day = calendar.local_date(now, "Europe/Zurich") + timedelta(days=random.choice((-40, -2, 0, 1, 1, 3)))
    length, maintenance = random.choice((0, 1, 5, 30)) * HOUR, f"M-{random.randrange(3)}"
    match random.randrange(13):
        case 0 | 1:
            return corrected(at - length, at, random.choice(("up", "down", "unmeasured")), now, target)
        case 2 | 3:
            return announced(at, at + length, now, maintenance, target)
        case 4:
            return maintenance_cancelled(at, maintenance, target)
        case 5:
            return changed(day.isoformat(), subscription, targets=random.choice(_DEPENDENCIES))
        case 6:
            return changed(day.isoformat(), subscription, price=random.choice(("0.00", "2400.00")))
        case 7:
            return cancelled(random.choice((None, day.isoformat())), subscription)
        case 8:
            return _terms(random, now, day.isoformat())
        case _:
            return state(at, random.choice(("up", "up", "down", "unmeasured")), target)
