"""Failpoints: places in the code at which a test can kill the process, as `kill -9` would.

They stand between steps where a crash would hurt most. `GARANT_FAILPOINTS=outbox.published` kills the process
when it first gets there, `outbox.published:3` the third time; several are separated by commas. Without that
variable they do nothing.
"""

from __future__ import annotations

import os
import signal
from functools import cache
from typing import Final

VARIABLE: Final = "GARANT_FAILPOINTS"


@cache
def _armed_failpoints() -> dict[str, int]:
    """By name, at which passage of the failpoint the process dies."""
    points = (one.strip().partition(":") for one in os.environ.get(VARIABLE, "").split(",") if one.strip())
    return {name: int(passage or 1) for name, _, passage in points}


def failpoint(name: str) -> None:
    """Kills the process where `name` is armed and this is its passage."""
    armed = _armed_failpoints()
    if name in armed:
        armed[name] -= 1
        if armed[name] <= 0:
            os.kill(os.getpid(), signal.SIGKILL)
            signal.pause()  # nothing may run until the signal arrives
