"""The route that previews credits. Previews run in worker processes, so that they delay no status page."""

from functools import partial
from typing import Any

from fastapi import APIRouter, Response

from services.audit.previews.credit_preview import preview_texts
from services.audit.replay.worker_answer import compute_json
from shared.clock import Clock
from shared.requests.status.previews import PreviewedEvents
from shared.settings import KafkaSettings


def credit_preview_routes(kafka: KafkaSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["previews"])

    @routes.post("/previews/credits", response_model=dict[str, Any])
    async def preview_events(body: PreviewedEvents) -> Response:
        """The changes to credits that these events would cause. Nothing is published."""
        preview = await compute_json(kafka, partial(preview_texts, kafka, body.events, clock()))
        return Response(preview, media_type="application/json")

    return routes
