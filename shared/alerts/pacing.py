"""Keeps messages to staff from becoming a flood: after five within half an hour, the next one waits until
five minutes after the last."""

from __future__ import annotations

from collections.abc import Sequence

from garant.time import MINUTE

BURST, _BURST_WITHIN_MS, _AFTER_BURST_MS = 5, 30 * MINUTE, 5 * MINUTE


def is_flooding(times: Sequence[int], now: int) -> bool:
    """Whether a message must wait at `now` because too many were sent recently. `times` (ms) are the send
    times of the last `BURST` messages of its kind, the oldest first."""
    return len(times) == BURST and now - times[0] < _BURST_WITHIN_MS and now - times[-1] < _AFTER_BURST_MS
