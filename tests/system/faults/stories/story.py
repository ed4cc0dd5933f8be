"""Random stories with many credits, to be published while an installation is being broken.

    for event in make_story(17, "f3-17").declarations: ...   # for billing's HTTP API, in this order
    for topic, key, value in make_story(17, "f3-17").messages(): ...   # for Kafka, in this order

The same seed and prefix give the same bytes on every machine. Every instant lies before `now`, so that
nothing falls due by time alone while a story is being published.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import date, timedelta
from random import Random
from typing import NamedTuple

from tests.system.faults.stories import target_states, tickets
from tests.system.faults.stories.probed_targets import add_probed_target
from tests.system.faults.stories.story_builder import TERMS, Event, StoryBuilder
from tests.system.oracle.clock import later
from tests.system.oracle.model import emitted_events
from tests.system.oracle.terms import BUILT_IN_TERMS

NOW = date(2026, 11, 1)
FIRST = date(2024, 1, 1)
YEARLY = ("1200.00", "2500.00", "3650.00", "36600.00")
MONTHLY = ("290.00", "99.95")
PRICES = (*((price, "year") for price in YEARLY), *((price, "month") for price in MONTHLY))


class Message(NamedTuple):
    """A record to be published. `topic` is without GARANT_KAFKA_PREFIX."""

    topic: str
    key: str
    value: bytes


@dataclass(frozen=True)
class Story:
    """What happened to one or two accounts. All ids begin with `prefix`.

    `declarations` are SubscriptionStarted, SubscriptionChanged and SubscriptionCancelled, for billing's API
    in this order. `events` are (topic, key, event) for Kafka; the order within a key must be kept.
    """

    seed: int
    prefix: str
    accounts: tuple[str, ...]
    targets: tuple[str, ...]
    declarations: tuple[Event, ...]
    events: tuple[tuple[str, str, Event], ...]

    def messages(self) -> list[Message]:
        """`events` as they are published."""
        return [Message(topic, key, encode_event(event)) for topic, key, event in self.events]


def encode_event(event: Event) -> bytes:
    """An event as it is on the wire: compact JSON in UTF-8, fields in their order."""
    return json.dumps(event, ensure_ascii=False, separators=(",", ":")).encode()


def make_story(seed: int, prefix: str, now: date = NOW) -> Story:
    """The story of a seed; everything in it lies between 2024 and ten days before `now`."""
    rng = Random(f"story {seed}")
    is_probed = seed % 4 == 3
    months = 2 if is_probed else rng.choice((3, 3, 4, 5))
    last = now - timedelta(days=10)
    # Most begin late: every month from then to now is closed once, and judged again with every event.
    latest = later(last, -months)
    starts_on = latest - timedelta(days=int((latest - FIRST).days * rng.random() ** 3))
    builder = StoryBuilder(rng, prefix, starts_on, later(starts_on, months))
    targets = tuple(
        f"{prefix}-T{number + 1}" for number in range(1 if is_probed else rng.choice((1, 1, 2, 2, 3)))
    )
    accounts = tuple(f"{prefix}-A{number + 1}" for number in range(rng.choice((1, 1, 2))))
    starts = [
        _started(builder, account, f"{account}-S{number + 1}", targets)
        for account in accounts
        for number in range(1 if is_probed or len(accounts) > 1 else rng.choice((1, 2)))
    ]
    may_last = not is_probed and now - builder.ends_on < timedelta(days=150)
    declarations = starts + [
        event for start in starts for event in _changes(builder, start, targets, may_last)
    ]
    for target in targets:
        outages = (
            add_probed_target(builder, target)
            if is_probed
            else target_states.add_target(builder, target, max(4, rng.choice((9, 11)) // len(targets)))
        )
        target_states.add_corrections(builder, target, outages, rng.choice((3, 4)) if len(targets) < 3 else 2)
        for number in range(rng.choice((0, 1, 1))):
            target_states.add_maintenance(builder, target, f"{target}-M{number}")
        if rng.random() < 0.6:
            target_states.add_invalid_event(builder, target)
    for account in accounts:
        main, *others = [start for start in starts if start["account"] == account]
        ids = tickets.add_tickets(builder, main, rng.choice((3, 4)))
        same = [event for event in declarations if event["subscription"] == main["subscription"]]
        prices = [event["price"] for event in same if "price" in event]
        quota = tickets.quota_minutes(main, prices)
        tickets.add_work(builder, main, quota, ids, rng.choice((1, 2, 3)))
        for other in others:
            tickets.add_tickets(builder, other, 1)
        tickets.add_invalid_event(builder, account, ids[0])
    return Story(seed, prefix, accounts, targets, tuple(declarations), tuple(_interleaved(builder)))


def _started(builder: StoryBuilder, account: str, subscription: str, targets: tuple[str, ...]) -> Event:
    rng = builder.rng
    price, term = rng.choice(PRICES)
    starts_on = builder.starts_on - timedelta(days=rng.choice((0, 0, 1, 31)))
    return {
        "type": "SubscriptionStarted",
        "account": account,
        "subscription": subscription,
        "deployment": rng.choice(("cloud", "on-premises")),
        "targets": sorted(rng.sample(targets, rng.choice((len(targets), rng.randint(1, len(targets)))))),
        "price": price,
        "currency": "CHF",
        "term": term,
        "starts_on": max(starts_on, FIRST).isoformat(),
        "language": rng.choice(("fr", "de", "en")),
    }


def _changes(builder: StoryBuilder, start: Event, targets: tuple[str, ...], may_last: bool) -> list[Event]:
    """Changes of prices, deployments and targets, and in the end a cancellation. Where they `may_last`, half
    of the subscriptions are not cancelled; the others would have years of empty months."""
    rng, changes = builder.rng, []
    whose = {"account": start["account"], "subscription": start["subscription"]}
    for _ in range(rng.choice((0, 1, 1, 2))):
        effective_on = builder.starts_on + timedelta(
            days=rng.randrange((builder.ends_on - builder.starts_on).days - 10)
        )
        change: Event = {"type": "SubscriptionChanged", **whose, "effective_on": effective_on.isoformat()}
        kind = rng.random()
        if kind < 0.75:
            change["price"] = rng.choice(YEARLY if start["term"] == "year" else MONTHLY)
        if kind > 0.9:
            change["deployment"] = "on-premises"
        if kind > 0.7:
            change["targets"] = sorted(rng.sample(targets, rng.randint(1, len(targets))))
        if change not in changes:  # billing would take it for a repeated request
            changes.append(change)
    if not may_last or rng.random() < 0.5:
        ends_on = builder.ends_on + timedelta(days=rng.choice((-20, -1, 0, 1, 5)))
        changes.append({"type": "SubscriptionCancelled", **whose, "ends_on": ends_on.isoformat()})
    return changes


def _interleaved(builder: StoryBuilder) -> list[tuple[str, str, Event]]:
    """The events of each key in their order, the keys in any order."""
    waiting = {key: list(reversed(events)) for key, events in builder.events.items()}
    events = []
    while waiting:
        keys = list(waiting)
        key = builder.rng.choices(keys, [len(waiting[key]) for key in keys])[0]
        for _ in range(builder.rng.choice((1, 1, 2, 5))):
            if key in waiting:
                events.append((*key, waiting[key].pop()))
                if not waiting[key]:
                    del waiting[key]
    return events


def new_terms(now: date = NOW) -> Message:
    """A major version of the terms, in force from July of the year before `now`. To be published once at
    most: only the first terms may begin in the past, and everything is judged again by them."""
    body = json.loads(json.dumps(BUILT_IN_TERMS))
    body["uptime"]["maintenance"] = {"excluded": True, "notice_hours": 48}
    body["uptime"]["target_percent"] = "99.8"
    body["support"]["holidays"] = [f"{now.year - 1}-01-02"]
    effective_on = date(now.year - 1, 7, 1).isoformat()
    event = {"type": "TermsPublished", "version": "faults-1", "effective_on": effective_on, "major": True}
    return Message(TERMS, "faults-1", encode_event({**event, "terms": body}))


def expected_counts(story: Story, now: str = "2026-11-20T12:00:00.000Z") -> tuple[int, int]:
    """How many credits and quota warnings follow from a story by the model of tests/system/oracle."""
    events = [*story.declarations, *(event for _, _, event in story.events)]
    emitted = [
        one["type"] for one in emitted_events([{"recorded_at": now, "event": event} for event in events])
    ]
    credits = emitted.count("CreditGranted") + emitted.count("CreditAdjusted")
    return credits, emitted.count("QuotaWarned")
