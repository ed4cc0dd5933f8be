"""The rules for a third-party monitor's reports: which state is current, which target a report is about, how
the monitor votes, and which reports came too late for a vote. Times are in ms."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from heapq import nsmallest
from typing import Literal, NamedTuple

from msgspec.structs import replace

from garant.events import (
    MAX_CHANGES,
    Evidence,
    LocationConfigured,
    LocationHeard,
    MonitorReported,
    ProbeOutcome,
    ReportedChange,
    TargetConfigured,
)
from garant.events.probe import PRESUMED_UP, STILL_UP
from garant.time import HOUR, MINUTE, SECOND, Instant

MONITOR_CHECK = "monitor"
"""The placeholder check of a target that only third-party monitors watch. No agent runs it."""
REPORTED_BY = "reported by "
"""The prefix of the error text in a monitor's "down" vote. The monitor's product name follows."""
NEVER_CALLED, NO_SIGN_OF_LIFE = "monitor: has not called yet", "monitor: no sign of life"
NO_OUTAGE_REPORTED, REPEATS_STOPPED = "monitor: reports no outage", "monitor: stopped repeating its outage"
"""The error texts that explain why a monitor votes "unknown"."""
LATE_MS = MINUTE
"""The delay after which a report counts as late, so that a correction of the history is suggested."""
_REPEATED_WITHIN_MS = 10 * MINUTE
_MISSED_REPEATS = 3
MAX_ALERTS = 5_000
"""How many alerts of one monitor are remembered, besides the latest alert of each of its targets."""
TEST_PREFIX = "garant-test-"

ReportedState = Literal["up", "down"]


class Report(NamedTuple):
    """A state change that a monitor has sent. `at` is None if the monitor gave no time. `alert` distinguishes
    alerts with the same `name`. A reminder repeats a state instead of announcing a change. In an "up" report
    without `at`, `since` may say when the outage began."""

    name: str
    state: ReportedState
    at: int | None = None
    alert: str = ""
    is_reminder: bool = False
    since: int | None = None

    @property
    def alert_id(self) -> str:
        """A hash of `name` and `alert`, which becomes the `alert` id of the `MonitorReported` event."""
        return sha256(f"{self.name}\n{self.alert}".encode()).hexdigest()[:24]


class Firing(Report):
    """A "down" report that also confirms that the outage is still going on at the time of the call."""


def add_report(
    before: MonitorReported | None, location: LocationConfigured, report: Report, now: int
) -> MonitorReported:
    """Returns the alert `before`, updated with a report that arrived `now`. Returns `before` itself if there
    is nothing to store. Changes are ordered by the monitor's own times, so an older report normally overrides
    nothing. The exception is an ended alert that fires again with its old start time."""
    known, at, since = before.changes if before else (), report.at, None
    if before is not None:
        last, is_open = known[-1], is_down(before, location)
        is_older = at is not None and at <= last.at
        if isinstance(report, Firing) and is_older and not is_open:
            at, since = None, Instant(at or 0)  # an alert that fires again is dated by its arrival
        elif report.state == "up" and is_older and last.since and (at or 0) >= last.since:
            at = None  # it ends the outage that fired again, which is dated by its arrival too
        elif (isinstance(report, Firing) and is_older) or _is_known(before, location, report, now):
            can_expire = is_open and report.state == "down" and _repeats_every_ms(before, location)
            is_current = isinstance(report, Firing) or at is None or at >= last.at
            return replace(before, repeated_at=Instant(now)) if can_expire and is_current else before
    # A report without a time is the newest, even if the monitor's clock is ahead or ours was set back.
    at = max([now, *(one.at for one in known)]) if at is None else at
    change = ReportedChange(Instant(at), report.state, Instant(now), since)
    changes = tuple(sorted((*known, change), key=lambda one: one.at)[-MAX_CHANGES:])
    repeated_at = before.repeated_at if before and changes[-1] is not change else None
    return MonitorReported(location.location, report.alert_id, report.name, changes, repeated_at)


def _is_known(alert: MonitorReported, location: LocationConfigured, report: Report, now: int) -> bool:
    """Whether a report can be ignored as a state change: it is a duplicate, outdated or only a reminder."""
    known = alert.changes
    if any((one.since or one.at, one.state) == (report.at, report.state) for one in known):
        return True
    if any(one.at == report.since and one.received_at < now for one in known[:-1]):
        return True  # it ends an outage that a later change has already ended
    # Once staff have cleared an outage, even a reminder of it counts as a new change.
    is_cleared = known[-1].state == "down" and not is_down(alert, location)
    return not is_cleared and _is_reminder(known, report, now)


def _is_reminder(changes: tuple[ReportedChange, ...], report: Report, now: int) -> bool:
    """Whether a report only repeats the previous state. Monitors repeat only outages, so a second "up"
    without a time counts as a change if it comes much later: the "down" between the two was lost."""
    earlier = [one for one in changes if report.at is None or one.at <= report.at]
    if not earlier or earlier[-1].state != report.state:
        return False
    is_soon = now - earlier[-1].received_at <= _REPEATED_WITHIN_MS
    return report.is_reminder or (report.at is None and (report.state == "down" or is_soon))


def is_down(alert: MonitorReported, location: LocationConfigured) -> bool:
    """Whether the alert's last change is "down", and staff have not cleared that outage since."""
    last = alert.changes[-1]
    return last.state == "down" and last.received_at > location.cleared.get(alert.name, 0)


