"""The SLA service on a real Kafka writes the marker of the corrected rules once into each partition."""

from __future__ import annotations

import asyncio
import json
import signal

from garant.events import RulesCorrected
from garant.events.codec import encode, encode_entry
from services.sla.runtime.journal_writer import now_ms
from shared.kafka.blocking_reader import read_topic
from shared.kafka.ordered_producer import OutgoingRecord, append_records
from shared.kafka.publish import service_broker
from shared.settings import KafkaSettings
from shared.topics import JOURNAL, REJECTED, TERMS_EVENTS
from tests.kit.waiting import WITHIN_S, until
from tests.services.sla.kit.service import (
    StartSla,
    produce,
    published,
    replayed,
    sla_service,
    subscription,
    values,
)


def entries(settings: KafkaSettings, partition: int) -> list[tuple[str, bool]]:
    """The type of each entry, and whether it came from a topic. Entries that only move time are left out."""
    read = (json.loads(record.value or b"") for record in read_topic(settings, JOURNAL, {partition: 0}))
    found = ((entry["event"]["type"], entry["source"] is not None) for entry in read)
    return [entry for entry in found if entry != ("ClockAdvanced", False)]


async def test_a_new_partition_begins_with_the_marker_and_no_producer_can_add_one(
    topics: KafkaSettings,
) -> None:
    partitions = range(topics.account_partitions)
    async with sla_service(topics):
        pass
    assert values(topics, JOURNAL) == []  # an archive could still be restored
    for count in (1, 2):
        async with sla_service(topics) as service:
            produce(topics, (TERMS_EVENTS, encode(RulesCorrected()), None))
            expected = count * len(partitions)
            await service.until(lambda expected=expected: len(set(values(topics, REJECTED))) == expected)
    for partition in partitions:
        assert entries(topics, partition) == [("RulesCorrected", False), *[("RulesCorrected", True)] * 2]
    assert published(topics) == replayed(topics)


async def test_a_stored_history_gets_one_marker_at_once_despite_a_crash_and_a_second_instance(
    topics: KafkaSettings, start_sla: StartSla
) -> None:
    partitions = range(topics.account_partitions)
    async with service_broker(topics, "test") as broker:
        for partition in partitions:
            entry = encode_entry(now_ms(), encode(subscription(f"S-{partition}")))
            await append_records(broker, topics.topic(JOURNAL), partition, [OutgoingRecord(entry, {})])
    crashed = start_sla("a", GARANT_FAILPOINTS="sla.journal.written")
    await asyncio.to_thread(crashed.process.wait, WITHIN_S)
    assert crashed.process.returncode == -signal.SIGKILL
    first, second = start_sla("a"), start_sla("b")
    await until(lambda: first.ready and second.ready and first.partitions() != second.partitions())
    produce(topics, (TERMS_EVENTS, b'{"type":"Last"}', None))
    await until(lambda: len(set(values(topics, REJECTED))) == len(partitions))
    for partition in partitions:
        types = [name for name, _ in entries(topics, partition)]
        assert types == ["SubscriptionStarted", "RulesCorrected", "Last"]
    await until(lambda: published(topics) == replayed(topics))
