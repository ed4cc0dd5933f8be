"""The routes that report an incident's outages, affected customers and cost."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from itertools import groupby

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.status.incidents import AffectedCustomer, CreditShare, IncidentImpact, IncidentOutage
from garant.errors import Unavailable
from garant.time import parse_instant
from services.audit.replay.replica import JournalReplica
from services.status.impact.cost import CostCache
from services.status.impact.outages import find_outages
from services.status.page.content.model import Incident
from services.status.page.history.projection import PageProjection
from services.status.page.incidents.api import IncidentId
from services.status.page.incidents.customers import AffectedSubscription, find_affected, incident_targets
from services.status.page.incidents.outage_rule import NEAR_MS, tickets_since
from services.status.page.incidents.store import all_incidents_since, find_incident
from services.status.registry.targets.target_view import TargetViews
from shared.database import Clock, read_transaction


def impact_routes(
    engine: Engine, projection: PageProjection, views: TargetViews, replica: JournalReplica, clock: Clock
) -> APIRouter:
    """The impact routes. They are coroutines, because the projection belongs to the event loop."""
    routes, costs = APIRouter(tags=["incidents"]), CostCache(replica, clock)

    def read(incident: str) -> Incident:
        with read_transaction(engine) as connection:
            return find_incident(connection, incident)

    def read_others(incident: Incident) -> list[Incident]:
        with read_transaction(engine) as connection:
            found = all_incidents_since(connection, incident.opened_at - NEAR_MS)
        return [other for other in found if other.withdrawn_at is None]

    async def list_outages(incident: Incident) -> list[IncidentOutage]:
        outages, among = [], incident.targets if incident.is_private else [*projection.state.targets]
        others = await asyncio.to_thread(read_others, incident)
        for outage in find_outages(projection, views, incident, clock(), among, others):
            outages.append(outage)
            await asyncio.sleep(0)  # a thousand targets may have been down
        return sorted(outages, key=lambda outage: (outage.starts_at, outage.target))

    @routes.get("/incidents/{incident}/impact")
    async def show_impact(incident: IncidentId) -> IncidentImpact:
        """The incident's measured outages, other outages around that time, and the customers who use the
        incident's targets or the targets of its outages."""
        found = await asyncio.to_thread(read, incident)
        outages, customers = await list_outages(found), None
        own = [outage for outage in outages if outage.is_included]
        targets = incident_targets(projection.config, found)
        targets = None if targets is None else targets.union(outage.target for outage in own)
        starts = [parse_instant(outage.starts_at) for outage in own]
        start = min([found.opened_at, *starts])
        with suppress(Unavailable):
            end = found.resolved_at or clock()
            affected = find_affected(replica, targets, start, end, found.scope.removed)
            customers = await asyncio.to_thread(_list_customers, affected)
        return IncidentImpact(
            outages=outages, customers=customers, tickets_since=tickets_since(found, starts)
        )

    @routes.get("/incidents/{incident}/cost")
    async def show_cost(incident: IncidentId) -> list[CreditShare]:
        """The credits that would be different without the incident's outages. An outage that still lasts is
        counted as if it ended now."""
        outages = await list_outages(await asyncio.to_thread(read, incident))
        own = [outage for outage in outages if outage.is_included]
        return await costs.read(own)

    return routes


def _list_customers(subscriptions: Iterable[AffectedSubscription]) -> list[AffectedCustomer]:
    affected = sorted(subscriptions, key=lambda one: one.account)
    accounts = ((account, [*own]) for account, own in groupby(affected, lambda one: one.account))
    return [
        AffectedCustomer(
            account=account,
            subscriptions=sorted(one.subscription for one in own),
            targets=sorted({target for one in own for target in one.targets}),
        )
        for account, own in accounts
    ]
