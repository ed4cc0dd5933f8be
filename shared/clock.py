"""The clock. Code that needs the time takes a `Clock`, so that a test can set it."""

from __future__ import annotations

import time
from collections.abc import Callable

from garant.time import Instant

Clock = Callable[[], Instant]


def wall_clock() -> Instant:
    """Now, in ms since the epoch."""
    return Instant(time.time_ns() // 1_000_000)


def fixed_clock(at: int) -> Clock:
    """A clock that stands still at `at` (ms)."""
    return lambda: Instant(at)
