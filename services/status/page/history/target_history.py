"""One target's history. Its timeline of states is the same one from which credits are computed. The history
adds when each state was confirmed, and why the target was down.

An event that the SLA service would reject is ignored here as well. Instants are in ms.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import accumulate

import msgspec
from msgspec import Struct

from garant.events import (
    DowntimeCorrected,
    Evidence,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    RequestsCounted,
    TargetStateChanged,
)
from garant.time import HOUR
from services.audit.figures.measured_outages import AFTER_MAINTENANCE_MS
from services.sla.projections.measures.exclusions import ExclusionEvent, check_exclusion, record_exclusion
from services.sla.projections.measures.failed_requests import add_count, check_count
from services.sla.projections.measures.timeline import (
    NEVER,
    Timeline,
    add_correction,
    announce_maintenance,
    cancel_maintenance,
    record_state,
)
from services.status.page.content.model import FailureCause
from shared.locations.monitors import REPEATS_STOPPED, find_lone_monitors

Causes = tuple[FailureCause, ...]
EventOfOneTarget = (
    TargetStateChanged | DowntimeCorrected | MaintenanceAnnounced | MaintenanceCancelled | RequestsCounted
) | ExclusionEvent

_CAUSES = {
    "refused": FailureCause.REFUSED,
    "timeout": FailureCause.TIMEOUT,
    "reset": FailureCause.UNREACHABLE,
    "host unreachable": FailureCause.UNREACHABLE,
    "network unreachable": FailureCause.UNREACHABLE,
    "network down": FailureCause.UNREACHABLE,
    "host down": FailureCause.UNREACHABLE,
    "not http": FailureCause.ANSWER,
    "closed without an answer": FailureCause.ANSWER,
    "headers not valid": FailureCause.ANSWER,
    "http2 error": FailureCause.ANSWER,
    "body stalled": FailureCause.TIMEOUT,
    "required text missing": FailureCause.ANSWER,
    "forbidden text found": FailureCause.ANSWER,
}
_CAUSES_BY_PREFIX = {
    "dns: ": FailureCause.NAME,
    "tls: ": FailureCause.SECURITY,
    "status ": FailureCause.ANSWER,
    "redirect ": FailureCause.ANSWER,
    "body ": FailureCause.ANSWER,
}


class TargetHistory(Struct):
    """A target's timeline, with the details that the page and staff need.

    - `confirmed_at` and `causes` have an element for each state of the timeline.
    - `first_known` is the earliest instant that any event was about, even if that event was dropped since.
    - `corrections` tell staff who corrected what, and why.
    - `announced_at` has when each maintenance's current times were first announced.
    - `partition` is the partition of the target's last event.
    - `imported` is a former monitor's history. The timeline treats it as corrections, but the page does not.
    - `last_failure` is the latest change to down, with the checks that failed.
    - `monitors` names, by outage start, the third-party monitors that alone confirmed an outage.
    - `expired` names, by outage start, the monitors whose alerts expired and left the target unmeasured.
    - `resumed` has each maintenance that was announced again after it had been cancelled or had ended.
    - `is_removed`: staff have removed the target, and have not added it again.
    """

    timeline: Timeline = msgspec.field(default_factory=Timeline)
    confirmed_at: list[int] = []
    causes: list[Causes] = []
    first_known: int = NEVER
    corrections: list[DowntimeCorrected] = []
    announced_at: dict[str, int] = {}
    partition: int | None = None
    imported: list[DowntimeCorrected] = []
    last_failure: TargetStateChanged | None = None
    monitors: dict[int, tuple[str, ...]] = {}
    expired: dict[int, tuple[str, ...]] = {}
    resumed: set[str] = set()
    is_removed: bool = False

    @property
    def is_gone(self) -> bool:
        """Whether the target was removed and its probes have stopped, so that it will not be seen up."""
        return self.is_removed and self.timeline.states[-1:] == ["unmeasured"]

    def grace_ms(self, ends_at: int) -> int:
        """How long the target may seem down after a maintenance that `ends_at`. A recovery waits for the next
        probe and then for its confirmation, so it can take twice as long as confirming the outage did."""
        index = bisect_left(self.timeline.changed_at, ends_at) - 1
        is_known = 0 <= index < len(self.confirmed_at)
        took_ms = self.confirmed_at[index] - self.timeline.changed_at[index] if is_known else 0
        return min(max(AFTER_MAINTENANCE_MS, 2 * took_ms), HOUR)


def apply_event(history: TargetHistory, event: EventOfOneTarget) -> int:
    """Applies `event`. Returns the earliest instant that it may affect, or NEVER if it changes nothing."""
    line = history.timeline
    since = NEVER
    if isinstance(event, TargetStateChanged):
        since = _apply_state(history, event)
    elif isinstance(event, DowntimeCorrected):
        if event.ends_at >= event.starts_at:
            since = add_correction(line, event)
            (history.imported if event.imported else history.corrections).append(event)
    elif isinstance(event, MaintenanceAnnounced):
        if event.ends_at >= event.starts_at:
            known, times = line.maintenance.get(event.maintenance), (event.starts_at, event.ends_at, None)
            if known is None or (known.starts_at, known.ends_at, known.cancelled_at) != times:
                history.announced_at[event.maintenance] = int(event.announced_at)
            if known and max(known.announced_at + 1, known.in_force_until) <= event.announced_at:
                history.resumed.add(event.maintenance)
            since = announce_maintenance(line, event)
    elif isinstance(event, MaintenanceCancelled) and event.maintenance in line.maintenance:
        since = cancel_maintenance(line, event)
    elif isinstance(event, RequestsCounted) and check_count(event) is None:
        since = add_count(line, event)
    elif isinstance(event, ExclusionEvent) and check_exclusion(line, event) is None:
        since = record_exclusion(line, event)
    counted_since = line.counts[0].starts_at if line.counts else NEVER
    history.first_known = min(history.first_known, line.known_since, counted_since)
    return since


def take_back_correction(history: TargetHistory, event: DowntimeCorrected) -> None:
    """Removes a correction, if the history has it, so that it can be applied again as the latest one."""
    stated = history.imported if event.imported else history.corrections
    if event in stated:
        stated.remove(event)
        history.timeline.corrections = []
        for other in (*history.imported, *history.corrections):
            add_correction(history.timeline, other)


def _apply_state(history: TargetHistory, event: TargetStateChanged) -> int:
    ats = history.timeline.changed_at
    index = bisect_left(ats, event.at)
    replaced = int(index < len(ats) and ats[index] == event.at)
    causes = causes_of(event.because) if event.state == "down" else ()
    history.confirmed_at[index : index + replaced] = [int(event.confirmed_at)]
    history.causes[index : index + replaced] = [causes]
    history.monitors.pop(event.at, None)
    if event.state == "down" and (monitors := find_lone_monitors(event.because)):
        history.monitors[int(event.at)] = monitors
    was_down = history.timeline.states[index - 1 : index] == ["down"]
    if was_down and (stopped := {one.location for one in event.because if one.error == REPEATS_STOPPED}):
        history.expired[ats[index - 1]] = tuple(sorted(stopped))
    # An event that retracts an outage's end repeats the state "down" without its votes.
    is_repeat = was_down and not event.because
    if event.state == "down" and not is_repeat and (history.last_failure or event).at <= event.at:
        history.last_failure = event
    return record_state(history.timeline, event.at, event.state)


def forget_before(history: TargetHistory, instant: int) -> None:
    """Drops the history that is not needed for the time from `instant` on.

    Credits are held if they rest on an outage that only a monitor saw, and forgetting the outage would
    release them. So the history is also kept from the first such outage on.
    """
    line, instant = history.timeline, min([instant, *history.monitors])
    first = bisect_right(line.changed_at, instant) - 1
    while first > 0 and line.states[first] == "unmeasured":
        first -= 1  # unmeasured time may count as down if the target was down before and after it
    if first > 0:
        for values in (line.changed_at, line.states, history.confirmed_at, history.causes):
            del values[:first]
    if line.corrections and line.corrections[0].ends_at <= instant:
        later = [each for each in line.corrections if each.ends_at > instant]
        numbers = {each.number: index for index, each in enumerate(sorted(later, key=lambda c: c.number))}
        line.corrections = [
            # Renumber them, because the next correction's number is the length of this list.
            msgspec.structs.replace(each, number=numbers[each.number])
            for each in later
        ]
    del line.counts[: bisect_right(line.counts, instant, key=lambda one: one.ends_at)]
    history.corrections = [each for each in history.corrections if each.ends_at > instant]
    history.imported = [each for each in history.imported if each.ends_at > instant]
    for name in [name for name, planned in line.maintenance.items() if planned.ends_at <= instant]:
        del line.maintenance[name], history.announced_at[name]


def state_index(history: TargetHistory, at: int) -> int | None:
    ats = history.timeline.changed_at
    index = bisect_left(ats, at)
    return index if index < len(ats) and ats[index] == at else None


def causes_between(history: TargetHistory, start: int, end: int) -> set[FailureCause]:
    """The causes of every state that was in force anywhere in [start, end]."""
    ats = history.timeline.changed_at
    first, last = max(bisect_right(ats, start) - 1, 0), bisect_right(ats, end)
    return {cause for causes in history.causes[first:last] for cause in causes}


class CorrectionIndex:
    """An index of corrections by time. A target can have thousands, too many to scan for each outage."""

    def __init__(self, corrections: Iterable[DowntimeCorrected]) -> None:
        self.all = sorted(corrections, key=lambda one: one.starts_at)
        self._starts = [one.starts_at for one in self.all]
        self._latest_ends = list(accumulate((one.ends_at for one in self.all), max))

    def between(self, start: int, end: int) -> Iterator[DowntimeCorrected]:
        """The corrections that overlap [start, end)."""
        for index in range(bisect_right(self._latest_ends, start), bisect_left(self._starts, end)):
            if self.all[index].ends_at > start:
                yield self.all[index]


def index_staff_corrections(targets: Iterable[TargetHistory]) -> CorrectionIndex:
    return CorrectionIndex(one for target in targets for one in staff_corrections(target))


def is_corrected(history: TargetHistory, start: int, end: int) -> bool:
    """Whether a correction by staff overlaps [start, end)."""
    return any(each.ends_at > start and each.starts_at < end for each in staff_corrections(history))


def staff_corrections(history: TargetHistory) -> list[DowntimeCorrected]:
    """The corrections that people made, except empty ones and ones that only confirm a monitor's outage."""
    made = [each for each in history.corrections if each.starts_at < each.ends_at]
    if not history.monitors or history.timeline.counts:
        return made
    denials = CorrectionIndex(each for each in (*made, *history.imported) if each.state != "down")
    return [each for each in made if not _confirms(history, each, denials)]


