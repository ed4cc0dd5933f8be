"""Turns the rows about one target into its states: finds where the rows of a log end, and joins outages."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import pairwise
from statistics import median_low

from msgspec import Struct
from msgspec.structs import replace

from garant.events import State
from garant.time import DAY, HOUR, MINUTE
from services.sla.audit.outage_import.plan import ObservedSpan
from services.sla.audit.outage_import.problems import Problem

_RETRY_MS = 10 * MINUTE
"""Within this time a second "down" confirms the first, in any log."""
_SILENCE_MS = 6 * HOUR
"""Heartbeats may stop for this long during an outage, as our own probes may by default."""


class Entry(Struct, frozen=True):
    """A row of the table. `monitor` is the row's name for the target, which may have had several monitors.
    `is_change` is true or false where the monitor has recorded whether the state changed with this row."""

    line: int
    state: State
    start: int
    end: int | None
    reason: str
    monitor: str
    is_change: bool | None


def end_log_entries(entries: Iterable[Entry], until: int) -> tuple[list[Entry], list[Problem]]:
    """Ends each entry at its monitor's next row, which is more exact than a rounded duration. A monitor's
    last entry lasts until another monitor of the target takes over, or else `until` the period ends."""
    in_order = sorted(entries, key=lambda entry: entry.start)
    logs = defaultdict(list)
    for entry in in_order:
        logs[entry.monitor].append(entry)
    changes = {
        other.line for log in logs.values() for one, other in pairwise(log) if one.state != other.state
    }
    ended, problems = [], []
    for log in logs.values():
        repeat_ms = _find_longest_repeat(log)
        longest_ms = max(DAY, repeat_ms)
        for entry, following in zip(log, [*log[1:], None], strict=True):
            end = entry.end
            later = bisect_right(in_order, entry.start, key=lambda one: one.start)
            if end is None and later < len(in_order):
                successor = in_order[later]
                # An "up" that ends nothing of its own may be this monitor's, under another name.
                may_end = (entry.state, successor.state) == ("down", "up") and successor.line not in changes
                if following is None or (may_end and following.start - entry.start > longest_ms):
                    following = successor
            if following is None:
                if entry.state == "down" and end is None and until - entry.start > longest_ms:
                    problems.append(Problem("no_last_up", entry.line))
            else:
                is_repeated, is_later = following.state == entry.state, following.start > entry.start
                if not is_later and not is_repeated:
                    problems.append(Problem("overlap", following.line, other=str(entry.line)))
                elif is_later and entry.state == "down" and _is_up_missing(entry, following, repeat_ms):
                    problems.append(Problem("no_up", entry.line, other=str(following.line)))
                end = min(end, following.start) if end is not None and is_repeated else following.start
            ended.append(replace(entry, end=max(until, entry.start + 1) if end is None else end))
    return ended, problems


def _find_longest_repeat(log: Sequence[Entry]) -> int:
    """How far apart (ms) two "down" rows of one outage can be. A log of changes does not repeat a state,
    while most rows in a log of every heartbeat do. Repeated "down" rows alone may be separate outages."""
    pairs = [(one, other) for one, other in pairwise(log) if one.start < other.start]
    repeats = [(one, other) for one, other in pairs if one.state == other.state]
    intervals = [other.start - one.start for one, other in repeats if one.state != "down"]
    if intervals and 2 * len(repeats) > len(pairs) and (interval := median_low(intervals)) <= DAY + HOUR:
        return max(_SILENCE_MS, 2 * interval)
    return _RETRY_MS


def _is_up_missing(down: Entry, following: Entry, repeat_ms: int) -> bool:
    """True if the outage must have ended at an unknown time before the `following` row."""
    gap = following.start - down.start
    if down.end is not None:
        return following.state != "down" and gap > 2 * (down.end - down.start) + _RETRY_MS
    if following.state == "down":
        return bool(following.is_change) or gap > repeat_ms
    if following.state == "up" and following.is_change is False:
        return True
    return (following.state, following.monitor) != ("up", down.monitor) and gap > max(DAY, repeat_ms)


def join_entries(target: str, entries: Iterable[Entry], period: tuple[int, int]) -> list[ObservedSpan]:
    """The target's states through the whole period: down while any entry says so, else unmeasured while any
    says so, else up. Outages that overlap or touch become one, with the first reason."""
    first, last = period
    starting = defaultdict(list)
    edges = {first, last}
    for entry in entries:
        if entry.state != "up" and entry.end is not None and entry.start < entry.end:
            start, end = (min(max(one, first), last) for one in (entry.start, entry.end))
            starting[start].append((entry, end))
            edges |= {start, end}
    reached: dict[State, int] = {"down": first, "unmeasured": first, "up": last}
    spans: list[ObservedSpan] = []
    for start, end in pairwise(sorted(edges)):
        for entry, until in starting[start]:
            reached[entry.state] = max(reached[entry.state], until)
        state = next(state for state, until in reached.items() if until > start)
        reason = next((one.reason for one, _ in starting[start] if one.state == state and one.reason), "")
        if spans and spans[-1].state == state:
            spans[-1] = replace(spans[-1], ends_at=end, reason=spans[-1].reason or reason)
        else:
            spans.append(ObservedSpan(target, start, end, state, reason))
    return spans