def has_expired(alert: MonitorReported, location: LocationConfigured, now: int) -> bool:
    """Whether the monitor has missed three repeats of an ongoing outage, which makes its state unknown."""
    heard_at = alert.repeated_at or alert.changes[-1].received_at
    return 0 < _MISSED_REPEATS * _repeats_every_ms(alert, location) < now - heard_at


def _repeats_every_ms(alert: MonitorReported, location: LocationConfigured) -> int:
    """The interval at which the monitor must confirm an ongoing outage, or 0 if it need not. If the location
    sets none, an ended alert that fires again with its old start time still gets one hour, because that
    report may be a delayed duplicate. Monitors that were set up with Garant 0.4.0 repeat hourly."""
    return (location.repeats_every_s or 0) * SECOND or (HOUR if alert.changes[-1].since else 0)


def match_names(
    names: Iterable[str], location: LocationConfigured, targets: Mapping[str, TargetConfigured]
) -> dict[str, str]:
    """Maps a monitor's alert names to the ids of `targets`, the location's targets. A mapping set by staff
    wins; otherwise a target's id or name must match, ignoring case. Unmatched names are left out."""
    known = {one.name.casefold(): target for target, one in targets.items()}
    known |= {target.casefold(): target for target in targets}
    chosen = {name: target for name, target in location.names.items() if target in targets}
    found = ((name, chosen.get(name) or known.get(name.casefold())) for name in names)
    return {name: target for name, target in found if target}


def remove_test_prefix(name: str) -> str:
    """Strips the prefix `garant-test-` from an alert's name, ignoring case. A test alert named
    `garant-test-shop` shows that alerts about `shop` arrive, and does not count as an outage."""
    return name[len(TEST_PREFIX) :] if name.lower().startswith(TEST_PREFIX) else name


def find_latest_alerts(
    alerts: Collection[MonitorReported], location: LocationConfigured, targets: Mapping[str, TargetConfigured]
) -> dict[str, MonitorReported]:
    """The latest alert or test alert about each of the location's `targets` that has had one, by target."""
    names = {name for one in alerts for name in (one.name, remove_test_prefix(one.name))}
    matched = match_names(names, location, targets)
    return {
        target: one
        for one in sorted(alerts, key=lambda one: one.changes[-1].received_at)
        if (target := matched.get(one.name) or matched.get(remove_test_prefix(one.name)))
    }


