"""The timelines of targets, and the availability and the outages of subscriptions that follow from them.

Everything is a list of half-open stretches between all the instants at which anything could change; the
state of a stretch is that of its first millisecond.
"""

from bisect import bisect_right
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import lru_cache
from itertools import pairwise
from typing import Any

from tests.system.oracle.clock import HOUR, month_first, next_month, parse, quarter_first
from tests.system.oracle.history import Event, History, in_force, targets_ever, window
from tests.system.oracle.maintenance_windows import standing_windows
from tests.system.oracle.periods import Period, month_terms
from tests.system.oracle.requests import Piece, TargetStatus, count_at, spread_failures

LONG_AGO = -(10**15)
FAR_AHEAD = 10**15
NOTHING_EXCLUDED = {"excluded": False}


@dataclass(frozen=True)
class TargetStretch:
    start: int
    end: int
    state: str
    reported: bool  # by a change, an observation or a correction
    outage_may_continue: bool  # nothing was reported since it was down


@dataclass(frozen=True)
class Stretch:
    start: int
    end: int
    state: str  # down, failing (by requests), excluded, unmeasured, up, or none: no target
    continues_outage: bool  # excluded, and a target in maintenance is down: does not end an outage
    outage_may_continue: bool  # a target is down in maintenance, or without reports since it was down
    reported: bool  # something is reported about a target here
    uses_limit: bool  # excluded, and a target in maintenance is down or failing
    is_answering: bool  # excluded only for failed requests under an exclusion: an outage is over


def target_stretches(history: History, target: str) -> list[TargetStretch]:
    """The timeline of one target, from long ago to far ahead."""
    changes = {}
    for event in history.states.get(target, []):
        changes[parse(event["at"])] = event["state"]
    if not changes:
        base, last_at, horizon, last_state = [(LONG_AGO, FAR_AHEAD, "unmeasured")], 0, LONG_AGO, "unmeasured"
    else:
        ats = sorted(changes)
        last_at, last_state = ats[-1], changes[ats[-1]]
        horizon = max([last_at] + [parse(event["through"]) for event in history.observations.get(target, [])])
        base = [(LONG_AGO, ats[0], "unmeasured")]
        base += [(at, end, changes[at]) for at, end in zip(ats, [*ats[1:], horizon], strict=True)]
        base += [(horizon, FAR_AHEAD, "unmeasured")]
    bridged = _bridge(history, _merge(base))

    corrections = []
    for number, event in enumerate(history.corrections.get(target, [])):
        corrections.append(
            (parse(event["at"]), number, parse(event["starts_at"]), parse(event["ends_at"]), event["state"])
        )
    first = min(changes, default=FAR_AHEAD)
    edges = {LONG_AGO, FAR_AHEAD, first, horizon}
    edges |= {edge for start, end, _ in bridged for edge in (start, end)}
    edges |= {edge for correction in corrections for edge in correction[2:4]}
    instants, starts = sorted(edges), [start for start, _, _ in bridged]
    result = []
    for start, end in pairwise(instants):
        over = [c for c in corrections if c[2] <= start < c[3]]
        if over:
            result.append(TargetStretch(start, end, max(over)[4], reported=True, outage_may_continue=False))
        else:
            state = bridged[bisect_right(starts, start) - 1][2]
            unreported = bool(changes) and start >= horizon
            result.append(
                TargetStretch(
                    start, end, state, first <= start < horizon, unreported and last_state == "down"
                )
            )
    return result


def _merge(parts: list[tuple[int, int, str]]) -> list[tuple[int, int, str]]:
    merged: list[tuple[int, int, str]] = []
    for start, end, state in parts:
        if start == end:
            continue
        if merged and merged[-1][2] == state:
            start = merged.pop()[0]
        merged.append((start, end, state))
    return merged


def _bridge(history: History, parts: list[tuple[int, int, str]]) -> list[tuple[int, int, str]]:
    """Short unmeasured stretches with down on both sides are down."""
    bridged = list(parts)
    for i in range(1, len(parts) - 1):
        start, end, state = parts[i]
        if state == "unmeasured" and parts[i - 1][2] == parts[i + 1][2] == "down":
            uptime = history.terms_on(history.local_date(start)).body["uptime"]  # of the base, on any plan
            hours = 6 if uptime is None else uptime["bridge_hours"]
            if end - start <= hours * HOUR:
                bridged[i] = (start, end, "down")
    return _merge(bridged)


