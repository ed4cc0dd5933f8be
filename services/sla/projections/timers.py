"""Everything that will happen by time alone, the earliest first.

Of what is due at the same instant, accounts come first in order, then subscriptions; within a subscription
months and credits, then first responses by ticket, then the quota, then resolutions by ticket.
"""

from __future__ import annotations

import heapq
from typing import NamedTuple

UPTIME, DEADLINE, QUOTA, RESOLUTION = 0, 1, 2, 3
"""The kinds of timers."""


class Timer(NamedTuple):
    """What is due at an instant (ms); `ticket` is set for a deadline."""

    at: int
    account: str
    subscription: str
    kind: int
    ticket: str = ""

    @property
    def name(self) -> str:
        """The ticket or subscription that has the timer: one of each kind at most."""
        return self.ticket or self.subscription


class Timers:
    """The timers of one journal partition."""

    def __init__(self) -> None:
        # A replaced or cancelled timer stays in the heap and is skipped: `_current` says which ones count.
        self._heap: list[Timer] = []
        self._current: tuple[dict[str, int], ...] = ({}, {}, {}, {})

    def set(self, timer: Timer) -> None:
        """Sets `timer`, in place of an earlier one of the same kind and name."""
        self._current[timer.kind][timer.name] = timer.at
        heapq.heappush(self._heap, timer)

    def cancel(self, kind: int, name: str) -> None:
        """Cancels the timer of the subscription or ticket `name`, if it has one."""
        self._current[kind].pop(name, None)

    def due_at(self, kind: int, name: str) -> int | None:
        """When the timer of the subscription or ticket `name` is due (ms)."""
        return self._current[kind].get(name)

    def any_due(self, now: int) -> bool:
        """Whether a timer may be due by `now` (ms): it may also be one that was replaced or cancelled."""
        return bool(self._heap) and self._heap[0].at <= now

    @property
    def first(self) -> Timer | None:
        """The timer that is due first."""
        heap, current = self._heap, self._current
        while heap:
            timer = heap[0]
            if current[timer.kind].get(timer.ticket or timer.subscription) == timer.at:
                return timer
            heapq.heappop(heap)
        return None

    def pop(self) -> Timer:
        """Removes and returns the timer that is due first."""
        timer = heapq.heappop(self._heap)
        del self._current[timer.kind][timer.name]
        return timer
