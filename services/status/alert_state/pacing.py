"""Keeps alerts of one sort from becoming a flood. One that is held back is not lost: it is found again, with
whatever has joined it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from garant.client.support.staff_alerts import SETTLED_MINUTES
from garant.time import HOUR, MINUTE
from services.status.alert_state.checkpoints import Checkpoints, Finding, RecentAlerts, checkpoint_of
from shared.alerts.pacing import BURST as BURST
from shared.alerts.pacing import is_flooding

SETTLED_MS = SETTLED_MINUTES * MINUTE
SAME_OUTAGE_MS = 15 * MINUTE
"""How long customers wait for each other who cross a threshold later than the first ones, in the same
outage."""


def is_third_outage(starts: Sequence[int]) -> bool:
    """Whether the last of the outages that began at `starts` (ms) is the third within an hour: flapping."""
    return len(starts) >= 3 and starts[-3] > starts[-1] - HOUR


def down_sort(cause: str, told_until: Iterable[int], now: int) -> str:
    """The `Finding.sort` of a message about failures. `told_until` has each subject's last told change (ms).
    If all are within an hour, the message gets a sort of its own, so that flapping delays no new failure."""
    return f"{cause}.down" if min(told_until) < now - HOUR else f"{cause}.down again"


def is_held_back(finding: Finding, checkpoints: Checkpoints, now: int) -> bool:
    """Whether it has to wait."""
    times = checkpoint_of(checkpoints, "sent", finding.sort, RecentAlerts()).times
    if not times:
        return False
    if finding.outage_at is not None and finding.outage_at <= times[-1] and now - times[-1] < SAME_OUTAGE_MS:
        return True
    return is_flooding(times, now)


def note_sent(finding: Finding, checkpoints: Checkpoints, now: int) -> Checkpoints:
    """The checkpoint to store with its alert."""
    times = checkpoint_of(checkpoints, "sent", finding.sort, RecentAlerts()).times
    return {("sent", finding.sort): RecentAlerts((*times, now)[-BURST:])}
