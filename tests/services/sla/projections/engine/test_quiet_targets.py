"""Further observation of quiet targets is not computed, and makes no difference to months and credits."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from random import Random

import pytest

from garant import events
from garant.events import Event
from garant.terms import Exact
from garant.time import DAY, HOUR, Instant
from services.sla.projections.engine import sla_projection
from services.sla.projections.engine.quiet_targets import QuietTargets
from services.sla.projections.engine.timeline_store import TimelineStore
from services.sla.projections.measures.timeline import NEVER, Timeline
from shared import calendar
from tests.kit.effort import tries
from tests.services.sla.kit.story import (
    Story,
    announced,
    cancelled,
    changed,
    close_month,
    corrected,
    instant,
    maintenance_cancelled,
    months,
    observed,
    published,
    started,
    state,
    terms_with,
)

TARGETS = ("app", "db", "web", "mail")
START, END = instant("2026-10-20 00:00"), instant("2027-01-03 00:00")


def busy_history(seed: int) -> Iterator[tuple[int, Event]]:
    """Some months in which four targets are observed nearly all the time, by two instances of the service.

    Each minute of an outage earns a credit, and maintenance is excluded: much depends on what is known.
    """
    random = Random(seed)
    terms = terms_with(
        excluded=True,
        notice_hours=0,
        outage_credit=Exact(),
        longer_than_hours=random.choice((0, 1, 24)),
        close_after_hours=random.choice((0, 6, 30)),
    )
    yield START, published(terms)
    for number in range(4):
        targets = random.sample(TARGETS, random.choice((1, 1, 2, 3)))
        starts_on = random.choice(("2026-10-20", "2026-10-20", "2026-11-15"))
        yield START, started(f"S-{number}", targets=targets, starts_on=starts_on)
    quiet_days = random.choice((1, 4, 15))
    now = int(START)
    while now < END:
        now += random.choice((1, 1, 6, 12)) * HOUR
        if random.random() < 0.02:
            now += random.choice((1, 5, 20)) * DAY
        for group in (TARGETS[:2], TARGETS[2:]):
            if random.random() < 0.95:
                through = now - random.choice((0, 0, 0, 0, 0, 1, 7, -1)) * HOUR
                yield now, events.TargetsObserved(group, Instant(through))
        if random.random() < 0.25 / quiet_days:
            yield now, _event(random, now)
    yield END + 2 * DAY, events.ClockAdvanced()


def _event(random: Random, now: int) -> Event:
    target, subscription = random.choice(TARGETS), f"S-{random.randrange(4)}"
    at = now + random.choice((-30, -2, -1, 0, 0, 0, 1, 24)) * HOUR
    day = calendar.local_date(at, "Europe/Zurich") + timedelta(days=random.choice((-20, 0, 1, 3)))
    day = max(day, calendar.local_date(START, "Europe/Zurich"))
    length, maintenance = random.choice((0, 1, 5, 30)) * HOUR, f"M-{random.randrange(3)}"
    match random.randrange(12):
        case 0:
            return corrected(at - length, at, random.choice(("up", "down", "unmeasured")), now, target)
        case 1 | 2:
            return announced(at, at + length, now, maintenance, target)
        case 3:
            return maintenance_cancelled(at, maintenance, target)
        case 4:
            targets = random.sample(TARGETS, random.randrange(4))
            return changed(day.isoformat(), subscription, targets=tuple(targets))
        case 5:
            return cancelled(random.choice((None, day.isoformat())), subscription)
        case _:
            return state(at, random.choice(("up", "up", "down", "down", "unmeasured")), target)


def record(seed: int) -> Story:
    story = Story()
    for at, event in busy_history(seed):
        story.at(at).record(event)
    return story


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(12)))
def test_the_same_events_follow_as_if_everything_was_computed_again(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    story = record(seed)
    monkeypatch.setattr(sla_projection, "unaffected_until", lambda *arguments: arguments[-1])
    assert story.emitted_bytes == record(seed).emitted_bytes


def test_a_target_that_was_unmeasured_when_its_subscription_ended_becomes_quiet() -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(started(), cancelled("2026-11-20"), state("2026-11-01 00:00", "up"))
    story.at("2026-11-19 00:00").record(state("2026-11-19 00:00", "unmeasured"))
    for day in ("2026-11-21 00:00", "2026-11-22 00:00"):
        assert story.at(day).record(observed(day)) == []
    assert story.projection._quiet.observe(("app",), story.now, story.now) == ()
    (month,) = months(close_month(story))
    assert (month.window_ms, month.unmeasured_ms, month.down_ms) == (19 * DAY, DAY, 0)


def test_a_store_never_takes_an_observation_back() -> None:
    store = TimelineStore()
    store["app"], store["db"] = Timeline(through=5), Timeline(through=9)
    assert not store.extend_observation(("app", "db"), 7)
    assert store.extend_observation(("app",), 7)
    assert [store[name].through for name in ("app", "db")] == [7, 9]


def test_lists_of_targets_that_vary_are_not_all_remembered() -> None:
    store, names = TimelineStore(), [f"t-{number}" for number in range(300)]
    quiet = QuietTargets(store)
    for name in names:
        store[name] = Timeline()
        quiet.add(name, NEVER)
    for number in range(len(names)):
        assert quiet.observe(tuple(names[number : number + 2]), number, 1_000) == ()
    assert [store[name].through for name in names] == list(range(300))
    assert len(quiet._groups) < 300
