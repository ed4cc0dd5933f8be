"""Planned maintenance as the public sees it: one entry for all the components that it concerns."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from garant.client.status.maintenance import Phase
from garant.terms import UptimeTerms
from services.sla.projections.measures.timeline import NEVER, PlannedMaintenance
from services.status.history.conditions import public_id
from services.status.history.target_history import TargetHistory
from services.status.history.target_outages import mark_overrun
from services.status.site.config import ComponentConfig
from services.status.site.model import Exclusion, MaintenanceText, MaintenanceWindow, in_every_language
from shared import calendar
from shared.terms.rules import excludes_maintenance, terms_of_month
from shared.terms.versions import TermsVersions

NO_TEXT = MaintenanceText({}, {}, NEVER)


def planned_maintenance(
    components: Iterable[ComponentConfig],
    targets: Mapping[str, TargetHistory],
    now: int,
    terms: TermsVersions,
    texts: Mapping[str, MaintenanceText],
) -> dict[str, MaintenanceWindow]:
    """Every maintenance of `components`, newest first, with its phase at `now` (ms). The result and `texts`
    are keyed by the maintenance id that the events use. If the times differ between targets, the entry shows
    the first start, the last end, and the time of the latest announcement."""
    announced: dict[str, list[PlannedMaintenance]] = {}
    announced_at: dict[str, int] = {}
    concerned: dict[str, dict[str, None]] = {}
    histories: dict[str, list[TargetHistory]] = {}
    for component in components:
        for target in component.targets:
            history = targets[target]
            for name, part in history.timeline.maintenance.items():
                announced.setdefault(name, []).append(part)
                histories.setdefault(name, []).append(history)
                announced_at[name] = max(announced_at.get(name, 0), history.announced_at[name])
                concerned.setdefault(name, {})[component.id] = None
    found = {
        name: _combined(
            name, parts, tuple(concerned[name]), announced_at[name], now, terms, texts.get(name, NO_TEXT)
        )
        for name, parts in announced.items()
    }
    found = {name: mark_overrun(one, name, histories[name], now) for name, one in found.items()}
    return dict(sorted(found.items(), key=lambda one: (-one[1].starts_at, one[1].id)))


def _combined(
    name: str,
    parts: list[PlannedMaintenance],
    components: tuple[str, ...],
    announced_at: int,
    now: int,
    terms: TermsVersions,
    text: MaintenanceText,
) -> MaintenanceWindow:
    starts_at = min(part.starts_at for part in parts)
    taking_place = [part for part in parts if not _is_cancelled(part)]
    ends_at = max((_ends_at(part) for part in taking_place), default=parts[0].ends_at)
    if not taking_place:
        phase = Phase.CANCELLED
    elif now < starts_at:
        phase = Phase.ANNOUNCED
    else:
        phase = Phase.RUNNING if now < ends_at else Phase.DONE
    return MaintenanceWindow(
        public_id("maintenance", name),
        components,
        starts_at,
        ends_at,
        announced_at,
        phase,
        bool(taking_place)
        and all(is_excluded(part.starts_at, part.announced_at, terms) for part in taking_place),
        in_every_language(text.title) if text.title else {},
        in_every_language(text.text) if text.text else {},
        announced_at > text.announced_at,
        exclusion_at(starts_at, terms),
        text.edited_at if taking_place else max(part.cancelled_at or 0 for part in parts),
    )


def _is_cancelled(part: PlannedMaintenance) -> bool:
    """Whether the maintenance was cancelled before it began. A later cancellation only moves its end."""
    return part.cancelled_at is not None and part.cancelled_at <= part.starts_at


def _ends_at(part: PlannedMaintenance) -> int:
    return part.ends_at if part.cancelled_at is None else min(part.ends_at, part.cancelled_at)


def is_excluded(starts_at: int, announced_at: int, terms: TermsVersions) -> bool:
    """Whether a maintenance is excluded from downtime: the terms of its month must allow that, and it must
    have been announced early enough. Times are in ms."""
    uptime = _promise_at(starts_at, terms)
    return uptime is not None and excludes_maintenance(uptime.maintenance, starts_at - announced_at)


def exclusion_at(starts_at: int, terms: TermsVersions) -> Exclusion:
    """Returns how much maintenance the terms exclude from downtime, if it begins at `starts_at` (ms)."""
    if (uptime := _promise_at(starts_at, terms)) is None:
        return "no promise"
    return "all" if uptime.maintenance.limit is None else "limited"


def _promise_at(instant: int, terms: TermsVersions) -> UptimeTerms | None:
    """The uptime promise for the instant's month, or for its quarter or year if that is judged as a whole."""
    month = calendar.month_of(calendar.local_date(instant, terms.zone))
    return terms_of_month(terms.as_promised().on, month).terms.uptime


def is_running(targets: Iterable[TargetHistory], now: int) -> bool:
    """Whether any of the targets is under maintenance at `now` (ms)."""
    every = (part for target in targets for part in target.timeline.maintenance.values())
    return any(start <= now < end for part in every for start, end in part.spans)
