"""The part of the staff's API that is about planned maintenance: announce, change and cancel it."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from typing import Any

from fastapi import APIRouter, Response
from msgspec.structs import asdict, replace
from sqlalchemy import Connection, Engine, Row

from garant.client.status.maintenance import MaintenanceCost, MaintenanceResponse, Phase
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import MaintenanceAnnounced, MaintenanceCancelled
from garant.time import MINUTE, Instant
from services.audit.previews.on_replica import preview_credits
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import PlannedMaintenance
from services.status.page.content.api import describe_components
from services.status.page.content.model import MaintenanceText, MaintenanceWindow, Scope
from services.status.page.content.scope import complete_maintenance
from services.status.page.history.maintenance import NO_TEXT
from services.status.page.history.projection import PageProjection
from services.status.page.incidents.store import check_components
from services.status.page.maintenance_texts import plan_maintenance, read_changes, store_change
from services.status.page.subscribers.posts import find_audience
from services.status.page.text_watcher import TextWatcher
from services.status.registry.maintenance.notice import find_unreviewed, preview_notice
from services.status.runtime.event_publisher import EventPublisher, confirm_applied, until_applied
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.status.fields import InstantText
from shared.requests.status.page import MaintenancePlan, NewMaintenance, Post
from shared.targets.components import implied_targets
from shared.topics import UPTIME_CHANGES
from shared.web.api import AnyId, IdempotencyKey

_OVER = (Phase.DONE, Phase.CANCELLED)


def maintenance_routes(
    engine: Engine,
    projection: PageProjection,
    written: TextWatcher,
    replica: JournalReplica,
    events: EventPublisher,
    clock: Clock,
) -> APIRouter:
    """The routes for maintenance. They are coroutines, because the projection belongs to the event loop."""
    routes = APIRouter(tags=["maintenance"])

    def windows(only: str | None = None) -> dict[str, MaintenanceWindow]:
        return projection.planned_maintenance(clock(), written.texts.maintenance, only=only)

    def text_of(maintenance: str) -> MaintenanceText:
        return written.texts.maintenance.get(maintenance, NO_TEXT)

    def find(maintenance: str) -> MaintenanceWindow:
        window = windows(maintenance).get(maintenance)
        if window is None:
            raise NotFound(f"no maintenance {maintenance}; `garant maintenance list` lists them")
        return window

    def find_current(maintenance: str, may_overrun: bool = False) -> MaintenanceWindow:
        window = find(maintenance)
        if window.phase in _OVER and not (may_overrun and window.awaits_recovery):
            raise Conflict(f"maintenance {maintenance} is already {window.phase}")
        return window

    def parts_of(maintenance: str) -> dict[str, PlannedMaintenance]:
        """The maintenance as it was announced for each target."""
        return {
            target: planned
            for target, history in projection.state.targets.items()
            if (planned := history.timeline.maintenance.get(maintenance)) is not None
        }

    def repeat(maintenance: str, at: int) -> list[MaintenanceAnnounced]:
        """The events that announce the maintenance again at `at` (ms), with the times that it has."""
        return [
            MaintenanceAnnounced(target, maintenance, *map(Instant, (one.starts_at, one.ends_at, at)))
            for target, one in parts_of(maintenance).items()
        ]

    async def respond(found: Mapping[str, MaintenanceWindow]) -> list[MaintenanceResponse]:
        """Builds the API's response for each maintenance in `found`, with its texts as they were written."""
        changes = await asyncio.to_thread(_read, engine, found)
        lost, now = await find_unreviewed(engine, projection.state), clock()
        restorable = {
            name
            for history in projection.state.targets.values()
            for name, one in history.timeline.maintenance.items()
            if one.cancelled_at is not None and one.ends_at > now
        }
        return [
            MaintenanceResponse.model_validate(
                asdict(window)
                | {"maintenance": name, "changes": changes[name]}
                | {"title": text_of(name).title, "text": text_of(name).text}
                | {"targets": window.scope.hidden, "component_details": describe_components(window.scope)}
                | {"counted": _describe_times(window.counted), "lost_ms": lost.get(name, 0)}
                | {"can_restore": name in restorable and window.phase in _OVER}
                | dict(find_audience(changes[name]))
            )
            for name, window in found.items()
        ]

    async def write(change: Callable[[Connection], Any]) -> Any:
        found = await asyncio.to_thread(_write, engine, change)
        written.check_soon()
        return found

    async def publish(announcements: Collection[MaintenanceAnnounced]) -> None:
        """Publishes a maintenance's times. Call it only once `written` has the texts."""

        def is_applied(event: MaintenanceAnnounced) -> bool:
            history = projection.state.targets.get(event.target)
            part = history.timeline.maintenance.get(event.maintenance) if history else None
            return part is not None and _has_times(part, event) and part.cancelled_at is None

        for event in announcements:
            await events.publish(event)
        await confirm_applied(lambda: all(map(is_applied, announcements)))

    async def announce(maintenance: str, targets: Collection[str], plan: MaintenancePlan, at: int) -> None:
        times = Instant(plan.starts_at), Instant(plan.ends_at), Instant(at)
        await publish([MaintenanceAnnounced(target, maintenance, *times) for target in targets])

    @routes.get("/maintenance")
    async def list_() -> list[MaintenanceResponse]:
        """The maintenance of the last 13 months and all that is planned, the latest first."""
        return await respond(windows())

    @routes.get("/maintenance/{maintenance}")
    async def show(maintenance: AnyId) -> MaintenanceResponse:
        """One maintenance."""
        return (await respond({maintenance: find(maintenance)}))[0]

    @routes.post("/maintenance", status_code=201, dependencies=events.in_turn(UPTIME_CHANGES))
    async def plan(
        new: NewMaintenance, response: Response, key: IdempotencyKey = None
    ) -> MaintenanceResponse:
        """Announces maintenance, and notifies the chosen audience. With a component, it is on the status page
        and in its feeds. Without one it is private: only the customers of its targets see it."""
        scope = scope_of_plan(projection, new)
        if new.ends_at <= clock():
            raise InvalidRequest("ends_at: this time is in the past")
        name, at, is_new = await write(partial(plan_maintenance, plan=new, now=clock(), key=key, scope=scope))
        await until_applied(lambda: name in written.texts.maintenance)
        targets = sorted(text_of(name).scope.targets or scope.targets)
        # On a retry, some targets may have been announced already, and moved or cancelled since.
        known = parts_of(name)
        if clock() - at > MINUTE:  # A late retry must not count the notice period from the first attempt.
            at = clock()
        await announce(name, [one for one in targets if one not in known], new, at)
        response.status_code = 201 if is_new else 200
        return await show(name)

    @routes.put("/maintenance/{maintenance}", dependencies=events.in_turn(UPTIME_CHANGES))
    async def change(maintenance: AnyId, new: MaintenancePlan) -> MaintenanceResponse:
        """Changes a maintenance's texts and times, also while it overruns. New times are announced to the
        audience in the request, and only added time needs its own notice. New texts alone notify nobody. A
        request that changes the times or sets an audience also decides who is told of the start and end. To
        change components or targets, cancel the maintenance and plan another."""
        window, parts = find_current(maintenance, may_overrun=True), parts_of(maintenance)
        # An earlier change may have reached Kafka for only some of the targets.
        moved = [target for target, part in parts.items() if not _has_times(part, new)]
        if window.phase in _OVER:  # It may have been ended early, so its end need not be the announced one.
            moved = [] if _has_times(window, new) else list(parts)
        if moved and new.ends_at <= clock():
            raise InvalidRequest("ends_at: this time is in the past; cancel the maintenance to end it now")
        chooses = moved or not new.model_fields_set.isdisjoint(Post.model_fields)
        if chooses or not _has_texts(text_of(maintenance), new):
            changed = partial(store_change, maintenance=maintenance, action="changed")
            await write(partial(changed, now=clock(), plan=new, audience=new if chooses else None))
            await until_applied(lambda: _has_texts(text_of(maintenance), new))
        if moved:
            await announce(maintenance, moved, new, clock())
        return await show(maintenance)

    @routes.delete("/maintenance/{maintenance}", dependencies=events.in_turn(UPTIME_CHANGES))
    async def cancel(
        maintenance: AnyId, notify_subscribers: bool = True, notify_customers: bool = False
    ) -> MaintenanceResponse:
        """Cancels maintenance, or ends it now if it has begun."""
        find_current(maintenance)
        now, audience = (
            clock(),
            Post(notify_subscribers=notify_subscribers, notify_customers=notify_customers),
        )
        await write(
            partial(store_change, maintenance=maintenance, action="cancelled", now=now, audience=audience)
        )
        for target, part in parts_of(maintenance).items():
            # An earlier attempt may have reached Kafka for only some of the targets.
            if part.cancelled_at is None or part.cancelled_at > now:
                await events.publish(MaintenanceCancelled(target, maintenance, Instant(now)))
        await until_applied(lambda: windows()[maintenance].phase in _OVER)
        return await show(maintenance)

    @routes.post("/maintenance/{maintenance}/restore", dependencies=events.in_turn(UPTIME_CHANGES))
    async def restore(maintenance: AnyId, audience: Post) -> MaintenanceResponse:
        """Undoes the cancellation or early end of a maintenance, which keeps its notice, and announces it
        again. A repeated request changes nothing."""
        window, parts, now = find(maintenance), parts_of(maintenance), clock()
        again = [one for one in repeat(maintenance, now) if parts[one.target].cancelled_at is not None]
        if window.phase in _OVER and all(one.ends_at <= now for one in again):
            raise Conflict(f"the planned end of maintenance {maintenance} has passed; plan another")
        if again:
            changed = partial(store_change, maintenance=maintenance, action="changed")
            await write(partial(changed, now=now, audience=audience))
            await publish(again)
        return await show(maintenance)

    @routes.post("/maintenance/{maintenance}/review", dependencies=events.in_turn(UPTIME_CHANGES))
    async def review(maintenance: AnyId, exclude: bool) -> MaintenanceResponse:
        """Decides on the downtime in `lost_ms`. With `exclude`, the time that was announced early enough is
        excluded again, and credits are recalculated. Otherwise the downtime and its credits stand."""
        if not (await show(maintenance)).lost_ms:
            raise Conflict(f"maintenance {maintenance} has been reviewed already, or needs no review")
        for target, part in parts_of(maintenance).items() if exclude else ():
            if part.spans:
                times = map(Instant, (part.starts_at, part.in_force_until, part.announced_at))
                await events.publish(MaintenanceAnnounced(target, maintenance, *times))
        await write(partial(store_change, maintenance=maintenance, action="changed", now=clock()))
        return await show(maintenance)

    @routes.get("/maintenance/{maintenance}/cost")
    async def cost(
        maintenance: AnyId, starts_at: InstantText | None = None, ends_at: InstantText | None = None
    ) -> MaintenanceCost:
        """What new times would cost. Without times, what it would cost to exclude `lost_ms` again."""
        window, now = find(maintenance), clock()
        start, end = Instant(starts_at or window.starts_at), Instant(ends_at or window.ends_at)
        if end <= start and (starts_at or ends_at):
            raise InvalidRequest("ends_at: it must end after it begins")
        changed = [replace(one, starts_at=start, ends_at=end) for one in repeat(maintenance, now)]
        added, changes_past = preview_notice(projection.state, changed, now)
        coming = [(target, max(since, now), until) for target, since, until in added if until > now]
        totals = Counter[str]()
        if coming or changes_past:
            for one in await asyncio.to_thread(preview_credits, replica, changed, now, coming=coming):
                totals[one.currency] += one.difference
        credits = {currency: amount for currency, amount in sorted(totals.items()) if amount}
        counted = _describe_times(merge_overlaps(one[1:] for one in added))
        return MaintenanceCost.model_validate({"counted": counted, "credits": credits})

    return routes


