"""Finds the times in which one location saw a target down, but the target stayed up because another location
saw it up. Staff record such a time as downtime with a correction, or dismiss it. Times are in ms.

The times are stored in the database, because the history does not show them and old results are not reread.
"""

from __future__ import annotations

import asyncio
import secrets
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from fastapi import APIRouter
from msgspec.structs import replace
from sqlalchemy import Engine, Row, delete, select, update

from garant.client.conditions import ConditionCase
from garant.client.status.locations import Disagreement
from garant.time import DAY, HOUR, MINUTE, SECOND
from services.audit.figures.present_timelines import REPORT_OVERDUE_MS
from services.audit.figures.reported_spans import ReportedSpan, leave_out_corrected
from services.sla.projections.measures.maintenance import excluded_time
from services.sla.projections.measures.timeline import TimelineCorrection, TimelineState, spans_between
from services.status.page.history.projection import PageProjection, ProjectionState
from services.status.registry.targets.latest_results import LONG_RUN_MS, LatestResults
from services.status.tables import disagreements
from shared.clock import Clock
from shared.conditions.declarations import Finding
from shared.database import lock_name, read_transaction, upsert_all, write_transaction
from shared.requests.status.locations import Dismissal
from shared.terms.rules import terms_of_month
from shared.web.api import Text

_KEPT_MS = 7 * DAY
"""How long a settled disagreement is stored, so that results that arrive late do not bring it back."""
_SAME_ALERT_MS = 15 * MINUTE
"""Disagreements of a location that begin within this time share an alert, as they probably share a cause."""

type _Failure = tuple[str, str, int, int]
"""The target, the location, and the start and end of the time in which a required check failed there."""


def interval_of(state: ProjectionState, target: str) -> int:
    """The target's probe interval, or 0 if the target is unknown."""
    settings = state.configured[target].event if target in state.configured else state.declared.get(target)
    return settings.interval_s * SECOND if settings else 0


def _find_failures(state: ProjectionState, results: LatestResults, now: int) -> Iterator[_Failure]:
    """Yields each long run of failures that was read in the last hour, if another location saw that check up
    for a long part of it."""
    for target, settings in (
        state.declared | {id: one.event for id, one in state.configured.items()}
    ).items():
        latest = results.of(target)
        for (location, check), run in ((key, run) for key, one in latest.items() for run in one.runs):
            if run.outcome != "down" or run.read_at < now - HOUR or run.last < now - _KEPT_MS:
                continue
            required = [one.check for one in settings.checks if one.required]
            others = (latest.get((one, check)) for one in settings.locations if one != location)
            ups = (other for one in others if one for other in one.runs if other.outcome == "up")
            is_disputed = any(min(up.last, run.last) - max(up.first, run.first) >= LONG_RUN_MS for up in ups)
            if is_disputed and location in settings.locations and (check in required or not required):
                yield target, location, run.first, run.last + settings.interval_s * SECOND


def _store(engine: Engine, failures: Sequence[_Failure]) -> Sequence[Row[Any]]:
    """Stores `failures`, and returns all rows. A failure extends the row that it overlaps, so that neither a
    restart nor a second check begins another disagreement."""
    with (write_transaction if failures else read_transaction)(engine) as connection:
        if failures:
            lock_name(connection, "disagreements")  # instances take turns
        rows, alerts, changed = defaultdict(list), defaultdict(set), {}
        for stored in connection.execute(select(disagreements)).mappings():
            rows[stored.target, stored.location].append(dict(stored))
            alerts[stored.location].add(stored.alert_at)
        for target, location, start, end in failures:
            own = rows[target, location]
            row = next((one for one in own if one["starts_at"] <= end and start <= one["ends_at"]), None)
            if row is None:
                at = next((one for one in alerts[location] if abs(one - start) <= _SAME_ALERT_MS), start)
                alerts[location].add(at)
                row = {"id": secrets.token_hex(6), "target": target, "location": location, "alert_at": at}
                row |= {"starts_at": end, "ends_at": start, "is_dismissed": False}  # both times are set below
                own.append(row)
            if start < row["starts_at"] or row["ends_at"] < end:
                row |= {"starts_at": min(start, row["starts_at"]), "ends_at": max(end, row["ends_at"])}
                changed[row["id"]] = row
        upsert_all(connection, disagreements, [*changed.values()])
        return connection.execute(select(disagreements)).all()


