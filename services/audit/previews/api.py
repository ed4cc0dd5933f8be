"""The route that previews credits. Previews run in worker processes, so that they delay no status page."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from fastapi import APIRouter, Response

from garant.errors import Unavailable
from services.audit.previews.credit_preview import encode_preview, preview_texts
from services.audit.replay.worker_processes import ProcessKilled, run_tasks
from shared.clock import Clock
from shared.requests.status.previews import PreviewedEvents
from shared.settings import KafkaSettings

_THREADS = ThreadPoolExecutor(2, "preview")
"""Each thread waits for one worker process. Further previews wait for their turn, and hold no thread."""


def credit_preview_routes(kafka: KafkaSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["previews"])

    @routes.post("/previews/credits", response_model=dict[str, Any])
    async def preview_events(body: PreviewedEvents) -> Response:
        """The changes to credits that these events would cause. Nothing is published."""
        return await answer_from_worker(kafka, partial(preview_texts, kafka, body.events, clock()))

    return routes


async def answer_from_worker(kafka: KafkaSettings, preview: Callable[[], object]) -> Response:
    """Calls `preview` in a worker process, and answers with its result as JSON. Raises InvalidRequest if it
    cannot decode its input, and Unavailable if it cannot read the journal or finish."""
    results = run_tasks([partial(encode_preview, kafka, preview)], 2, (encode_preview.__module__,))
    try:
        (_, content), _ = await asyncio.wrap_future(_THREADS.submit(lambda: list(results)))
    except ProcessKilled as error:
        raise Unavailable(str(error)) from None
    return Response(content, media_type="application/json")
