"""Publishes events for the status service, and reads them as it does."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from garant.client.status.targets import UptimeStatus
from garant.events import Event, State, TargetStateChanged
from garant.time import Instant
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.projection import PageProjection
from services.status.page.history.snapshot import open_projection
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from tests.services.sla.kit.story import instant
from tests.services.status.kit.projected_page import SILENT_AFTER, changes_of, page_config

NOW = instant("2026-11-20 12:00")
UP, DOWN = UptimeStatus.UP, UptimeStatus.DOWN


class Page:
    """A page with the component "shop", and what reads its events."""

    def __init__(self, kafka: KafkaSettings, snapshot: Path, on_change: Callable[[], None]) -> None:
        self.projection: PageProjection = open_projection(
            page_config({"shop": ("app",)}), snapshot, NOW, SILENT_AFTER
        )
        self.consumer = EventConsumer(kafka, self.projection, snapshot, 0.2, lambda: NOW)
        self.running = asyncio.create_task(self.consumer.run(on_change))

    def statuses(self) -> list[UptimeStatus]:
        """What the component changed to, the oldest first."""
        return [status for _, _, status in changes_of(self.projection.site(NOW))]


@contextlib.asynccontextmanager
async def reading(
    kafka: KafkaSettings, snapshot: Path, on_change: Callable[[], None] = lambda: None
) -> AsyncIterator[Page]:
    page = Page(kafka, snapshot, on_change)
    try:
        yield page
    finally:
        assert not page.running.done(), page.running
        page.running.cancel()
        await asyncio.wait({page.running})


def changed(state: State, at: int) -> TargetStateChanged:
    return TargetStateChanged("app", Instant(at), state, Instant(at), ())


async def publish(kafka: KafkaSettings, *events: Event) -> None:
    await publish_events(kafka, events, "/garant/test")
