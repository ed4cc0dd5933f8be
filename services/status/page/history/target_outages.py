"""A target's recent outages, and whether they are planned or make a maintenance overrun. Times are in ms."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.maintenance import Phase
from garant.time import HOUR, MINUTE
from services.audit.figures.measured_outages import MeasuredOutage, list_outages, maintenance_spans
from services.audit.figures.present_timelines import lasting_until
from services.sla.projections.measures.timeline import NEVER
from services.status.page.content.model import MaintenanceWindow
from services.status.page.history.target_history import TargetHistory
from shared.calendar import local_date
from shared.terms.versions import TermsVersions

_CLOCK_ERROR_MS = 5 * MINUTE
"""A state dated further in the future is ignored for now. An alert about it would move the target's
bookmark into the future, and so hide all outages until then."""


class CoveringMaintenance(Struct, frozen=True):
    """The maintenance in which a target is down, or that it was still down at the end of."""

    maintenance: str
    ends_at: int
    overrunning: bool


def outages_since(
    history: TargetHistory, since: int, now: int, terms: TermsVersions | None = None, corrected: bool = False
) -> list[MeasuredOutage]:
    """The target's outages that last or ended after `since`. Without `terms`, no gap counts as down.
    Corrections and imports are ignored unless `corrected` is set."""
    line = lasting_until(history.timeline if corrected else replace(history.timeline, corrections=[]), now)
    first = max(bisect_right(line.changed_at, since) - 1, 0)
    while first and line.states[first] != "up":
        first -= 1
    start = line.changed_at[first] if line.states else now
    start = line.known_since if line.corrected_until >= start else start

    def bridge_ms(at: int) -> int:
        return terms.bridge_hours(local_date(at, terms.zone)) * HOUR if terms else 0

    end = max(now, min(line.observed_until + 1, now + _CLOCK_ERROR_MS))
    outages = list_outages(line, start, end, bridge_ms, history.is_gone, history.grace_ms)
    return [one for one in outages if (one.ends_at or NEVER) > since]


def find_covering_maintenance(
    history: TargetHistory, outage: MeasuredOutage, now: int
) -> CoveringMaintenance | None:
    """The last maintenance that a target has been in during its ongoing `outage`, if the outage is planned or
    makes that maintenance overrun. A maintenance does not explain an outage that began before it."""
    begun = [
        (end, name)
        for name, one in history.timeline.maintenance.items()
        for start, end in one.spans
        if start <= now and outage.starts_at < end
    ]
    if not begun:
        return None
    ends_at, name = max(begun)
    overrunning = now >= ends_at + history.grace_ms(ends_at)
    is_planned = outage.maintenance == "within"
    return CoveringMaintenance(name, ends_at, overrunning) if overrunning or is_planned else None


def is_planned_downtime(targets: Iterable[TargetHistory], now: int) -> bool:
    """Whether any of the targets is down, and each such outage began in a maintenance and has not overrun."""
    kinds = {
        outage.maintenance
        for one in targets
        if one.timeline.states[-1:] == ["down"]
        for outage in outages_since(one, now, now, corrected=True)
    }
    return kinds == {"within"}


def find_recovery(history: TargetHistory, maintenance: str, now: int) -> int:
    """When a target that was down at the end of `maintenance` was seen up again, or NEVER if it was not yet.
    Returns 0 if it was not down then, or if another maintenance went on."""
    line = history.timeline
    part = line.maintenance[maintenance]
    index = bisect_left(line.changed_at, end := part.in_force_until)
    if not index or line.states[index - 1] == "up" or not part.starts_at < end <= now:
        return 0
    if any(since <= end < until for since, until in maintenance_spans(line)):
        return 0
    outages = outages_since(history, end - 1, now)
    return next((one.ends_at or NEVER for one in outages if one.starts_at < end), 0)


def mark_overrun(
    window: MaintenanceWindow, maintenance: str, targets: Mapping[str, TargetHistory], now: int
) -> MaintenanceWindow:
    """Adds to the window of a maintenance that has ended whether its `targets` are back up."""
    if window.phase is not Phase.DONE:
        return window
    recovered_at, overruns_at, down = 0, NEVER, set[str]()
    for target, one in targets.items():
        if up_at := find_recovery(one, maintenance, now):
            recovered_at, due_at = max(recovered_at, up_at), window.ends_at + one.grace_ms(window.ends_at)
            overruns_at = min(overruns_at, due_at if due_at <= up_at else NEVER)
            down |= {target} if up_at == NEVER else set()
    if recovered_at < NEVER:
        return replace(window, recovered_at=recovered_at, overruns_at=overruns_at)
    window = replace(window, awaits_recovery=True, still_down=frozenset(down))
    return replace(window, overrunning=now >= overruns_at, overruns_at=overruns_at)