def excluded_windows(history: History, target: str) -> list[tuple[int, int, int]]:
    """(start, end, milliseconds of notice) of all time under maintenance. They can overlap."""
    windows: dict[str, list[tuple[int, int, int]]] = {}
    announced: dict[str, list[tuple[int, int, int]]] = {}  # (start, end, when it was announced)
    ends: dict[str, int] = {}
    events: list[Event | None] = [*history.maintenance.get(target, [])]
    if history.marked_at is not None:
        events.insert(history.uncorrected.get(target, 0), None)
    corrected = False
    for event in events:
        if event is None:
            corrected = True
            windows |= {
                name: _within(_notices(announced[name]), announced[name][-1][0], end)
                for name, end in ends.items()
                if end > history.marked_at
            }
            continue
        name = event["maintenance"]
        if event["type"] == "MaintenanceCancelled":
            ends[name] = min(ends[name], parse(event["at"]))
            windows[name] = _within(windows[name], 0, max(ends[name], announced[name][-1][0]))
            continue
        start, ends[name], at = (parse(event[field]) for field in ("starts_at", "ends_at", "announced_at"))
        announced.setdefault(name, []).append((start, ends[name], at))
        if corrected and name in windows:
            past = [one for one in _within(windows[name], 0, min(at, start)) if one[2] >= 0]
            windows[name] = past + _within(_notices(announced[name]), start, ends[name])
        else:
            windows[name] = _within([(start, ends[name], start - at)], start, ends[name])
    return [one for each in windows.values() for one in each]


def _notices(announcements: list[tuple[int, int, int]]) -> list[tuple[int, int, int]]:
    """Each announcement gives notice of its whole time, and of each stretch that it is the first to name."""
    found = []
    for number, (start, end, at) in enumerate(announcements):
        new = [(start, end)]
        for since, until, _ in announcements[:number]:
            if since < until:
                new = [
                    one for a, b in new for one in ((a, min(b, since)), (max(a, until), b)) if one[0] < one[1]
                ]
        found += [(a, b, a - at) for a, b in ((start, end), *new)]
    return found


def _within(windows: list[tuple[int, int, int]], since: int, until: int) -> list[tuple[int, int, int]]:
    return [
        (max(a, since), min(b, until), notice) for a, b, notice in windows if max(a, since) < min(b, until)
    ]


def exclusions_of(history: History, target: str, subscription: str) -> list[tuple[int, int]]:
    """(start, end) of each exclusion whose last event is no withdrawal, and is for the subscription."""
    last = {event["exclusion"]: event for event in history.exclusions.get(target, [])}
    return [
        (parse(event["starts_at"]), parse(event["ends_at"]))
        for event in last.values()
        if event["type"] == "DowntimeExcluded" and subscription in event.get("subscriptions", [subscription])
    ]


def subscription_stretches(
    history: History, subscription: str, now: int, until: int, only: str | None = None
) -> list[Stretch]:
    """The service window of a subscription, up to `until` where it is open or ends later.

    With `only`, the subscription has no other target than that one.
    """
    opens, ends = window(history, subscription)
    until = until if ends is None else min(until, ends)
    if until <= opens:
        return []
    targets, changes = targets_ever(history, subscription), history.changes.get(subscription, [])
    timelines = {target: target_stretches(history, target) for target in sorted(targets)}
    starts = {target: [part.start for part in timeline] for target, timeline in timelines.items()}
    maintenance = {target: excluded_windows(history, target) for target in timelines}
    exclusions = {target: exclusions_of(history, target, subscription) for target in timelines}

    edges = {opens, now} | {
        history.day_start(date.fromisoformat(change["effective_on"])) for change in changes
    }
    edges |= {edge for timeline in timelines.values() for part in timeline for edge in (part.start, part.end)}
    edges |= {edge for windows in maintenance.values() for start, end, _ in windows for edge in (start, end)}
    edges |= {edge for spans in exclusions.values() for span in spans for edge in span}
    counts = [count for target in targets for count in history.counts.get(target, [])]
    edges |= {parse(count[edge]) for count in counts for edge in ("from", "until")}
    until = min(until, max(edges - {FAR_AHEAD}) + HOUR)  # nothing is known or judged beyond
    edges.add(until)
    rules, standing, by_requests = {}, {}, {}  # of each month
    first = month_first(history.local_date(opens))
    while history.day_start(first) < until:
        uptime = month_terms(history, subscription, first).body["uptime"] or {}
        rules[first] = uptime.get("maintenance", NOTHING_EXCLUDED)
        standing[first] = standing_windows(rules[first], history.zone, first)
        by_requests[first] = uptime.get("measure") == "requests"
        edges.update([history.day_start(first)], *standing[first])
        if (by_requests[first] and counts) or (rules[first].get("limit") or {}).get("per") == "week":
            edges.update(map(history.day_start, Period(first, 1).days()))
        first = next_month(first)

    pieces: list[Piece] = []
    for start, end in pairwise(sorted(edge for edge in edges if opens <= edge <= until)):
        day = history.local_date(start)
        month = month_first(day)
        rule, statuses = rules[month], []
        in_window = any(begin <= start < close for begin, close in standing[month])
        for target in in_force(history, subscription, "targets", day):
            if only not in (None, target):
                continue
            part = timelines[target][bisect_right(starts[target], start) - 1]
            excluded = in_window or any(
                rule["excluded"] and begin <= start < close and notice >= rule["notice_hours"] * HOUR
                for begin, close, notice in maintenance[target]
            )
            if by_requests[month] and (counted := count_at(history, target, start)):
                statuses.append(TargetStatus("up", excluded, counted=counted))
            else:
                statuses.append(TargetStatus(part.state, excluded, part.reported, part.outage_may_continue))
            if any(begin <= start < close for begin, close in exclusions[target]):
                statuses[-1] = last = statuses[-1]._replace(under_exclusion=True)
                history.reached.add(f"exclusion of {'requests' if last.counted else last.state}")
                if excluded and rule.get("limit") and last.state == "down":
                    history.reached.add("exclusion in limited maintenance")
            if in_window and part.state == "down":
                history.reached.add("down in a window")
        pieces.append((start, end, statuses))
    if counts and any(by_requests.values()):
        pieces = spread_failures(history, pieces)
    return _within_limit(history, [_combine(start, end, *statuses) for start, end, statuses in pieces], rules)


