"""A marker file that tells `garant up`, systemd and Compose to start the receiver once a location exists."""

from __future__ import annotations

import asyncio
from pathlib import Path

from services.status.page.history.consumer import EventConsumer
from services.status.page.history.projection import PageProjection
from shared.settings import RECEIVER_MARKER

_EVERY_S = 2.0


async def keep_receiver_marker(home: Path, consumer: EventConsumer, projection: PageProjection) -> None:
    """Keeps the marker file in `home` while there are locations, until this task is cancelled."""
    marker, kept = home / RECEIVER_MARKER, None
    while True:
        if consumer.caught_up and (wanted := bool(projection.state.locations)) != kept:
            await asyncio.to_thread(marker.touch if wanted else lambda: marker.unlink(missing_ok=True))
            kept = wanted
        await asyncio.sleep(_EVERY_S)
