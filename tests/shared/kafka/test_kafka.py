"""The Kafka client, where it needs help."""

from __future__ import annotations

from shared.kafka.topic_reader import open_consumer
from shared.settings import KafkaSettings


async def test_a_consumer_can_be_closed_at_once(kafka_settings: KafkaSettings) -> None:
    async with open_consumer(kafka_settings):
        pass
