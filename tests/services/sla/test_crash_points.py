"""The SLA service is killed at each point between reading and committing: no event is lost or different.

Each start continues where the one before was killed, and saves after every batch. If events were acknowledged
after the state, or the state saved without its position, an event would be missing for ever.
"""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Iterator
from datetime import date

from msgspec.structs import replace

from garant.events import Check, Event, ProbeResult, TargetDeclared
from garant.events.codec import encode, encode_entry
from garant.time import MINUTE, Instant
from services.sla.runtime.journal_writer import now_ms
from services.sla.runtime.state_store import read_manifest
from shared.kafka.ordered_producer import OutgoingRecord, append_records
from shared.kafka.publish import publish_events, service_broker
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, SLA_STATE, UPTIME_CHANGES
from tests.kit.failpoints import POINTS
from tests.kit.waiting import WITHIN_S, until
from tests.services.sla.kit.probe_story import expected_changes
from tests.services.sla.kit.service import OCTOBER, StartSla, published, replayed, subscription, values

CRASHES = [
    *(name for name in POINTS if name.startswith("sla.uptime.")),
    *("append.sent", "append.acknowledged"),
    *(name for name in POINTS if name.startswith("sla.projection.")),
]
TARGETS, SLOTS = ("shop", "mail", "desk"), 33 * 48
SAVE_ALWAYS = {"GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S": "0.001", "GARANT_SLA_SNAPSHOT_EVERY_S": "0.001"}


def flapping() -> Iterator[Event]:
    """Targets that are down for three slots and up for three, for a month."""
    for target in TARGETS:
        yield TargetDeclared(target, target, 1_800, (Check("tcp:443", True),), ("zurich",), 2, 2, OCTOBER)
    for number in range(SLOTS):
        slot = Instant(OCTOBER + number * 30 * MINUTE)
        down = number // 3 % 2 == 1
        for target in TARGETS:
            yield ProbeResult(target, "tcp:443", "zurich", slot, "down" if down else "up", None, None)


async def test_killed_at_each_point_it_loses_nothing(topics: KafkaSettings, start_sla: StartSla) -> None:
    await publish_events(topics, [subscription(f"S-{target}", target) for target in TARGETS], "/test")
    events = list(flapping())
    part = len(events) // len(CRASHES) + 1
    for number, point in enumerate(CRASHES):
        await publish_events(topics, events[number * part : (number + 1) * part], "/test")
        service = start_sla("a", GARANT_FAILPOINTS=point, **SAVE_ALWAYS)
        await asyncio.to_thread(service.process.wait, WITHIN_S)
        assert service.process.returncode == -signal.SIGKILL, f"not killed at {point}"
    last = start_sla("a")
    expected = expected_changes(topics)
    await until(lambda: set(values(topics, UPTIME_CHANGES)) == expected)
    await until(lambda: last.ready and published(topics) == replayed(topics))
    assert published(topics)


async def test_killed_in_the_middle_of_a_large_batch_it_continues_from_there(
    topics: KafkaSettings, start_sla: StartSla
) -> None:
    """Subscriptions that began half a century ago close hundreds of months each, all in one batch."""
    starts = [replace(subscription(f"S-{number}"), starts_on=date(1970, 1, 1)) for number in range(10)]
    entries = [OutgoingRecord(encode_entry(now_ms(), encode(event)), {}) for event in starts]
    broker = service_broker(topics, "test")
    await broker.start()
    await append_records(broker, topics.topic(JOURNAL), 0, entries)
    await broker.stop()

    first = start_sla("a", GARANT_FAILPOINTS="sla.projection.saved", **SAVE_ALWAYS)
    await asyncio.to_thread(first.process.wait, WITHIN_S)
    saved = await read_manifest(topics, SLA_STATE, partition=0)
    assert saved is not None
    assert saved.position < len(entries) - 1
    start_sla("a")
    await until(lambda: published(topics) == replayed(topics))
