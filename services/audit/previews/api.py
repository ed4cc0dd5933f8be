"""The route that previews credits. Previews run in worker processes, so that they delay no status page."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from fastapi import APIRouter, Response

from garant.errors import InvalidRequest, OperatorError, Unavailable
from garant.events.codec import Undecodable, decode_event, encode
from services.audit.previews.credit_preview import preview_credits
from services.audit.replay.worker_processes import ProcessKilled, run_tasks
from shared.clock import Clock
from shared.kafka.wait import wait_for_broker
from shared.previews.credit_preview import CreditPreview
from shared.requests.status.previews import PreviewedEvents
from shared.settings import KafkaSettings

_THREADS = ThreadPoolExecutor(2, "preview")
"""Each thread waits for one worker process. Further previews wait for their turn, and hold no thread."""


def credit_preview_routes(kafka: KafkaSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["previews"])

    @routes.post("/previews/credits", response_model=dict[str, Any])
    async def preview_events(body: PreviewedEvents) -> Response:
        """The changes to credits that these events would cause. Nothing is published."""
        return await answer_from_worker(kafka, partial(_preview, kafka, body.events, clock()))

    return routes


async def answer_from_worker(kafka: KafkaSettings, preview: Callable[[], object]) -> Response:
    """Calls `preview` in a worker process, and answers with its result as JSON. Raises InvalidRequest if it
    cannot decode its input, and Unavailable if it cannot read the journal or finish."""
    results = run_tasks([partial(_encode_result, kafka, preview)], 2, (__name__,))
    try:
        (_, content), _ = await asyncio.wrap_future(_THREADS.submit(lambda: list(results)))
    except MemoryError, ProcessKilled:
        raise Unavailable("The status service's preview was cut short. Check its memory limit.") from None
    return Response(content, media_type="application/json")


def _encode_result(kafka: KafkaSettings, preview: Callable[[], object]) -> Iterator[bytes]:
    try:
        wait_for_broker(kafka.model_copy(update={"wait_s": 0.0}))
        yield encode(preview())
    except (Undecodable, OperatorError) as error:
        raise (InvalidRequest if isinstance(error, Undecodable) else Unavailable)(str(error)) from None


def _preview(kafka: KafkaSettings, events: list[str], now: int) -> CreditPreview:
    return preview_credits(kafka, [decode_event(event.encode()) for event in events], now)
