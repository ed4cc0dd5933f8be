"""The portal's routes with one customer's incidents and maintenance."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from typing import Annotated

from fastapi import APIRouter, Depends, Query
from msgspec.structs import asdict, replace

from garant.choices import Language
from garant.client.status.incidents import IncidentOutage
from garant.client.status.maintenance import Phase
from garant.client.status.own_incidents import OwnIncident, OwnIncidents, OwnMaintenance
from garant.errors import NotFound, Unavailable
from garant.time import MINUTE, parse_instant
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import NEVER
from services.status.impact.outages import find_outages
from services.status.page.content.model import Incident, PostMortem, Update, in_every_language
from services.status.page.content.scope import complete_incident
from services.status.page.history.maintenance import NO_TEXT, find_announced, planned_maintenance
from services.status.page.history.projection import PageProjection
from services.status.page.history.target_name import name_of_target
from services.status.page.history.target_outages import find_recovery, is_planned_downtime
from services.status.page.incidents.customers import (
    affected_targets,
    incident_targets,
    local_dates,
    used_targets,
)
from services.status.page.text_watcher import TextWatcher
from services.status.registry.targets.target_view import TargetViews
from shared.calendar import local_date
from shared.clock import Clock
from shared.web.api import AnyId

_MAX_CACHED = 50_000
_Milliseconds = Annotated[int, Query(description="Milliseconds since the epoch")]


class _Customer:
    """A copy of an account's subscriptions. Create it in a thread: it waits for the replica's lock. The event
    loop must not wait for a lock."""

    def __init__(self, replica: JournalReplica, account: str) -> None:
        with replica.reading() as histories:
            self._subscriptions = [
                (replace(one, targets=deepcopy(one.targets)), histories[number].terms.zone)
                for number, ids in replica.ids_of(account).items()
                for one in (histories[number].subscriptions[name] for name in ids.subscriptions)
            ]
        self.all_targets = {target for one, _ in self._subscriptions for target in all_targets(one)}

    def targets_between(self, start: int, end: int, removed: Mapping[str, int]) -> set[str] | None:
        """The targets in use at any time from `start` to `end` (ms); None if no subscription runs then."""
        used = (
            used_targets(one, local_date(start, zone), local_date(end, zone), local_dates(removed, zone))
            for one, zone in self._subscriptions
        )
        running = [targets for targets in used if targets is not None]
        return set[str]().union(*running) if running else None

    def uses(self, target: str, start: int, end: int, removed: Mapping[str, int]) -> bool:
        return target in (self.targets_between(start, end, removed) or ())


def own_incident_routes(
    projection: PageProjection,
    views: TargetViews,
    written: TextWatcher,
    replica: JournalReplica,
    clock: Clock,
) -> APIRouter:
    """The portal's incident routes, for `add_portal_routes`. They are coroutines, because the projection
    belongs to the event loop."""
    routes = APIRouter(tags=["incidents"])
    cached: dict[tuple[str, str], tuple[object, int, list[IncidentOutage]]] = {}

    def read_customer(account: AnyId) -> _Customer:
        return _Customer(replica, account)

    of_account = Depends(read_customer)

    def all_incidents() -> tuple[Incident, ...]:
        if not written.known:
            raise Unavailable("The incidents have not been read yet. Try again in a minute.")
        return written.texts.incidents + written.texts.private_incidents

    def name_targets(targets: Iterable[str]) -> dict[str, str]:
        return {target: name_of_target(projection.state, target) or target for target in sorted(targets)}

    async def list_outages(incident: Incident, target: str, now: int) -> list[IncidentOutage]:
        """The incident's outages of one target. They are costly to find and every open page polls, so they
        are cached until the incident or the timeline changes. While the incident or an outage goes on, the
        cache also expires after a minute."""
        line = projection.state.targets[target].timeline
        scope = incident.resolved_at, incident.scope, incident.targets, incident.outage_choices
        version = scope, line.observed_until, len(line.states), len(line.corrections)
        known_version, expires_at, outages = cached.get((incident.id, target), (None, 0, []))
        if known_version != version or now >= expires_at:
            if len(cached) >= _MAX_CACHED:
                cached.clear()
            found = find_outages(projection, views, incident, now, [target], all_incidents())
            outages = [outage for outage in found if outage.is_included]
            is_over = incident.resolved_at is not None and all(outage.ends_at for outage in outages)
            cached[incident.id, target] = version, NEVER if is_over else now + MINUTE, outages
            await asyncio.sleep(0)
        return outages

    async def describe(incident: Incident, customer: _Customer, language: Language) -> OwnIncident | None:
        """The incident as the customer may see it; None if it does not concern them."""
        now = clock()
        end, scope = incident.resolved_at or now, complete_incident(projection.config, incident)
        named = incident_targets(projection.config, incident)
        used = customer.targets_between(incident.opened_at, end, scope.removed)
        chosen = {choice.target for choice in incident.outage_choices}
        candidates = customer.all_targets if named is None else customer.all_targets & (named | chosen)
        outages = []
        for target in projection.state.targets.keys() & candidates:
            for outage in await list_outages(incident, target, now):
                start, until = (
                    parse_instant(outage.starts_at),
                    outage.ends_at and parse_instant(outage.ends_at),
                )
                # An outage that outlasts the incident must not show it to the target's next customer.
                if customer.uses(target, start, min(until or now, end), scope.removed):
                    # The exclusion may be another customer's.
                    outages.append(outage.model_copy(update={"has_exclusion": False}))
        targets = {one for one in used or () if named is None or one in named}
        targets.update(outage.target for outage in outages)
        if not targets and (named is not None or used is None):
            return None

        def translate(post: Update | PostMortem) -> dict[str, object]:
            return asdict(post) | {"text": in_every_language(post.text)[language]}

        recovered = affected_targets(scope, incident.recovered_components) or frozenset()
        recovered -= affected_targets(scope, incident.components) or frozenset()
        own = {
            "incident": incident.id,
            "title": in_every_language(incident.title)[language],
            "targets": name_targets(targets),
            "recovered": name_targets(targets & recovered),
            "outages": sorted(outages, key=lambda outage: (outage.starts_at, outage.target)),
            "updates": [translate(update) for update in incident.reports],
            "post_mortem": incident.post_mortem and translate(incident.post_mortem),
        }
        return OwnIncident.model_validate(asdict(incident) | own)

    def list_maintenance(customer: _Customer, language: Language, now: int) -> Iterator[OwnMaintenance]:
        state, texts, histories = projection.state, written.texts.maintenance, {}
        for target in state.targets.keys() & customer.all_targets:
            history = state.targets[target]
            if coming := {
                name: part
                for name, part in history.timeline.maintenance.items()
                if (part.ends_at > now or find_recovery(history, name, now) == NEVER)
                and customer.uses(
                    target,
                    max(part.starts_at, now),
                    max(part.ends_at - 1, now),
                    texts.get(name, NO_TEXT).scope.removed,
                )
            }:
                histories[target] = replace(history, timeline=replace(history.timeline, maintenance=coming))
        own_targets = find_announced(histories)
        windows = planned_maintenance(projection.config, own_targets, now, state.terms, texts)
        for name, window in reversed(windows.items()):
            if window.phase in (Phase.ANNOUNCED, Phase.RUNNING) or window.awaits_recovery:
                yield OwnMaintenance(
                    title=window.title.get(language, ""),
                    text=window.text.get(language, ""),
                    starts_at=window.starts_at,
                    ends_at=window.ends_at,
                    targets=name_targets(own_targets[name]),
                    overrunning=window.overrunning,
                )

    @routes.get("/accounts/{account}/incidents")
    async def list_own_incidents(
        since: _Milliseconds = 0,
        until: _Milliseconds = NEVER,
        language: Language = "en",
        customer: _Customer = of_account,
    ) -> OwnIncidents:
        """The customer's running and upcoming maintenance, and the customer's incidents between `since` and
        `until`. An incident is listed if it was open in that range, or if an outage that staff linked to the
        incident overlaps the range."""
        incidents = []
        for incident in all_incidents():
            times = [(incident.opened_at, incident.resolved_at or NEVER)]
            times += [(one.starts_at, one.ends_at) for one in incident.outage_choices if one.included]
            if any(start < until and since <= end for start, end in times):
                brief = replace(incident, updates=incident.reports[:1], post_mortem=None)
                if own := await describe(brief, customer, language):
                    incidents.append(own)
        incidents.sort(key=lambda own: -own.opened_at)
        now, histories = clock(), projection.state.targets
        used = sorted(histories.keys() & customer.all_targets)
        return OwnIncidents(
            incidents=incidents,
            maintenance=[*list_maintenance(customer, language, now)],
            planned_down=[
                one
                for one in used
                if is_planned_downtime([histories[one]], now) and customer.uses(one, now, now, {})
            ],
        )

    @routes.get("/accounts/{account}/incidents/{incident}")
    async def show_own_incident(
        incident: AnyId, language: Language = "en", customer: _Customer = of_account
    ) -> OwnIncident:
        """An incident with all its updates. Another customer's gets the same 404 as an unknown id."""
        found = next((one for one in all_incidents() if one.id == incident), None)
        if found is None or (own := await describe(found, customer, language)) is None:
            raise NotFound("this account has no such incident")
        return own

    return routes