def choose_alerts_to_forget(
    alerts: Collection[MonitorReported], location: LocationConfigured, targets: Mapping[str, TargetConfigured]
) -> list[MonitorReported]:
    """Returns the oldest ended alerts to drop, so that the monitor stays within MAX_ALERTS. Each target's
    latest alert is kept, because a target without any alert is shown as untested."""
    if len(alerts) <= MAX_ALERTS:
        return []
    kept = {one.alert for one in find_latest_alerts(alerts, location, targets).values()}
    ended = (one for one in alerts if one.alert not in kept and not is_down(one, location))
    return nsmallest(len(alerts) - len(kept) - MAX_ALERTS, ended, key=lambda one: one.changes[-1].received_at)


def without_monitors(added: Mapping[str, LocationConfigured], locations: Iterable[str]) -> tuple[str, ...]:
    """The `locations` that are not third-party monitors. `added` has the locations that staff have added."""
    return tuple(one for one in locations if not (one in added and added[one].monitor))


def explain_silence(location: LocationConfigured, heard: LocationHeard | None, now: int) -> str | None:
    """The reason why a silent monitor votes "unknown", or None if the monitor counts as alive."""
    if heard is None or heard.at is None:
        return NEVER_CALLED
    # A call time far in the future means that the clock was set back since.
    limit_s, age = location.silent_after_s, now - heard.at
    return None if limit_s is None or -10 * MINUTE < age <= limit_s * SECOND else NO_SIGN_OF_LIFE


def vote(
    location: LocationConfigured,
    product: str,
    silence: str | None,
    *,
    has_outage: bool,
    has_agents: bool,
    is_alone: bool,
    is_reported: bool = False,
) -> tuple[ProbeOutcome, str | None]:
    """A monitor's vote on a target, as (outcome, error text). A monitor that reports no outage has measured
    nothing, so it votes "up" only if it `is_alone`, where it can outvote nobody. If it sends no heartbeats,
    it could be dead rather than quiet, so it does not even stand in for agents that have stopped. It
    ends no outage that an agent may have seen, or that `is_reported` by a monitor which has gone silent."""
    if silence is not None:
        return "unknown", silence
    if has_outage:
        return "down", REPORTED_BY + product
    if has_agents and location.silent_after_s is None:
        return "unknown", NO_OUTAGE_REPORTED
    return ("up", None) if is_alone else ("unknown", STILL_UP if has_agents or is_reported else PRESUMED_UP)


def find_lone_monitors(because: Sequence[Evidence]) -> tuple[str, ...]:
    """If only third-party monitors confirmed an outage, returns their locations. Otherwise returns ()."""
    is_reported = all((one.error or "").startswith(REPORTED_BY) for one in because)
    return tuple(sorted({one.location for one in because})) if is_reported else ()


class MissedSpan(NamedTuple):
    """An interval in which a monitor saw `state`, but its report was late or lost, so no vote shows it.
    `starts_at` is None for a lost report. `id` stays the same when later reports shorten the interval."""

    id: str
    state: ReportedState
    starts_at: int | None
    ends_at: int


def find_missed_spans(alert: MonitorReported, added_at: int, interval_ms: int) -> Iterator[MissedSpan]:
    """Yields the intervals that the monitor's votes missed because its calls were late or lost. `added_at` is
    when the location was added, and `interval_ms` is the target's probe interval."""
    for number, change in enumerate(alert.changes):
        before, after = alert.changes[:number][-1:], alert.changes[number + 1 : number + 2]
        if before and after and after[0].at == change.at:
            continue  # a state without any duration, such as Grafana's start of a resolved alert
        # A new location counts as up. If the list is full, the change before its first may be forgotten.
        first = "up" if len(alert.changes) < MAX_CHANGES and change.at > added_at else None
        if change.state == (before[0].state if before else first):
            lost: ReportedState = "down" if change.state == "up" else "up"
            yield MissedSpan(f"{alert.alert}-{change.at}-lost", lost, None, change.at)
        first_vote = (change.received_at // interval_ms + 1) * interval_ms
        ends_at = min([first_vote, *(one.at for one in after)])
        is_late = change.received_at - change.at >= LATE_MS or ends_at < change.received_at
        if is_late and ends_at > change.at:
            yield MissedSpan(f"{alert.alert}-{change.at}-{change.state}", change.state, change.at, ends_at)
