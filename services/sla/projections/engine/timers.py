"""The projection's timers, in a queue that returns the earliest first.

Timers that are due at the same instant are ordered by account, then by subscription. Within a subscription
the order is: months and credits, first responses (by ticket), the quota, resolutions (by ticket).
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator
from typing import NamedTuple

from services.sla.projections.measures.timeline import NEVER

UPTIME, DEADLINE, QUOTA, RESOLUTION = 0, 1, 2, 3
"""The kinds of timers: for months and credits, a first response, the support quota, and a resolution."""


class Timer(NamedTuple):
    """A timer that is due `at` an instant (ms). `ticket` is empty unless it is for a ticket's deadline."""

    at: int
    account: str
    subscription: str
    kind: int
    ticket: str = ""

    @property
    def name(self) -> str:
        """The id of the ticket or subscription that owns the timer. An owner has at most one of each kind."""
        return self.ticket or self.subscription


TimerFields = tuple[int, str, str, int, str]
"""A `Timer` as a plain tuple, which is made and unpacked several times faster."""


class Timers:
    """The timers of one journal partition."""

    def __init__(self) -> None:
        # A replaced or cancelled timer stays in the heap and is skipped: `_current` says which ones count.
        self._heap: list[TimerFields] = []
        self._current: tuple[dict[str, int], ...] = ({}, {}, {}, {})

    def set(self, timer: TimerFields) -> None:
        """Sets `timer`, replacing any timer of the same kind for the same subscription or ticket."""
        at, _, subscription, kind, ticket = timer
        self._current[kind][ticket or subscription] = at
        heapq.heappush(self._heap, timer)

    def cancel(self, kind: int, name: str) -> None:
        """Cancels the timer of the subscription or ticket `name`, if it has one."""
        self._current[kind].pop(name, None)

    def due_at(self, kind: int, name: str) -> int | None:
        """When the timer of the subscription or ticket `name` is due (ms)."""
        return self._current[kind].get(name)

    def any_due(self, now: int) -> bool:
        """A quick check whether a timer is due by `now` (ms).

        It can return True for a timer that has been replaced or cancelled.
        """
        return self._heap[0][0] <= now if self._heap else False

    @property
    def first(self) -> Timer | None:
        while self._heap:
            timer = Timer(*self._heap[0])
            if self.due_at(timer.kind, timer.name) == timer.at:
                return timer
            heapq.heappop(self._heap)
        return None

    def pop_due(self, now: int) -> Iterator[TimerFields]:
        """Removes and yields, in order, the timers that are due by `now` (ms).

        This includes timers that the caller sets during the iteration.
        """
        heap = self._heap
        while heap and heap[0][0] <= now:
            at, _, subscription, kind, ticket = timer = heapq.heappop(heap)
            current, name = self._current[kind], ticket or subscription
            if current.get(name) == at:
                del current[name]
                yield timer

    def pop(self) -> Timer:
        """Removes and returns the timer that is due first."""
        return Timer(*next(self.pop_due(NEVER)))
