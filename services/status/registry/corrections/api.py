"""The routes with which staff correct a measurement, exclude downtime by its cause, and withdraw an
exclusion."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Iterable, Iterator

from fastapi import APIRouter, Response
from msgspec.structs import astuple

from garant.client.status.targets import CorrectionResponse, ExclusionResponse, PreviewedCredit
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import DowntimeCorrected, DowntimeExcluded, ExclusionWithdrawn
from garant.terms import Terms
from garant.time import DAY, HOUR, MINUTE, Instant, format_instant
from services.audit.figures.present_timelines import lasting_until
from services.audit.previews.on_replica import preview_credits
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.exclusions import ExclusionEvent
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import Exclusion, Timeline, TimelineState, spans_between
from services.status.page.history.component_states import public_id
from services.status.page.history.projection import PageProjection, ProjectionState
from services.status.registry.targets.api import TargetId
from services.status.registry.targets.target_view import TargetViews, describe_exclusion
from services.status.runtime.event_publisher import (
    EventPublisher,
    confirm_applied,
    request_author,
    until_applied,
)
from shared.calendar import local_date
from shared.clock import Clock
from shared.requests.status.targets import DryRun, NewCorrection, NewExclusion
from shared.topics import UPTIME_CHANGES
from shared.web.api import AnyId, IdempotencyKey

_PATIENCE_S = 5.0


def correction_routes(
    projection: PageProjection, views: TargetViews, events: EventPublisher, clock: Clock
) -> APIRouter:
    """Builds the route that corrects. It is async, because only the event loop may read the projection."""
    routes = APIRouter(tags=["targets"])

    @routes.post(
        "/targets/{target}/corrections", status_code=201, dependencies=events.in_turn(UPTIME_CHANGES)
    )
    async def correct(target: TargetId, new: NewCorrection) -> CorrectionResponse:
        """Corrects the state of a target in the past. Uptime and credits are computed again at once."""
        views.get(target, clock())
        now = clock()
        if not new.starts_at < new.ends_at <= now + MINUTE:
            raise InvalidRequest("ends_at: it must lie after the start, and not in the future")
        history = projection.state.targets.get(target)
        stated = reversed(history.corrections if history else ())
        overlapping = (one for one in stated if one.starts_at < new.ends_at and new.starts_at < one.ends_at)
        last = next(overlapping, None)  # of overlapping corrections, the latest counts
        if last and (last.starts_at, last.ends_at, last.state) == (new.starts_at, new.ends_at, new.state):
            raise Conflict(f"{last.author} has corrected this already, at {format_instant(last.at)}")
        event = DowntimeCorrected(
            target,
            Instant(new.starts_at),
            Instant(new.ends_at),
            new.state,
            new.reason,
            request_author(),
            Instant(now),
        )
        await events.publish(event)
        known = projection.state.targets
        await until_applied(lambda: target in known and event in known[target].corrections)
        return CorrectionResponse.model_validate(event)

    return routes


def exclusion_routes(
    projection: PageProjection,
    views: TargetViews,
    replica: JournalReplica,
    events: EventPublisher,
    clock: Clock,
) -> APIRouter:
    """Builds the exclusion routes. They are async, because only the event loop may read the projection."""
    routes, in_turn = APIRouter(tags=["targets"]), events.in_turn(UPTIME_CHANGES)

    def timeline(target: str) -> Timeline:
        views.get(target, clock())
        return known.timeline if (known := projection.state.targets.get(target)) else Timeline()

    async def preview(answer: ExclusionResponse, event: ExclusionEvent, asked: DryRun) -> ExclusionResponse:
        if asked.dry_run and asked.with_credits:
            changes = await asyncio.to_thread(preview_credits, replica, [event], event.at)
            answer.credits = [*map(PreviewedCredit.model_validate, changes)]
        return answer

    @routes.post("/targets/{target}/exclusions", status_code=201, dependencies=in_turn)
    async def exclude(
        target: AnyId, new: NewExclusion, response: Response, key: IdempotencyKey = None
    ) -> ExclusionResponse:
        """Excludes the target's downtime in a past interval. The measurements are kept, and credits are
        recomputed at once. If the same exclusion is already in force, it is returned with status 200."""
        line, now, state = timeline(target), clock(), projection.state
        if not new.starts_at < new.ends_at <= now + MINUTE:
            raise InvalidRequest("ends_at: it must lie after the start, and not in the future")
        terms = state.terms.on(local_date(new.starts_at, state.terms.zone)).terms
        stated = Instant(new.starts_at), Instant(new.ends_at), _word_cause(new, terms)
        only = new.subscriptions and tuple(sorted(set(new.subscriptions)))
        id = public_id(target, key or secrets.token_hex())  # a counter would reveal others' exclusions
        for name, old in line.exclusions.items():
            is_same = (old.starts_at, old.ends_at, old.cause, old.subscriptions) == (*stated, only)
            if is_same and (name == id or old.withdrawn_at is None):
                response.status_code = 200
                return describe_exclusion(name, old, ["exists"])
        if id in line.exclusions:
            raise Conflict(f"idempotency key {key!r} was used for another request; choose a new one")
        if only:
            await asyncio.to_thread(_check_subscriptions, replica, target, only)
        fields = *stated, request_author(), Instant(now), only
        answer = describe_exclusion(id, Exclusion(*fields), _find_warnings(state, line, terms, new, now))
        event, response.status_code = DowntimeExcluded(id, target, *fields), 200 if new.dry_run else 201
        if not new.dry_run:
            await events.publish(event)
            await confirm_applied(lambda: id in timeline(target).exclusions)
        return await preview(answer, event, new)

    @routes.post("/targets/{target}/exclusions/{exclusion}/withdrawal", status_code=201, dependencies=in_turn)
    async def withdraw(
        target: AnyId, exclusion: AnyId, response: Response, asked: DryRun | None = None
    ) -> ExclusionResponse:
        """Withdraws an exclusion, so that its downtime counts again. A repeated request has status 200."""
        if (old := timeline(target).exclusions.get(exclusion)) is None:
            raise NotFound(f"{target} has no exclusion {exclusion}; `garant target exclusions` lists them")
        event = ExclusionWithdrawn(exclusion, target, request_author(), Instant(clock()))
        if old.withdrawn_at is not None or (asked and asked.dry_run):
            response.status_code = 200
            return await preview(describe_exclusion(exclusion, old), event, asked or DryRun())
        await events.publish(event)
        await confirm_applied(lambda: timeline(target).exclusions[exclusion] != old)
        return describe_exclusion(exclusion, timeline(target).exclusions[exclusion])

    return routes


def _word_cause(new: NewExclusion, terms: Terms) -> str:
    if new.clause and not any(new.clause in astuple(one.title) for one in terms.clauses):
        titles = "; ".join(one.title.pick() for one in terms.clauses) or "none"
        raise InvalidRequest(f"clause: the terms of that day have no such clause. They have: {titles}")
    if not 0 < len(cause := ": ".join(filter(None, (new.clause, new.cause)))) <= 1_000:
        raise InvalidRequest("cause: choose a clause or write the cause, in at most 1,000 characters in all")
    return cause


def _check_subscriptions(replica: JournalReplica, target: str, names: Iterable[str]) -> None:
    with replica.reading(_PATIENCE_S) as histories:
        for name in names:
            found = [one.subscriptions[name] for one in histories.values() if name in one.subscriptions]
            if not any(target in all_targets(one) for one in found):
                why = f"has never used {target}" if found else "is not known to the SLA service"
                raise InvalidRequest(f"subscriptions: {name} {why}; `garant subscription list` lists them")


def _find_warnings(
    state: ProjectionState, line: Timeline, terms: Terms, new: NewExclusion, now: int
) -> Iterator[str]:
    start, end = new.starts_at, new.ends_at
    bridge_ms = state.terms.bridge_hours(local_date(start, state.terms.zone)) * HOUR
    states = {span[2] for span in spans_between(lasting_until(line, now), start, end, lambda _: bridge_ms)}
    has_failed = any(one.failed and one.starts_at < end and start < one.ends_at for one in line.counts)
    # Older history has been forgotten, so it cannot justify this warning.
    if TimelineState.DOWN not in states and not has_failed and start > now - 366 * DAY:
        yield "no_downtime"
    if not terms.clauses and not terms.binding_url:
        yield "no_clauses"
