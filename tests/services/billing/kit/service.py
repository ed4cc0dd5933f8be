"""The billing service in the process of the test, and its API."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from pathlib import Path
from typing import Any

from pydantic import SecretStr

from cli.local.ports import free_port
from garant.client import send_request
from garant.events.codec import encode
from services.billing.app import serve
from services.billing.settings import BillingSettings
from shared.clock import Clock, wall_clock
from shared.settings import KafkaSettings
from shared.topics import Topic
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import UNTAXED_SELLER

TOKEN = "token-of-the-test"  # noqa: S105


class Service:
    """The API of a running service."""

    def __init__(self, port: int) -> None:
        self.port = port

    async def request(self, method: str, path: str, body: Any = None) -> Any:
        headers = {"Authorization": f"Bearer {TOKEN}"}
        url = f"http://127.0.0.1:{self.port}{path}"
        response = await asyncio.to_thread(send_request, method, url, body, headers)
        assert response.status < 400, response.text
        return response.json() if response.body else None

    async def is_ready(self) -> bool:
        try:
            url = f"http://127.0.0.1:{self.port}/ready"
            return (await asyncio.to_thread(send_request, "GET", url)).status == 200
        except OSError:
            return False

    async def granted(self, subscription: str = "S-1") -> dict[str, str]:
        balances = await self.request("GET", f"/subscriptions/{subscription}/credits")
        return {one["period"]: one["granted"] for one in balances}


def make_settings(url: str, **settings: Any) -> BillingSettings:
    given = {"issue_every_s": 3_600, "seller_file": UNTAXED_SELLER, **settings}
    return BillingSettings(database_url=SecretStr(url), port=free_port(), token=SecretStr(TOKEN), **given)


@contextlib.asynccontextmanager
async def run_service(
    kafka: KafkaSettings, url: str, home: Path, clock: Clock = wall_clock, **settings: Any
) -> AsyncIterator[Service]:
    """Runs the service in this process until the block ends."""
    keep_terms_in_billing(url)
    chosen = make_settings(url, **settings)
    task = asyncio.create_task(serve(chosen, kafka, home, clock))
    try:
        yield Service(chosen.port)
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task


async def wait_for[T](check: Callable[[], Awaitable[T]]) -> T:
    """Waits until `check` returns something true, and returns that."""
    async with asyncio.timeout(WITHIN_S):
        while True:
            if result := await check():
                return result
            await asyncio.sleep(0.1)


SUBSCRIPTION = {
    "account": "A-1",
    "subscription": "S-1",
    "deployment": "cloud",
    "targets": ["T-1"],
    "price": "1200.00",
    "term": "year",
    "starts_on": "2025-01-01",
    "language": "fr",
}


def publish(kafka: KafkaSettings, topic: Topic, values: Iterable[object]) -> None:
    """Publishes events, or bytes as they are, with the key of one account."""
    producer = ordered_producer(kafka.bootstrap)
    for value in values:
        data = value if isinstance(value, bytes) else encode(value)
        producer.send(kafka.topic(topic), key=b"A-1", value=data)
    producer.flush(20)
    producer.close()
