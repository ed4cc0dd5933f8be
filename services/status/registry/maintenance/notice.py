"""Finds the time of a maintenance that a change leaves, or has left, without the notice that the terms need.
Times are in ms."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Engine, Row

from garant.events import MaintenanceAnnounced
from garant.terms import Maintenance
from services.audit.previews.credit_preview import ComingOutage
from services.sla.projections.measures.credit_amounts import clip, cut_out, total_ms
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import (
    PlannedMaintenance,
    TimelineState,
    change_maintenance,
    spans_between,
)
from services.status.page.history.maintenance import terms_at
from services.status.page.history.projection import ProjectionState
from services.status.page.maintenance_texts import read_changes
from shared.database import read_transaction
from shared.terms.rules import excludes_maintenance
from shared.terms.versions import TermsVersions

Spans = list[tuple[int, int]]


def preview_notice(
    state: ProjectionState, announcements: list[MaintenanceAnnounced], now: int
) -> tuple[list[ComingOutage], bool]:
    """Returns the time that `announcements` would add without enough notice for some plan, and whether
    they would change which past time is excluded."""
    counted, changes_past = [], False
    for event in announcements:
        old = state.targets[event.target].timeline.maintenance[event.maintenance]
        new, added = change_maintenance(old, event), Spans()
        for rule in _list_rules(event.starts_at, state.terms):
            before, after = _excluded(old, rule), _excluded(new, rule)
            added += _without(new.spans, after + _without(old.spans, before))
            changes_past |= clip(before, 0, now) != clip(after, 0, now)
        counted += [(event.target, start, end) for start, end in merge_overlaps(added)]
    return counted, changes_past


async def find_unreviewed(engine: Engine, state: ProjectionState) -> dict[str, int]:
    """Finds the maintenance that lost its notice under an earlier release, and that staff have not reviewed.

    Returns, by id, the longest downtime (ms) that this causes for one of its targets. A change that was
    stored after a maintenance's end is its review. Raises DBAPIError.
    """
    lost = sorted(_find_lost_downtime(state), key=lambda one: total_ms(one[2]))

    def read() -> dict[str, list[Row[Any]]]:
        with read_transaction(engine) as connection:
            return read_changes(connection, {name for name, _, _ in lost})

    changes = await asyncio.to_thread(read) if lost else {}
    return {name: total_ms(down) for name, end, down in lost if all(one.at <= end for one in changes[name])}


def _find_lost_downtime(state: ProjectionState) -> Iterator[tuple[str, int, Spans]]:
    for history in state.targets.values():
        line = history.timeline
        for name, part in line.maintenance.items():
            if part.keeps_notice or (kept := replace(part, keeps_notice=True)).notices == part.notices:
                continue
            excused = [
                (one.starts_at, one.ends_at)
                for one in line.exclusions.values()
                if one.withdrawn_at is None and one.subscriptions is None
            ]
            lost = Spans()
            for rule in _list_rules(part.starts_at, state.terms):
                excluded = [span for one in line.maintenance.values() for span in _excluded(one, rule)]
                lost += _without(_excluded(kept, rule), excluded + excused)
            down = [
                (since, until)
                for start, end in merge_overlaps(lost)
                for since, until, seen in spans_between(line, start, end, lambda _: 0)
                if seen is TimelineState.DOWN
            ]
            if down:
                yield name, part.in_force_until, down


def _list_rules(at: int, terms: TermsVersions) -> list[Maintenance]:
    """The rules of the plans that exclude maintenance at the instant `at`, one for each length of notice."""
    rules = (one.uptime.maintenance for one in terms_at(at, terms).of_all_plans() if one.uptime)
    return list({rule.notice_hours: rule for rule in rules if rule.excluded}.values())


def _excluded(part: PlannedMaintenance, rule: Maintenance) -> Spans:
    return merge_overlaps(one[:2] for one in part.notices if excludes_maintenance(rule, one[2]))


def _without(spans: Spans, holes: Spans) -> Spans:
    for start, end in holes:
        spans = cut_out(spans, start, end)
    return spans
