"""Corrections and counts of requests wait until their batch is complete, and then take effect together.

So a month is restated once, and no credit rests on half an import, whatever else happens meanwhile. Batches
that are under way at the same time wait for each other. Those of an interrupted import wait for five minutes.
"""

from __future__ import annotations

from msgspec import Struct

from garant.events import DowntimeCorrected, ImportBatch, RequestsCounted
from garant.time import MINUTE

SILENCE_MS = 4 * MINUTE
CATCH_UP_MS = MINUTE
"""The silence may have been the SLA service's own. After a restart it has to record what has waited."""

HeldEvent = DowntimeCorrected | RequestsCounted


class HeldCorrections(Struct, dict=True):
    """Corrections and counts that the journal has recorded, and that are in no timeline yet."""

    corrections: dict[int, HeldEvent] = {}
    """By the offset of their entry."""
    sizes: dict[str, int] = {}
    """By the id of each batch."""
    due: int = 0
    """When the journal needs a `ClockAdvanced` (ms)."""
    is_overdue: bool = False

    def __post_init__(self) -> None:
        """Builds the indexes, without which each event would go through all that are held. No snapshot has
        them."""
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
        """Holds a correction or a count that was recorded at `now` (ms).

        Only the counts of the oldest incomplete batch prolong the wait. Otherwise a job that publishes a
        batch every minute would hold everything for ever, once one of its runs was interrupted.
        """
        if event.batch is not None:
            self.sizes[event.batch.id] = event.batch.size
            oldest = next(iter(self.count_missing()), event.batch)
            if isinstance(event, DowntimeCorrected) or event.batch == oldest:
                self.due, self.is_overdue = now + SILENCE_MS, False
        self.corrections[offset] = event
        self._index(event)

    def has_target(self, target: str) -> bool:
        """Whether a correction or a count of `target` is held. Later corrections must not overtake it."""
        return (DowntimeCorrected, target) in self._targets or self.has_counts(target)

    def has_counts(self, target: str) -> bool:
        """Whether a count of `target` is held. Later counts must not overtake it, because they replace it."""
        return (RequestsCounted, target) in self._targets

    def is_complete(self) -> bool:
        """Whether every batch has all its events."""
        return not self.count_missing()

    def count_missing(self) -> dict[ImportBatch, int]:
        """How many events each incomplete batch lacks, oldest first. One that was published twice counts
        once."""
        return {batch: batch.size - len(own) for batch, own in self._arrived.items() if len(own) < batch.size}

    def advance_clock(self, now: int) -> bool:
        """Notes that the clock has reached `now` (ms). Returns whether the wait is over."""
        if now >= self.due and not self.is_overdue:
            self.due, self.is_overdue = now + CATCH_UP_MS, True
        return now >= self.due