def scope_of_plan(projection: PageProjection, new: NewMaintenance) -> Scope:
    """Returns what a new maintenance concerns. Raises InvalidRequest for a wrong component or target."""
    config, state = projection.config, projection.state
    components = {one.id: one.targets for one in config.components}
    check_components(new.components, components)
    if not new.components and not new.targets:
        raise InvalidRequest(
            f"components: choose targets, or the affected components: {', '.join(components)}"
        )
    if unknown := set(new.targets).difference(state.targets, state.configured, state.declared):
        raise InvalidRequest(f"targets: not known: {', '.join(unknown)}; `garant target list` lists them")
    # The page shows such a target as under maintenance, but the text may be meant for its customers only.
    if public := config.targets.intersection(new.targets).difference(
        *(components[id] for id in new.components)
    ):
        raise InvalidRequest(f"targets: on the status page: {', '.join(public)}; choose their components too")
    implied = implied_targets((components[id] for id in new.components), new.targets)
    return complete_maintenance(config, Scope(), implied.union(new.targets))


def _read(engine: Engine, maintenance: Iterable[str]) -> dict[str, list[Row[Any]]]:
    with read_transaction(engine) as connection:
        return read_changes(connection, list(maintenance))


def _write(engine: Engine, write: Callable[[Connection], Any]) -> Any:
    with write_transaction(engine) as connection:
        return write(connection)


def _has_times(
    known: PlannedMaintenance | MaintenanceWindow, new: MaintenancePlan | MaintenanceAnnounced
) -> bool:
    return (known.starts_at, known.ends_at) == (new.starts_at, new.ends_at)


def _describe_times(spans: Iterable[tuple[int, int]]) -> list[dict[str, int]]:
    return [{"starts_at": start, "ends_at": end} for start, end in spans]


def _has_texts(text: MaintenanceText, plan: MaintenancePlan) -> bool:
    return (text.title, text.text) == (plan.title, plan.text)
