"""A history with two outages of 32 hours in October 2026, as one agent saw them."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

from aiokafka import TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, RecordsToDelete

from garant.events import Check, Event, ProbeResult, TargetDeclared, TermsPublished
from garant.terms import BUILT_IN
from garant.time import HOUR, Instant, parse_instant
from shared.settings import KafkaSettings
from shared.topics import Topic

FIRST = parse_instant("2026-09-30T20:00:00.000Z")
SLOT = 4 * HOUR
OUTAGE = parse_instant("2026-10-10T00:00:00.000Z")
"""When the first outage begins; the second one begins ten days later."""


def events() -> Iterator[Event]:
    """The terms, the target and its probe results."""
    yield TermsPublished("t", date(2026, 1, 1), major=False, terms=BUILT_IN)
    yield TargetDeclared("shop", "Shop", 14_400, (Check("tcp:443", True),), ("zurich",), 2, 2, FIRST)
    for slot in range(FIRST, FIRST + 33 * 24 * HOUR, SLOT):
        in_outage = (slot - OUTAGE) % (10 * 24 * HOUR) < 30 * HOUR
        down = in_outage and OUTAGE <= slot < OUTAGE + 20 * 24 * HOUR
        outcome, error = ("down", "refused") if down else ("up", None)
        yield ProbeResult("shop", "tcp:443", "zurich", Instant(slot), outcome, None, error)  # type: ignore[arg-type]


async def delete_records(settings: KafkaSettings, topic: Topic, partition: int, before_offset: int) -> None:
    """Deletes a partition's first records, as a wrong retention setting does."""
    admin = AIOKafkaAdminClient(bootstrap_servers=settings.bootstrap)
    await admin.start()
    try:
        topic_partition = TopicPartition(settings.topic(topic), partition)
        await admin.delete_records({topic_partition: RecordsToDelete(before_offset)})
    finally:
        await admin.close()
