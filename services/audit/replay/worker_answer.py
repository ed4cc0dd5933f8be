"""Computes a route's answer in a worker process, so that the work delays no status page."""

import asyncio
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from garant.client.answer import Answer
from garant.errors import InvalidRequest, OperatorError, Unavailable
from garant.events.codec import Undecodable, encode
from services.audit.replay.worker_processes import ProcessKilled, run_tasks
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings

_THREADS = ThreadPoolExecutor(2, "answer")
"""Each thread waits for one worker process. Further requests wait for their turn, and hold no thread."""


async def compute_json(kafka: KafkaSettings, work: Callable[[], object]) -> bytes:
    """Calls `work` in a worker process, and returns its result as JSON. Raises the refusals of `work`,
    InvalidRequest if it cannot decode its input, and Unavailable if it cannot read the journal or finish."""
    results = run_tasks([partial(_encode_result, kafka, work)], 2, (__name__,))
    try:
        (_, content), _ = await asyncio.wrap_future(_THREADS.submit(lambda: list(results)))
    except ProcessKilled as error:
        raise Unavailable(str(error)) from None
    return content or b""


def _encode_result(kafka: KafkaSettings, work: Callable[[], object]) -> Iterator[bytes]:
    try:
        wait_for_broker(kafka.model_copy(update={"wait_s": 0.0}))
        result = work()
    except (Undecodable, OperatorError) as error:
        raise (InvalidRequest if isinstance(error, Undecodable) else Unavailable)(str(error)) from None
    yield result.model_dump_json().encode() if isinstance(result, Answer) else encode(result)
