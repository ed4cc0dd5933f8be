"""Turns the imported rows about one target into spans of up, down and unmeasured time."""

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
from shared.imports.outages.problems import Problem
from shared.imports.outages.spans import ObservedSpan

_RETRY_MS = 10 * MINUTE
"""In any log, a second "down" row within this time confirms the first and is not a new outage."""
_SILENCE_MS = 6 * HOUR
"""In a log of every check, "down" rows this far apart are still one outage. Matches Garant's own default."""


class Entry(Struct, frozen=True):
    """A row of the imported table. `monitor` is the row's name for the target, which may have had several
    monitors. `is_change` says whether the row changed the state, or is None if the log does not say."""

    line: int
    state: State
    start: int
    end: int | None
    reason: str
    monitor: str
    is_change: bool | None


def end_log_entries(entries: Iterable[Entry], until: int) -> tuple[list[Entry], list[Problem]]:
    """Returns the log's entries with their ends filled in, and the problems found.

    An entry ends at its monitor's next row, which is more exact than a rounded duration. A monitor's last
    entry lasts until another monitor of the target takes over, or else to `until`, the period's end.
    """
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
                # An "up" that changes nothing in its own log may come from this monitor under another name.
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
    """Returns how far apart (ms) two "down" rows may be and still belong to one outage.

    A log of every check gets at least `_SILENCE_MS`. It is recognised because most rows repeat the state. Any
    other log gets `_RETRY_MS`. So does a log in which only "down" rows repeat: they may be separate outages.
    """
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
    """Returns the target's states for the whole period. Where entries overlap, down beats unmeasured, and all
    other time is up. Outages that overlap or touch are merged and keep the first reason."""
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
