"""The corrections of an import wait until their batch is complete, and then change the timelines together.

So a month is restated once, and no credit rests on half an import, whatever else happens meanwhile. Batches
that are under way at the same time wait for each other. Those of an interrupted import wait for five minutes.
"""

from __future__ import annotations

from msgspec import Struct

from shared.events import DowntimeCorrected, ImportBatch
from shared.time import MINUTE

SILENCE_MS = 4 * MINUTE
CATCH_UP_MS = MINUTE
"""The silence may have been the SLA service's own. After a restart it has to record what has waited."""


class HeldCorrections(Struct):
    """Corrections that the journal has recorded, and that are in no timeline yet."""

    corrections: dict[int, DowntimeCorrected] = {}
    """By the offset of their entry."""
    sizes: dict[str, int] = {}
    """By the id of each batch."""
    due: int = 0
    """When the journal needs a `ClockAdvanced` (ms)."""
    is_overdue: bool = False

    def add(self, offset: int, event: DowntimeCorrected, now: int) -> None:
        """Holds a correction that was recorded at `now` (ms)."""
        self.corrections[offset] = event
        if event.batch is not None:
            self.sizes[event.batch.id] = event.batch.size
            self.due, self.is_overdue = now + SILENCE_MS, False

    def has_target(self, target: str) -> bool:
        """Whether a correction of `target` is held. Later ones must not overtake it."""
        return any(each.target == target for each in self.corrections.values())

    def is_complete(self) -> bool:
        """Whether every batch has all its corrections."""
        return len(self.corrections) >= sum(self.sizes.values()) and not self.count_missing()

    def count_missing(self) -> dict[ImportBatch, int]:
        """How many corrections each incomplete batch lacks. One that was published twice counts once."""
        arrived: dict[ImportBatch, set[object]] = {}
        for each in self.corrections.values():
            if each.batch is not None:
                stated = each.target, each.starts_at, each.ends_at, each.state
                arrived.setdefault(each.batch, set()).add(stated)
        return {batch: batch.size - len(own) for batch, own in arrived.items() if len(own) < batch.size}

    def advance_clock(self, now: int) -> bool:
        """Notes that the clock has reached `now` (ms). Returns whether the wait is over."""
        if now >= self.due and not self.is_overdue:
            self.due, self.is_overdue = now + CATCH_UP_MS, True
        return now >= self.due