def _list_undecided(state: ProjectionState, row: Row[Any], now: int) -> list[ReportedSpan]:
    """The parts of a disagreement that count as uptime, and are neither corrected nor excluded."""
    if row.is_dismissed or row.target not in state.targets:
        return []
    line = state.targets[row.target].timeline
    terms_of = partial(terms_of_month, state.terms.as_promised().on)
    planned = excluded_time(line, row.starts_at, row.ends_at, state.terms.zone, terms_of)
    # Staff's corrections are left out only afterwards, so that even a short remainder is listed.
    hidden = [TimelineCorrection(0, start, end, "unmeasured", 0) for start, end in planned]
    measured = replace(line, through=line.observed_until + REPORT_OVERDUE_MS, corrections=hidden)
    spans = [
        ReportedSpan(row.target, start, end, ())
        for start, end, seen in spans_between(measured, row.starts_at, min(row.ends_at, now), lambda _: 0)
        if seen == TimelineState.UP and end - start >= LONG_RUN_MS
    ]
    return list(leave_out_corrected(spans, lambda target: state.targets[target].timeline))


def _forget(engine: Engine, ids: Sequence[str]) -> None:
    with write_transaction(engine) as connection:
        connection.execute(delete(disagreements).where(disagreements.c.id.in_(ids)))


async def find_disagreements(
    engine: Engine, state: ProjectionState, results: LatestResults, now: int
) -> list[Finding]:
    """Stores the latest disagreements, and returns one problem for each location with undecided ones. Call it
    only on the event loop. Raises DBAPIError."""
    undecided, settled = defaultdict(list), []
    for row in await asyncio.to_thread(_store, engine, [*_find_failures(state, results, now)]):
        if _list_undecided(state, row, now):
            undecided[row.location].append(row)
        elif row.ends_at < now - _KEPT_MS:
            settled.append(row.id)
    if settled:
        await asyncio.to_thread(_forget, engine, settled)
    found = []
    for location, rows in undecided.items():
        targets, stage = sorted({row.target for row in rows}), max(row.alert_at for row in rows) // SECOND
        case = ConditionCase(
            subject=location, value=len(targets), stage=stage, detail=", ".join(targets[:10])
        )
        found.append(("locations_disagree", case))
    return found


def disagreement_routes(engine: Engine, projection: PageProjection, clock: Clock) -> APIRouter:
    """Builds the routes that list and dismiss disagreements."""
    routes = APIRouter(tags=["locations"])

    def read_rows(**wanted: str) -> Sequence[Row[Any]]:
        query = select(disagreements).filter_by(**{name: value for name, value in wanted.items() if value})
        with read_transaction(engine) as connection:
            return connection.execute(query.order_by("location", "starts_at", "target")).all()

    @routes.get("/disagreements")
    async def list_disagreements(target: Text = "", location: Text = "") -> list[Disagreement]:
        """Lists the times in which a location saw a target down for over five minutes, but which count as
        uptime. To record such a time as downtime, correct it to down. Corrected time is left out."""
        return [
            Disagreement.model_validate(row._asdict() | span._asdict())
            for row in await asyncio.to_thread(read_rows, target=target, location=location)
            for span in _list_undecided(projection.state, row, clock())
        ]

    @routes.post("/disagreements/dismiss", status_code=204)
    def dismiss_disagreements(body: Dismissal) -> None:
        """Dismisses disagreements for as long as they last. Their time stays uptime."""
        with write_transaction(engine) as connection:
            lock_name(connection, "disagreements")
            connection.execute(
                update(disagreements).where(disagreements.c.id.in_(body.ids)).values(is_dismissed=True)
            )

    return routes
