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
    """Maps the name of each armed failpoint to the number of hits left until it kills the process."""
    points = (one.strip().partition(":") for one in os.environ.get(VARIABLE, "").split(",") if one.strip())
    return {name: int(passage or 1) for name, _, passage in points}


def failpoint(name: str) -> None:
    """Kills the process if the failpoint `name` is armed and was hit the configured number of times."""
    armed = _armed_failpoints()
    if name in armed:
        armed[name] -= 1
        if armed[name] <= 0:
            os.kill(os.getpid(), signal.SIGKILL)
            signal.pause()  # nothing may run until the signal arrives
