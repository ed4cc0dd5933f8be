"""Decides when checks start. A start time ("slot") is a multiple of the check's interval, in ms since the
epoch, so all locations have the same slots.

Time comes from the monotonic clock, adjusted to the wall clock: at once if that is ahead, and slowly if it
was set back. So slots never repeat or go back, unless the wall clock is set back by over `MAX_SETBACK_MS`.
"""

from __future__ import annotations

import heapq
import time
from collections.abc import Callable
from typing import NamedTuple

MAX_SETBACK_MS = 600_000
"""If the wall clock is set back by more than this, slots go back with it. The reason is that the SLA service
ignores slots that are more than this far ahead of the Kafka broker's clock."""
_TOLERANCE_MS = 5.0
_SLOW_PACE = 0.9
"""The speed of `SlotClock` while it is ahead of the wall clock: slots continue, but a tenth slower."""


class SlotClock:
    """The clock that chooses slots, in ms since the epoch. `wall` and `monotonic` return seconds."""

    def __init__(
        self, wall: Callable[[], float] = time.time, monotonic: Callable[[], float] = time.monotonic
    ) -> None:
        self._wall = wall
        self._monotonic = monotonic
        self._anchor = monotonic()
        self._anchor_ms = wall() * 1_000
        self._pace = 1.0

    def now_ms(self) -> float:
        return self._anchor_ms + (self._monotonic() - self._anchor) * 1_000 * self._pace

    def until(self, slot_ms: float) -> float:
        """Seconds of the monotonic clock from now until `slot_ms`; negative if it has passed."""
        return (slot_ms - self.now_ms()) / 1_000 / self._pace

    def reanchor(self) -> float:
        """Adjusts this clock to the wall clock, and returns the wall clock's lead in ms (negative: behind).

        If the wall clock is ahead, the slots in between are skipped. If it is behind, this clock slows down
        until the two agree. If it is behind by more than `MAX_SETBACK_MS`, this clock jumps back, and the
        caller needs a new `Schedule`.
        """
        mono, wall_ms, now_ms = self._monotonic(), self._wall() * 1_000, self.now_ms()
        drift = wall_ms - now_ms
        self._anchor, self._anchor_ms = mono, now_ms if -MAX_SETBACK_MS <= drift < 0 else wall_ms
        self._pace = _SLOW_PACE if -MAX_SETBACK_MS <= drift < -_TOLERANCE_MS else 1.0
        return drift


class Due(NamedTuple):
    """A slot that is due for all checks with the interval `interval_ms`. `missed` counts the slots that were
    skipped before it. `in_time` is False if this slot itself is too late to start."""

    slot_ms: int
    interval_ms: int
    missed: int
    in_time: bool


class Schedule:
    """The next slot of each interval. A slot is skipped if its checks would begin too late."""

    def __init__(self, intervals_ms: set[int], now_ms: float) -> None:
        self._next = [(_after(now_ms, interval), interval) for interval in intervals_ms]
        heapq.heapify(self._next)

    @property
    def next_slot_ms(self) -> int | None:
        """The earliest slot to come (ms); None if there are no intervals."""
        return self._next[0][0] if self._next else None

    def upcoming(self) -> list[int]:
        """The intervals (ms) that have a slot at `next_slot_ms`."""
        return [interval for slot, interval in self._next if slot == self.next_slot_ms]

    def due(self, now_ms: float) -> list[Due]:
        """Returns the latest slot of each interval that is due by `now_ms`, and advances the schedule."""
        slots = []
        while self._next and self._next[0][0] <= now_ms:
            slot, interval = self._next[0]
            latest = int(now_ms) // interval * interval
            heapq.heapreplace(self._next, (latest + interval, interval))
            in_time = now_ms - latest <= max_delay_ms(interval)
            slots.append(Due(latest, interval, (latest - slot) // interval, in_time))
        return slots

    def restart(self, intervals_ms: set[int], now_ms: float) -> None:
        """Uses other check intervals from the next slots on. Checks that have started are not repeated."""
        known = {interval: slot for slot, interval in self._next}
        self._next = [(known.get(one, _after(now_ms, one)), one) for one in intervals_ms]
        heapq.heapify(self._next)


def max_delay_ms(interval_ms: int) -> int:
    """How late a slot may begin (ms): by a quarter of the interval, at most a second."""
    return min(1_000, interval_ms // 4)


def _after(now_ms: float, interval_ms: int) -> int:
    return (int(now_ms) // interval_ms + 1) * interval_ms
