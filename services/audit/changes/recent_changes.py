"""Follows the new records on the topics, and remembers where each partition last changed.

A cursor holds the next offset of each partition. So it means the same to every instance, also after a
restart, and the service keeps nothing about its clients.
"""

import asyncio
from contextlib import suppress

import msgspec

from garant.client.status.events import Changes
from garant.errors import Unavailable
from shared import topics
from shared.clock import Clock
from shared.kafka.topic_follower import Records, TopicFollower
from shared.settings import KafkaSettings

SUBJECTS = {
    topics.TICKET_EVENTS: "tickets",
    topics.DEADLINES: "tickets",
    topics.SUBSCRIPTION_EVENTS: "subscriptions",
    topics.QUOTA: "quota",
    topics.MONTHS: "months",
    topics.CREDITS: "credits",
    topics.PROBE_TARGETS: "targets",
    topics.UPTIME_CHANGES: "targets",
    topics.TERMS_EVENTS: "terms",
}
"""For each topic, the subject that its events change. Pages follow subjects to know when to reload."""
_UNIMPORTANT = ("TargetObserved", "TargetsObserved")
"""Events that say only that nothing has changed."""
_WAIT_S = 1.0
"""How long a request waits for a change. It is short, because both sides finish a request before stopping."""


class _Event(msgspec.Struct):
    type: str = ""


class RecentChanges:
    """Keeps the offset of each partition's last event that changed something."""

    def __init__(self, kafka: KafkaSettings, clock: Clock) -> None:
        self._follower = TopicFollower(kafka, "garant-status-changes", list(SUBJECTS), clock, from_end=True)
        self._positions: dict[str, int] = {}
        self._last: dict[str, int] = {}
        self._news = asyncio.Event()

    async def follow(self) -> None:
        """Reads the topics until it is cancelled. Raises TopicReplaced, and must then be run again."""
        self._positions, self._last = {}, {}
        try:
            await self._follower.run(self._positions, self._note, self._begin, retry_s=2, check_every_s=10)
        finally:
            self._follower.forget()

    async def wait(self, cursor: str) -> Changes:
        """The changes after `cursor`, waiting briefly for one. Raises Unavailable while no records arrive."""
        if not self._find(cursor):
            with suppress(TimeoutError):
                await asyncio.wait_for(self._news.wait(), _WAIT_S)
        if self._follower.problem or not self._follower.caught_up:
            raise Unavailable(self._follower.problem or "The status service is starting or stopping.")
        offsets = (str(offset) for _, offset in sorted(self._positions.items()))
        return Changes(subjects=self._find(cursor), cursor=".".join(offsets))

    def _find(self, cursor: str) -> list[str]:
        known: dict[str, int] = {}
        with suppress(ValueError):
            known = dict(zip(sorted(self._positions), map(int, cursor.split(".")), strict=True))
        changed = {name.partition("/")[0] for name, last in self._last.items() if last >= known.get(name, 0)}
        return sorted({subject for topic, subject in SUBJECTS.items() if topic.name in changed})

    def _begin(self) -> None:
        """Counts the last record before our start as a change: a client may have missed it meanwhile."""
        for partition, position in self._positions.items():
            self._last.setdefault(partition, position - 1)

    def _note(self, records: Records) -> None:
        for topic, record in records:
            with suppress(msgspec.DecodeError, UnicodeDecodeError):
                if msgspec.json.decode(record.value or b"", type=_Event).type not in _UNIMPORTANT:
                    self._last[f"{topic.name}/{record.partition}"] = record.offset
                    self._news.set()  # wakes the requests that wait now
                    self._news.clear()
