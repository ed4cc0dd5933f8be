"""Saves a snapshot of the SLA projection on a broker."""

from __future__ import annotations

import asyncio

from garant.events import ClockAdvanced
from garant.events.codec import encode_state
from services.sla.projections.engine.history import STATE_VERSION, History, extend_digest
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.sla_snapshots import Snapshot
from services.sla.runtime.state_store import StateStore
from shared.kafka.publish import service_broker
from shared.settings import KafkaSettings
from shared.topics import SLA_STATE
from tests.services.audit.kit.example_journal import journal, october_with_outages

RECORDS = journal([*october_with_outages(), ("2026-11-02T08:00:00.000Z", ClockAdvanced())])
SAVED = 5
"""The snapshot has the entries up to this offset: the outage credit is before it, the month after it."""


def save_snapshot(settings: KafkaSettings, *, changed: bool = False) -> None:
    """Saves the snapshot of partition 0 as the SLA service does; `changed` as after another history."""
    projection = SlaProjection(History())
    for record in RECORDS[: SAVED + 1]:
        projection.apply(record.offset, record.value or b"")
    if changed:
        projection.history.digest = extend_digest(projection.history.digest, b"")

    async def save() -> None:
        broker = service_broker(settings, "sla")
        await broker.start()
        try:
            store = StateStore(settings, SLA_STATE, STATE_VERSION, 0)
            pieces = await store.write_compressed(broker, encode_state(Snapshot(projection.history)))
            await store.write_manifest(broker, pieces, SAVED)
        finally:
            await broker.stop()

    asyncio.run(save())
