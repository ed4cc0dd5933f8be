"""Planned maintenance as people see it: one entry for all the components and targets that it concerns."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import groupby

from msgspec.structs import replace

from garant.client.status.maintenance import Phase
from garant.terms import Terms
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import NEVER, PlannedMaintenance
from services.status.page.content.config import PageConfig
from services.status.page.content.model import (
    Exclusion,
    MaintenanceText,
    MaintenanceWindow,
    Scope,
    in_every_language,
)
from services.status.page.content.scope import complete_maintenance
from services.status.page.history.component_states import public_id
from services.status.page.history.target_history import TargetHistory
from services.status.page.history.target_outages import mark_overrun
from shared import calendar
from shared.terms.rules import excludes_maintenance, terms_of_month
from shared.terms.versions import TermsVersions

NO_TEXT = MaintenanceText({}, {}, NEVER)


def find_announced(
    targets: Mapping[str, TargetHistory], only: str | None = None
) -> dict[str, dict[str, TargetHistory]]:
    """The targets for which each maintenance, or `only` one, was announced, by the id that the events use."""
    announced: dict[str, dict[str, TargetHistory]] = {}
    for target, history in targets.items():
        own = history.timeline.maintenance
        for name in own if only is None else own.keys() & {only}:
            announced.setdefault(name, {})[target] = history
    return announced


def planned_maintenance(
    config: PageConfig,
    targets: Mapping[str, Mapping[str, TargetHistory]],
    now: int,
    terms: TermsVersions,
    texts: Mapping[str, MaintenanceText],
    choose: Callable[[Scope], Iterable[str]] = lambda scope: scope.targets,
) -> dict[str, MaintenanceWindow]:
    """Every maintenance, newest first, with its phase at `now` (ms). The result and `texts` are keyed like
    `targets`, which comes from `find_announced`. If the times differ between targets, the entry shows the
    first start, the last end, and the time of the latest announcement. Only the targets that `choose` takes
    from a maintenance's scope count, and a maintenance without any is left out."""
    found = {}
    for name, announced in targets.items():
        text = texts.get(name, NO_TEXT)
        scope = complete_maintenance(config, text.scope, announced)
        chosen = set(choose(scope))
        by_target = {target: one for target, one in announced.items() if target in chosen}
        if histories := by_target.values():
            # Thousands of targets usually have the same times, which need to be combined only once.
            parts = [part for part, _ in groupby(one.timeline.maintenance[name] for one in histories)]
            announced_at = max(one.announced_at[name] for one in histories)
            window = combine_parts(name, parts, tuple(scope.components), announced_at, now, terms, text)
            window = replace(window, scope=scope, resumed=any(name in one.resumed for one in histories))
            found[name] = mark_overrun(window, name, by_target, now)
    return dict(sorted(found.items(), key=lambda one: (-one[1].starts_at, one[1].id)))


def combine_parts(
    name: str,
    parts: list[PlannedMaintenance],
    components: tuple[str, ...],
    announced_at: int,
    now: int,
    terms: TermsVersions,
    text: MaintenanceText,
) -> MaintenanceWindow:
    """The maintenance `name` at `now` (ms), from its `parts`: its times for each target."""
    starts_at = min(part.starts_at for part in parts)
    taking_place = [part for part in parts if not _is_cancelled(part)]
    ends_at = max((part.in_force_until for part in taking_place), default=max(x.ends_at for x in parts))
    if not taking_place:
        phase = Phase.CANCELLED
    elif now < starts_at:
        phase = Phase.ANNOUNCED
    else:
        phase = Phase.RUNNING if now < ends_at else Phase.DONE
    notices = {one for part in taking_place for one in part.notices if one[0] >= part.starts_at}
    counted = merge_overlaps(one[:2] for one in notices if not _is_excluded(one[0], one[2], terms))
    return MaintenanceWindow(
        public_id("maintenance", name),
        components,
        starts_at,
        ends_at,
        announced_at,
        phase,
        bool(taking_place) and not counted,
        in_every_language(text.title) if text.title else {},
        in_every_language(text.text) if text.text else {},
        announced_at > text.announced_at,
        _exclusion_at(starts_at, terms),
        text.edited_at if taking_place else max(part.cancelled_at or 0 for part in parts),
        first_announced_at=text.announced_at,
        counted=() if counted == merge_overlaps(one[:2] for one in notices) else tuple(counted),
    )


def _is_cancelled(part: PlannedMaintenance) -> bool:
    """Whether the maintenance was cancelled before it began. A later cancellation only moves its end."""
    return part.cancelled_at is not None and part.cancelled_at <= part.starts_at


def _is_excluded(starts_at: int, notice_ms: int, terms: TermsVersions) -> bool:
    """Whether a maintenance is excluded from downtime: the terms of its month must allow that, and it must
    have been announced early enough."""
    uptime = terms_at(starts_at, terms).uptime
    return uptime is not None and excludes_maintenance(uptime.maintenance, notice_ms)


def _exclusion_at(starts_at: int, terms: TermsVersions) -> Exclusion:
    """Returns how much maintenance the terms exclude from downtime, if it begins at `starts_at` (ms)."""
    if (uptime := terms_at(starts_at, terms).uptime) is None:
        return "no promise"
    return "all" if uptime.maintenance.limit is None else "limited"


def terms_at(instant: int, terms: TermsVersions) -> Terms:
    """The terms for the instant's month, or for its quarter or year if that is judged as a whole."""
    month = calendar.month_of(calendar.local_date(instant, terms.zone))
    return terms_of_month(terms.as_promised().on, month).terms


def is_running(targets: Iterable[TargetHistory], now: int) -> bool:
    """Whether any of the targets is under maintenance at `now` (ms)."""
    every = (part for target in targets for part in target.timeline.maintenance.values())
    return any(start <= now < end for part in every for start, end in part.spans)