def _confirms(history: TargetHistory, correction: DowntimeCorrected, denials: CorrectionIndex) -> bool:
    line, start, end = history.timeline, correction.starts_at, correction.ends_at
    after = bisect_right(line.changed_at, start)
    until = line.changed_at[after] if after < len(line.changed_at) else line.observed_until
    is_reported = after > 0 and line.changed_at[after - 1] in history.monitors and end <= until
    overruled = (one for one in denials.between(start, end) if one.at <= correction.at)
    return correction.state == "down" and is_reported and not any(overruled)


def is_imported(history: TargetHistory, at: int, imports: CorrectionIndex | None = None) -> bool:
    """Whether the target's change of state at `at` comes from a former monitor's imported history, and not
    from measuring. For many calls, pass an index of `history.imported` as `imports`."""
    return any(
        each.starts_at <= at < each.ends_at or (at == each.ends_at and state_index(history, at) is None)
        for each in (imports.between(at - 1, at + 1) if imports else history.imported)
    )


def causes_of(evidence: Iterable[Evidence]) -> Causes:
    """The distinct public failure causes for the `error` texts in `evidence`."""
    return _in_order(frozenset(failure_cause(vote.error) for vote in evidence))


def failure_cause(error: str | None) -> FailureCause:
    """Maps an agent's `error` text to the cause that the public page shows."""
    if error is None:
        return FailureCause.OTHER
    by_prefix = (cause for start, cause in _CAUSES_BY_PREFIX.items() if error.startswith(start))
    return _CAUSES.get(error) or next(by_prefix, FailureCause.OTHER)


def shown_causes(causes: Iterable[FailureCause]) -> Causes:
    """The causes in the page's order. "other" is listed only if there is no more specific cause."""
    found = frozenset(causes)
    return _in_order(found - {FailureCause.OTHER} or found)


@lru_cache(maxsize=256)
def _in_order(causes: frozenset[FailureCause]) -> Causes:
    return tuple(cause for cause in FailureCause if cause in causes)
