"""Creates topics on a broker, and reads their configuration."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from kafka import KafkaAdminClient
from kafka.admin import NewTopic

from shared.kafka.security import blocking_arguments
from shared.kafka.topic_admin import describe_layout, describe_topic_settings, topic_config
from shared.settings import KafkaSettings
from shared.topics import Topic
from tests.kit.waiting import eventually


@pytest.fixture
def empty(kafka_settings: KafkaSettings) -> Iterator[KafkaSettings]:
    """An installation without topics; those that the test creates are deleted after it."""
    yield kafka_settings
    admin = KafkaAdminClient(**blocking_arguments(kafka_settings))
    admin.delete_topics([name for name in admin.list_topics() if name.startswith(kafka_settings.prefix)])
    admin.close()


def create(settings: KafkaSettings, topic: Topic, partitions: int | None = None, **config: str) -> None:
    """Creates a topic as somebody could have done by hand; `_` stands for the dot in a setting's name."""
    admin = KafkaAdminClient(**blocking_arguments(settings))
    own = {name.replace("_", "."): value for name, value in config.items()}
    number = partitions or settings.partitions(topic)
    admin.create_topics([NewTopic(settings.topic(topic), number, 1, topic_configs=topic_config(topic) | own)])
    admin.close()
    eventually(lambda: settings.topic(topic) in describe_layout(settings).topics)


def config_of(settings: KafkaSettings, topic: Topic) -> dict[str, str]:
    name = settings.topic(topic)
    return describe_topic_settings(settings, [name])[name]
