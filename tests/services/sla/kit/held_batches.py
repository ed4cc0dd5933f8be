"""Batches of imported corrections and counts, which the projection holds until they are whole."""

from __future__ import annotations

from garant import events
from garant.events import SubscriptionStarted
from garant.events.codec import encode_state
from garant.time import DAY, HOUR, MINUTE
from services.sla.runtime.sla_snapshots import Snapshot, decode_snapshot
from tests.services.sla.kit.other_terms import promise, run_november, tiers, uptime
from tests.services.sla.kit.random_histories import decoded_event
from tests.services.sla.kit.story import Story, corrected, in_batch, lasting, started

NOW = "2026-12-10 09:00"
UP_A, UP_B = (corrected("2026-11-01 00:00", "2026-12-01 00:00", "up", target=name) for name in "ab")
DOWN_A = corrected("2026-11-10 00:00", "2026-11-10 20:00", "down", target="a")
DOWN_B = corrected("2026-11-10 15:00", "2026-11-11 11:00", "down", target="b")


def customer(now=NOW):
    story = Story().at(now)
    story.record(started(targets=("a", "b")))
    return story


def restarted(story):
    again = Story(decode_snapshot(encode_state(Snapshot(story.projection.history))).history)
    again.entries, again.now = story.entries, story.now
    again.emitted, again.emitted_bytes = story.emitted, story.emitted_bytes
    return again


def wait(story):
    """Lets time pass as the SLA service does, until nothing is held."""
    emitted = []
    while story.projection.history.held:
        emitted += story.pass_time(story.projection.next_due)
    return emitted


def random_import(rng, lines, name):
    """Corrections of the history's targets in any order, which are recorded within three minutes."""
    events = [decoded_event(data) for _, data in lines]
    targets = sorted({name for one in events if isinstance(one, SubscriptionStarted) for name in one.targets})
    first, now = lines[0][0], rng.choice(lines)[0] - MINUTE
    corrections = []
    for _ in range(rng.randint(1, 12)):
        start = rng.randint(first - 10 * DAY, now)
        end = min(start + rng.choice((MINUTE, 5 * HOUR, 20 * HOUR, 40 * DAY)), now)
        state = "up" if end - start > DAY else rng.choice(("down", "down", "up"))
        corrections.append(corrected(start, end, state, now, rng.choice(targets or ["app"])))
    published = in_batch(*dict.fromkeys(corrections), name=name)[: rng.choice((None, None, -1))]
    published += rng.sample(published, rng.randint(0, min(len(published), 1)))
    return [(now + rng.randrange(3 * MINUTE), one) for one in published]


def counted(at, minutes, total, failed, target="app"):
    return events.RequestsCounted(target, *lasting(at, minutes * MINUTE), total, failed)


FIRST, SECOND, THIRD = COUNTS = [
    counted(f"2026-11-{day} 00:00", 600, 10, 5, target) for day, target in ((10, "a"), (11, "b"), (12, "a"))
]
"""Each is five hours of downtime."""


def closed_november():
    terms = promise(uptime(measure="requests", credit=tiers(("99.9", "10"), ("99", "25"))))
    return run_november(terms, targets=("a", "b"))
