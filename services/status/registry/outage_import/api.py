"""Plans and publishes history imported from a former monitor, as corrections. `garant outage import` and the
console first ask for the plan, and send its corrections once a person has confirmed their credits."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any

from fastapi import APIRouter, Response

from garant.client.author import current_author
from garant.errors import Conflict, InvalidRequest
from garant.events import DowntimeCorrected, ImportBatch
from garant.time import MINUTE, Instant
from services.audit.replay.worker_answer import compute_json
from services.status.page.history.projection import PageProjection
from services.status.page.history.target_history import (
    CorrectionIndex,
    TargetHistory,
    index_staff_corrections,
)
from services.status.registry.outage_import.preview import plan_and_preview
from services.status.registry.targets.target_view import TargetViews
from services.status.runtime.event_publisher import EventPublisher
from shared.clock import Clock
from shared.requests.status.previews import ObservedHistory
from shared.requests.status.targets import ImportedCorrections
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES


def import_routes(
    projection: PageProjection, views: TargetViews, events: EventPublisher, kafka: KafkaSettings, clock: Clock
) -> APIRouter:
    """Builds the import routes. They are async, because only the event loop may read the projection."""
    routes = APIRouter(tags=["targets"])

    @routes.post("/imported-corrections", status_code=204, dependencies=events.in_turn(UPTIME_CHANGES))
    async def import_corrections(body: ImportedCorrections) -> None:
        """Publishes a former monitor's history in the given order. The later of two overlapping corrections
        wins, so send one "up" for the whole period first, then the outages. Subscribers are not notified."""
        at = now = clock()
        corrected: dict[str, CorrectionIndex] = {}
        for one in body.corrections:
            views.get(one.target, now)
            if not one.starts_at < one.ends_at <= now + MINUTE:
                raise InvalidRequest("ends_at: it must lie after the start, and not in the future")
            history = projection.state.targets.get(one.target) or TargetHistory()
            if one.target not in corrected:
                corrected[one.target] = index_staff_corrections([history])
            if any(corrected[one.target].between(one.starts_at, one.ends_at)):
                raise Conflict(f"somebody has corrected {one.target} in this time; run the import again")
            # The clock of another instance may be ahead, and an outage must overrule the period around it.
            at = max([at, *(earlier.at for earlier in history.imported[-1:])])
        for one in body.corrections:
            times = Instant(one.starts_at), Instant(one.ends_at)
            author = current_author() or "api"
            batch = None if one.batch is None else ImportBatch(one.batch.id, one.batch.size)
            await events.publish(
                DowntimeCorrected(
                    one.target, *times, one.state, one.reason, author, Instant(at), imported=True, batch=batch
                )
            )
            await asyncio.sleep(0.002)  # the journal orders records of different targets by their millisecond

    @routes.post("/previews/outage-import", response_model=dict[str, Any])
    async def preview_outage_import(body: ObservedHistory) -> Response:
        """The corrections that would import this history, and their credits. Nothing is published."""
        plan = await compute_json(kafka, partial(plan_and_preview, kafka, body.spans, body.now))
        return Response(plan, media_type="application/json")

    return routes
