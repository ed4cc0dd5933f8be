"""Rate-limits alerts of the same sort. An alert that is held back is not lost: a later search finds it again,
together with anything new."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from garant.client.support.staff_alerts import SETTLED_MINUTES
from garant.time import HOUR, MINUTE
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, RecentAlerts, bookmark_of
from shared.alerts.pacing import BURST, is_flooding

SETTLED_MS = SETTLED_MINUTES * MINUTE
SAME_OUTAGE_MS = 15 * MINUTE
"""The minimum time between alerts about one outage. Customers affected meanwhile share the next alert."""


def is_third_outage(starts: Sequence[int]) -> bool:
    """Whether a target is flapping: the last three outages in `starts` (ms) began within an hour."""
    return len(starts) >= 3 and starts[-3] > starts[-1] - HOUR


def down_sort(cause: str, told_until: Iterable[int], now: int) -> str:
    """Returns the rate limit's key (`Finding.sort`) for a message about failing targets or components.
    `told_until` has the time (ms) of each one's last reported change. If all these times are within the last
    hour, the message gets a separate limit, so that flapping cannot delay news of a new failure."""
    return f"{cause}.down" if min(told_until) < now - HOUR else f"{cause}.down again"


def is_held_back(finding: Finding, bookmarks: Bookmarks, now: int) -> bool:
    """Whether the finding's alert must wait, because alerts of its sort were sent too recently."""
    times = bookmark_of(bookmarks, "sent", finding.sort, RecentAlerts()).times
    if not times:
        return False
    if finding.outage_at is not None and finding.outage_at <= times[-1] and now - times[-1] < SAME_OUTAGE_MS:
        return True
    return is_flooding(times, now)


def note_sent(finding: Finding, bookmarks: Bookmarks, now: int) -> Bookmarks:
    """Returns the bookmark which records that an alert of the finding's sort was sent at `now`."""
    times = bookmark_of(bookmarks, "sent", finding.sort, RecentAlerts()).times
    return {("sent", finding.sort): RecentAlerts((*times, now)[-BURST:])}
