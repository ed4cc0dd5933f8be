"""Holds back corrections and request counts until their batch is complete, so that they apply together.

A month is then revised only once, and no credit is computed from half an import. If several batches are
arriving at the same time, all are held until the last is complete. If an import is interrupted, its events
are applied after five minutes without a further event.
"""

from __future__ import annotations

from msgspec import Struct

from garant.events import DowntimeCorrected, ImportBatch, RequestsCounted
from garant.time import MINUTE

SILENCE_MS = 4 * MINUTE
CATCH_UP_MS = MINUTE
"""An extra wait (ms) before an incomplete batch is applied. The extra wait begins once no event of the batch
has arrived for `SILENCE_MS`.

The reason is that the SLA service itself may have been down. After a restart, the service needs time to
record the events that are waiting in Kafka.
"""

HeldEvent = DowntimeCorrected | RequestsCounted


class HeldCorrections(Struct, dict=True):
    """Corrections and request counts that the journal has recorded, but that are not applied yet."""

    corrections: dict[int, HeldEvent] = {}
    """The held events, by the offset of their journal entry."""
    sizes: dict[str, int] = {}
    """The number of events that each batch has when it is complete, by batch id."""
    due: int = 0
    """When the wait for the missing events of a batch times out (ms). The journal needs a `ClockAdvanced`
    entry at that time, or the projection would not notice the timeout."""
    is_overdue: bool = False

    def __post_init__(self) -> None:
        """Builds lookup indexes, so that a new event need not be compared with every held event.

        The indexes are not saved in snapshots.
        """
        self._targets: set[tuple[type, str]] = set()
        self._arrived: dict[ImportBatch, set[object]] = {}
        for event in self.corrections.values():
            self._index(event)

    def _index(self, event: HeldEvent) -> None:
        self._targets.add((type(event), event.target))
        if event.batch is not None:
            stated: object = event
            if isinstance(event, DowntimeCorrected):
                stated = event.target, event.starts_at, event.ends_at, event.state
            self._arrived.setdefault(event.batch, set()).add(stated)

    def add(self, offset: int, event: HeldEvent, now: int) -> None:
        """Holds back a correction or a request count that was recorded at `now` (ms).

        A correction that belongs to a batch restarts the timeout for incomplete batches. A request count
        restarts the timeout only if the count belongs to the oldest incomplete batch. Without this
        restriction, a job that publishes a new batch of counts every minute would restart the timeout for
        ever, and one interrupted batch would block all held events.
        """
        if event.batch is not None:
            self.sizes[event.batch.id] = event.batch.size
            oldest = next(iter(self.count_missing()), event.batch)
            if isinstance(event, DowntimeCorrected) or event.batch == oldest:
                self.due, self.is_overdue = now + SILENCE_MS, False
        self.corrections[offset] = event
        self._index(event)

    def has_target(self, target: str) -> bool:
        """Whether a correction or a request count for `target` is held.

        If so, a later correction for the target must be held too, so that the events apply in order.
        """
        return (DowntimeCorrected, target) in self._targets or self.has_counts(target)

    def has_counts(self, target: str) -> bool:
        """Whether a request count for `target` is held.

        If so, a later count for the target must be held too, because it may replace the held count.
        """
        return (RequestsCounted, target) in self._targets

    def is_complete(self) -> bool:
        return not self.count_missing()

    def count_missing(self) -> dict[ImportBatch, int]:
        """Returns how many events each incomplete batch still lacks, the oldest batch first.

        An event that was published twice is counted once.
        """
        return {batch: batch.size - len(own) for batch, own in self._arrived.items() if len(own) < batch.size}

    def advance_clock(self, now: int) -> bool:
        """Returns whether the wait for incomplete batches has timed out at `now` (ms), so that the held
        events must be applied.

        The wait gets one extension: the first call at or after `due` moves `due` to `now + CATCH_UP_MS`.
        """
        if now >= self.due and not self.is_overdue:
            self.due, self.is_overdue = now + CATCH_UP_MS, True
        return now >= self.due
