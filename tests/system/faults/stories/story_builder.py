"""What the parts of a story have in common while it is being made up."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import date
from random import Random
from typing import Any

from tests.system.oracle.clock import HOUR, day_start

Event = dict[str, Any]

MINUTE = 60_000
PROBE, UPTIME, TICKETS = "probe.results", "uptime.changes", "ticket.events"
SUBSCRIPTIONS, TERMS = "subscription.events", "terms.events"


@dataclass
class StoryBuilder:
    """The events of one story. All ids begin with `prefix`."""

    rng: Random
    prefix: str
    starts_on: date
    ends_on: date
    """The date after the last one."""
    events: dict[tuple[str, str], list[Event]] = field(default_factory=dict)
    """For each topic and key, in the order in which they must be published."""

    @property
    def start(self) -> int:
        """The first instant, in ms."""
        return day_start(self.starts_on)

    @property
    def end(self) -> int:
        """The instant after the last, in ms."""
        return day_start(self.ends_on)

    def add(self, topic: str, key: str, kind: str, /, **fields: Any) -> None:
        """Add an event after the others of its key."""
        self.events.setdefault((topic, key), []).append({"type": kind, **fields})

    def insert(self, topic: str, key: str, kind: str, /, **fields: Any) -> None:
        """Add an event anywhere among the others of its key."""
        events = self.events.setdefault((topic, key), [])
        events.insert(self.rng.randint(0, len(events)), {"type": kind, **fields})

    def instant(self, since: int | None = None, until: int | None = None) -> int:
        """An instant of the story, or between the two given. Most are a whole hour or right beside one."""
        first, last = since or self.start, until or self.end
        at = self.rng.randrange(first, max(last, first + 1))
        if self.rng.random() < 0.7:
            at = at // HOUR * HOUR + self.rng.choice((0, 0, 0, 1, -1, 30 * MINUTE))
        return min(max(at, first), last)
