"""Drops the events that a consumer has seen before, with any Kafka client."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from garant.errors import OperatorError
from garant.events.origin import ORIGIN, parse_origin, remember_origin

Headers = Mapping[str, bytes | str | None] | Iterable[tuple[str, bytes | str | None]] | None
"""A record's headers, as confluent-kafka, aiokafka or kafka-python give them."""


class HistoryRewound(OperatorError):
    """A new event has the origin of an earlier one, because Garant has lost part of its history."""


class RepeatFilter:
    """Tells new events from repeats, which follow a crash of Garant or of the consumer.

    Store the result of `save()` in the same transaction as the event's effect, and pass that text as `saved`
    to continue. The text grows with the number of partitions, not with the number of events.
    """

    def __init__(self, saved: str | None = None) -> None:
        highest, self._newest = json.loads(saved) if saved else ({}, {})
        self._highest = {name: (offset, step) for name, (offset, step) in highest.items()}

    def is_new(self, topic: str, partition: int, headers: Headers) -> bool:
        """Whether this is the first record with its event; if so, the filter remembers it. Raises ValueError
        for a record without an origin, and HistoryRewound."""
        text = {
            name: one.decode() if isinstance(one, bytes) else one
            for name, one in dict(headers or ()).items()
            if name in (ORIGIN, "ce_time")
        }
        if not (written := text.get(ORIGIN)):
            raise ValueError(
                f"A record of {topic} has no header `origin`, so it cannot be told from a repeat."
            )
        scope, time = f"{topic}@{partition}", text.get("ce_time") or ""
        newest = self._newest.get(scope, "")
        if remember_origin(self._highest, scope, parse_origin(written)):
            self._newest[scope] = max(newest, time)
            return True
        if time > newest:  # a repeat has the time of its original
            raise HistoryRewound(
                f"The event {written} of {time} is new, but its origin was used before: Garant was restored "
                "from a backup. Follow 'After Garant is restored' in its docs/how-to/python-api.md."
            )
        return False

    def save(self) -> str:
        """Everything that the filter remembers, as JSON."""
        return json.dumps([self._highest, self._newest])