@lru_cache(maxsize=4_096)
def _combine(start: int, end: int, *statuses: TargetStatus) -> Stretch:
    """The worst state among the targets is that of the subscription."""
    decided = [one for one in statuses if one.under_exclusion and one.state in ("down", "failing")]
    states = ["excluded" if one.excluded or one in decided else one.state for one in statuses]
    state = min(states, key=("down", "failing", "excluded", "unmeasured", "up").index, default="none")
    in_maintenance = {one.state for one in statuses if one.excluded and one not in decided}
    excused = in_maintenance | {one.state for one in decided}
    uses_limit = state == "excluded" and ("down" if "down" in excused else "failing") in in_maintenance
    return Stretch(
        start,
        end,
        state,
        continues_outage=state == "excluded" and "down" in excused,
        outage_may_continue="down" in excused or any(one.outage_may_continue for one in statuses),
        reported=any(one.reported for one in statuses),
        uses_limit=uses_limit,
        is_answering=bool(decided) and "down" not in excused and not uses_limit,
    )


def _within_limit(history: History, stretches: list[Stretch], rules: dict[date, Any]) -> list[Stretch]:
    """Downtime in maintenance is down once the limit of its month's rule is used up."""
    result: list[Stretch] = []
    for part in stretches:
        day = history.local_date(part.start)
        month = month_first(day)
        limit = rules[month].get("limit")
        if limit is None or not part.uses_limit:
            result.append(part)
            continue
        firsts = {"month": month, "quarter": quarter_first(month), "year": month.replace(month=1)}
        firsts["week"] = day - timedelta(days=day.weekday())
        since = history.day_start(firsts[limit["per"]])
        used = sum(one.end - max(one.start, since) for one in result if one.uses_limit and one.end > since)
        used_up_at = min(part.end, part.start + max(0, limit["hours"] * HOUR - used))
        if part.start < used_up_at:
            result.append(replace(part, end=used_up_at))
        if used_up_at < part.end:
            state = "down" if part.continues_outage else "failing"
            history.reached |= {f"limit per {limit['per']}", f"{state} beyond the limit"}
            result.append(
                replace(part, start=used_up_at, state=state, continues_outage=False, uses_limit=False)
            )
    return result


@dataclass(frozen=True)
class Outage:
    """A maximal stretch in which the subscription is down; `parts` are its downtime."""

    parts: tuple[tuple[int, int], ...]
    is_lasting: bool

    @property
    def start(self) -> int:
        return self.parts[0][0]

    def until(self, end: int) -> list[tuple[int, int]]:
        return [(start, min(stop, end)) for start, stop in self.parts if start < end]


def find_outages(stretches: list[Stretch], window_over: bool) -> list[Outage]:
    """The outages of a subscription; `window_over`: its service window has ended."""
    outages: list[list[tuple[int, int]]] = []
    in_outage = False
    for part in stretches:
        if part.state == "down":
            if in_outage:
                outages[-1].append((part.start, part.end))
            else:
                outages.append([(part.start, part.end)])
            in_outage = True
        elif not part.continues_outage:
            in_outage = False
    return [
        Outage(tuple(parts), not window_over and _is_lasting(stretches, parts[-1][1])) for parts in outages
    ]


def _is_lasting(stretches: list[Stretch], end: int) -> bool:
    """Nothing but excluded time was reported after the downtime that stops at `end`."""
    after = [part for part in stretches if part.start >= end]
    if after and not (after[0].outage_may_continue or after[0].state == "excluded"):
        return False
    return not any(
        part.state in ("down", "failing")
        or part.is_answering
        or (part.reported and not part.outage_may_continue and part.state != "excluded")
        for part in after
    )
