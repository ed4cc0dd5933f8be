"""Finds transactions that stay open. Each hides all later records of its partition from readers."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import closing

from kafka import KafkaConsumer, TopicPartition
from kafka.errors import KafkaError

from shared.kafka.blocking_reader import BrokerUnreachable, OffsetLookup, partition_offsets
from shared.kafka.security import blocking_arguments
from shared.settings import KafkaSettings
from shared.topics import Topic

_ASK_AGAIN_S = 0.2


def find_open_transactions(
    kafka: KafkaSettings, topics: Sequence[Topic], wait_s: float, reader: OffsetLookup | None = None
) -> dict[tuple[Topic, int], int]:
    """Waits up to `wait_s` for open transactions on `topics` to end. Returns the partitions that are still
    blocked, each with the offset at which reading stops. Raises like `partition_offsets`."""
    readable = partition_offsets(kafka, *topics, reader=reader)
    places = {
        TopicPartition(kafka.topic(topic), number): (topic, number)
        for topic, partitions in readable.items()
        for number in partitions
    }
    try:
        with closing(KafkaConsumer(**blocking_arguments(kafka))) as consumer:  # sees past open transactions
            ends = {places[one]: end for one, end in consumer.end_offsets(list(places)).items()}
    except KafkaError as error:
        raise BrokerUnreachable(f"No Kafka broker answered at {kafka.bootstrap}: {error}") from error
    deadline = time.monotonic() + wait_s
    while True:
        stops = {(topic, number): readable[topic][number][1] for topic, number in ends}
        blocked = {place: stop for place, stop in stops.items() if stop < ends[place]}
        if not blocked or time.monotonic() >= deadline:
            return blocked
        time.sleep(_ASK_AGAIN_S)
        readable = partition_offsets(kafka, *topics, reader=reader)
