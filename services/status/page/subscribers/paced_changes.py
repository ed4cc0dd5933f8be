"""Rate-limits messages about components that go down and up, with the same rules as alerts to staff.

Delayed messages are not queued. Instead, each dispatch compares the page with what was already announced.
Each component has two bookmarks for this (times in ms):
- "component": `until` is the last announced change's time. `down_at` is set while it is announced as down.
- "message": the number of the last message about the component.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.targets import UptimeStatus
from garant.time import DAY, MINUTE
from services.sla.projections.measures.timeline import NEVER
from services.status.page.content.model import Site, StatusChange
from services.status.page.subscribers.announcements import Announcement, UpsAndDowns
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, Reached, TargetAlerted, bookmark_of
from services.status.page.subscribers.pacing import (
    SETTLED_MS,
    down_sort,
    is_held_back,
    is_third_outage,
    note_sent,
)

STALE_MS = 3 * DAY
"""News older than this is not announced. So a page that was off for a week, or a component whose targets have
changed, does not send out its history."""
PREFIX = "condition/"
"""The id prefix of up/down messages, in the queues of notifications and webhook calls."""


class PacedMessage(Struct, frozen=True):
    """One message about components that all went down, or all came up. `number` identifies it: its time, made
    unique. `changes` is keyed by component id. `previous_numbers` maps every component of the page to the
    last earlier message about that component, or to 0. `bookmarks` must be stored with the message."""

    number: int
    changes: Mapping[str, Announcement]
    previous_numbers: Mapping[str, int]
    bookmarks: Bookmarks

    def select(self, chosen: Sequence[str] | None, since: int) -> tuple[tuple[Announcement, ...], set[int]]:
        """Filters this message for a subscriber who has followed the `chosen` components (None: all) since
        `since`. Returns the changes to send, and the numbers of the earlier messages that these changes
        supersede. For example, "A and B are down" is superseded only once there is news of both A and B."""
        ids = set(self.previous_numbers if chosen is None else chosen)
        wanted = {id: one for id, one in self.changes.items() if id in ids and one.concerns(None, since)}
        still_needed = {self.previous_numbers.get(id, 0) for id in ids - wanted.keys()}
        return tuple(wanted.values()), {self.previous_numbers[id] for id in wanted} - still_needed - {0}


def find_messages(
    site: Site, ups_and_downs: UpsAndDowns, bookmarks: Bookmarks, now: int
) -> Iterator[PacedMessage]:
    """The messages that are due: one for the components that are back up, one for those that are down."""
    previous = {id: bookmark_of(bookmarks, "message", id, Reached(0)).at for id in site.components}
    announcements: dict[UptimeStatus, dict[str, Announcement]] = {}
    told_until, told_next = dict[str, int](), dict[str, TargetAlerted]()
    for id, component in site.components.items():
        if not isinstance(told := bookmarks.get(("component", id)), TargetAlerted):
            continue
        change = _change_to_tell(_without_maintenance(site, ups_and_downs.get(id, ())), told.until, now)
        is_down, at = change is not None and change.status is UptimeStatus.DOWN, change.at if change else 0
        is_new = change and at > told.until and _is_measured(change) and change.confirmed_at > now - STALE_MS
        # A correction or a late result can make an earlier message wrong. A lagging page must not.
        was_told_wrong = is_down != (told.down_at is not None) and site.as_of > previous[id] + MINUTE
        # An outage that has left the page has no change that ends it, so one is made up.
        if not is_down and at <= told.until:
            back_up = StatusChange(id, id, now, UptimeStatus.UP, UptimeStatus.DOWN, now)
            change = back_up if component.status is UptimeStatus.UP else None
        if change and (is_new or was_told_wrong):
            # The wrong message also went to people who had subscribed after this change.
            news = Announcement(f"change/{change.id}", change.confirmed_at if is_new else None, (id,), change)
            announcements.setdefault(change.status, {})[id] = news
            told_until[id] = told.until
            told_next[id] = TargetAlerted(max(at, told.until), at if is_down else None)
    for status, changes in announcements.items():
        sort = down_sort("component", (told_until[id] for id in changes), now)
        pace = Finding({}, "component.up" if status is UptimeStatus.UP else sort)
        if not is_held_back(pace, bookmarks, now):
            number, reached = max(now, max(previous.values()) + 1), dict(note_sent(pace, bookmarks, now))
            for id in changes:
                reached |= {("component", id): told_next[id], ("message", id): Reached(number)}
            yield PacedMessage(number, changes, previous, reached)
            previous = previous | dict.fromkeys(changes, number)


def _without_maintenance(site: Site, changes: Sequence[StatusChange]) -> list[StatusChange]:
    """A component's changes without the downtime that the posts about a maintenance report: planned downtime,
    and the overrun of a public maintenance. Downtime that outlasts such an overrun is an outage again."""
    kept: list[StatusChange] = []
    for index, change in enumerate(changes):
        at, id = change.at, change.component
        if change.state == "down" and index and changes[index - 1].state == "maintenance":
            overruns = (one for one in site.maintenance if one.overruns_at <= at and id in one.components)
            at = max([at, *(one.recovered_at or NEVER for one in overruns)])
        outages = site.components[id].outages
        if at > change.at and not any(one.starts_at <= at < (one.ends_at or NEVER) for one in outages):
            continue
        if change.state not in ("maintenance", kept[-1].state if kept else "up"):
            kept.append(change if at == change.at else replace(change, at=at, confirmed_at=at))
    return kept


def _change_to_tell(changes: Sequence[StatusChange], told_until: int, now: int) -> StatusChange | None:
    """Returns the change to announce, normally the latest. If the component keeps going down and up (flaps),
    returns the outage that revealed the flapping instead. Flapping ends after `SETTLED_MS` in one state, or
    once the component was announced as up."""
    outage_starts: list[int] = []
    flapping = None
    for following, change in enumerate(changes, 1):
        if change.status is UptimeStatus.DOWN and _is_measured(change):
            outage_starts.append(change.at)
            flapping = flapping or (change if is_third_outage(outage_starts) else None)
        lasted_ms = (changes[following].at if following < len(changes) else now) - change.at
        if lasted_ms >= SETTLED_MS or (change.status is UptimeStatus.UP and change.at <= told_until):
            flapping = None
    return flapping or (changes[-1] if changes else None)


def _is_measured(change: StatusChange) -> bool:
    return not change.corrected and not change.imported
