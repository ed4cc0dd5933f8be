"""The topics on a broker: compares them with the registry, and creates those that are missing."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from typing import Any

from kafka import KafkaAdminClient
from kafka.admin import ConfigResource, ConfigResourceType, NewTopic
from kafka.errors import (
    ClusterAuthorizationFailedError,
    InvalidReplicationFactorError,
    TopicAlreadyExistsError,
    TopicAuthorizationFailedError,
    UnknownTopicOrPartitionError,
    for_code,
)
from msgspec import Struct

from garant.errors import OperatorError
from garant.time import DAY
from shared.kafka.permissions import Access
from shared.kafka.security import SECURITY_GUIDE, blocking_arguments, identity
from shared.kafka.topic_policy import fit_to_policy
from shared.locales.plurals import plural
from shared.runtime.unconverted import describe_unconverted_topics
from shared.settings import KafkaSettings
from shared.topics import MAX_RECORD_BYTES, TOPICS, Topic

SEGMENT_BYTES = 50 * 1024 * 1024
"""The segment size of compacted topics: the smallest that Confluent Cloud accepts. Kafka never compacts the
active segment, which by default grows to 1 GiB or for a week."""
_KNOWN_S = 10.0
"""How many seconds it may take until every broker knows a newly created topic."""
_SET_ON_TOPIC = 1
"""The protocol's number for a setting that is the topic's own, not a default of the broker."""


class TopicMismatch(OperatorError):
    """A topic exists, but its number of partitions or its format differs from the registry's."""


class TopicsMissing(OperatorError):
    """Topics are missing, and we may not create them."""


class TooFewBrokers(OperatorError):
    """The configured replication factor is higher than the number of brokers."""


class TopicLayout(Struct, frozen=True):
    """A topic's layout on the broker. `replication` is the lowest replica count among its partitions."""

    partitions: int
    replication: int


class BrokerLayout(Struct, frozen=True):
    """The number of `brokers`, and the existing topics that we may describe, by their names on the broker."""

    brokers: int
    topics: dict[str, TopicLayout]
    forbidden: tuple[str, ...] = ()  # the topics that we may not describe, whether they exist or not


def topic_config(topic: Topic, replication: int = 1) -> dict[str, str]:
    """The broker's settings for a topic of the registry. With three replicas or more, a record is
    acknowledged only once a majority of them has it. By default one replica is enough, so a single failed
    disk could lose the record."""
    config = {
        "cleanup.policy": "compact" if topic.compacted else "delete",
        "retention.ms": "-1" if topic.kept_ms is None else str(topic.kept_ms),
        "retention.bytes": "-1",
        "message.timestamp.type": "LogAppendTime" if topic.append_time else "CreateTime",
        "max.message.bytes": str(MAX_RECORD_BYTES),
    }
    if topic.compacted:
        config |= {
            "min.cleanable.dirty.ratio": "0.2",
            "segment.bytes": str(SEGMENT_BYTES),
            "segment.ms": str(DAY),
        }
    if replication >= 3:
        config["min.insync.replicas"] = str((replication + 1) // 2)
    return config


def new_topic(settings: KafkaSettings, topic: Topic) -> Any:
    return NewTopic(
        settings.topic(topic),
        settings.partitions(topic),
        settings.replication,
        topic_configs=topic_config(topic, settings.replication),
    )


@contextmanager
def open_admin(settings: KafkaSettings) -> Iterator[Any]:
    """Opens a Kafka admin client, for managing topics and permissions. Raises KafkaError."""
    with closing(KafkaAdminClient(**blocking_arguments(settings))) as admin:
        yield admin


def create_topics(settings: KafkaSettings, topics: Sequence[Topic], *, only_check: bool = False) -> None:
    """Creates `topics`, leaving out optional settings that the broker refuses. With `only_check`, it only
    validates them. Raises TopicsRefused before any topic is created, and KafkaError."""
    with open_admin(settings) as admin:
        requests = fit_to_policy(admin, [new_topic(settings, topic) for topic in topics])
        if not only_check:
            admin.create_topics(requests)


def ensure_topics(settings: KafkaSettings, access: Access | None = None) -> list[str]:
    """Creates the registry's missing topics, and returns their names. On a secured broker, a service checks
    only the topics in its `access`, because it may not describe the others.

    Creates nothing if it raises: TopicMismatch if a topic has a different partition count (keys would move),
    TooFewBrokers if the replicas outnumber the brokers, TopicsRefused if the broker's policy refuses the
    topics, or TopicsMissing if we may not create them. Without `access`, missing optional topics never cause
    TopicsMissing by themselves.
    """
    wanted = access.topics if access is not None and settings.secured else TOPICS
    layout = describe_layout(settings, wanted)
    _check_partitions(settings, layout, wanted)
    missing = [topic for topic in wanted if settings.topic(topic) not in layout.topics]
    try:
        if missing:
            create_topics(settings, missing)
    except TopicAlreadyExistsError:
        # Another instance has created them just now, perhaps with other settings.
        _check_partitions(settings, describe_layout(settings, wanted), wanted)
    except (TopicAuthorizationFailedError, ClusterAuthorizationFailedError) as error:
        if access is None and all(topic.optional for topic in missing):
            return []  # as after an upgrade; the service that needs such a topic reports it
        raise may_not_create(settings, missing) from error
    except InvalidReplicationFactorError as error:
        raise too_few_brokers(settings, layout.brokers) from error
    return [settings.topic(topic) for topic in missing]


def _check_partitions(settings: KafkaSettings, layout: BrokerLayout, topics: Sequence[Topic]) -> None:
    for topic in topics:
        found = layout.topics.get(settings.topic(topic))
        if found is not None and found.partitions != settings.partitions(topic):
            raise TopicMismatch(_other_partitions(settings, topic, found.partitions))


def describe_layout(settings: KafkaSettings, topics: Sequence[Topic] = TOPICS) -> BrokerLayout:
    """How many brokers there are, and the topics that exist and that we may describe. Raises KafkaError, and
    TopicMismatch for topics that must be converted first."""
    with open_admin(settings) as admin:
        if problem := describe_unconverted_topics(admin.list_topics(), settings.prefix):
            raise TopicMismatch(problem)
        described = admin.describe_topics([settings.topic(topic) for topic in topics])
        brokers = len(admin.describe_cluster()["brokers"])
    return BrokerLayout(
        brokers,
        {
            topic["topic"]: TopicLayout(
                len(topic["partitions"]), min(len(one["replicas"]) for one in topic["partitions"])
            )
            for topic in described
            if topic["error_code"] == 0
        },
        tuple(one["topic"] for one in described if one["error_code"] == TopicAuthorizationFailedError.errno),
    )


def layout_problems(
    settings: KafkaSettings, layout: BrokerLayout, topics: Sequence[Topic] = TOPICS
) -> list[str]:
    """Lists the differences between the topics and the settings, a line each: wrong partition counts, too few
    replicas, or too few brokers."""
    short_of_replicas = [
        topic
        for topic in topics
        if (found := layout.topics.get(settings.topic(topic))) is None
        or found.replication < settings.replication
    ]
    too_few = bool(short_of_replicas) and settings.replication > layout.brokers
    lines = [str(too_few_brokers(settings, layout.brokers))] if too_few else []
    for topic in topics:
        found = layout.topics.get(settings.topic(topic))
        if found is None:
            continue
        if found.partitions != settings.partitions(topic):
            lines.append(_other_partitions(settings, topic, found.partitions))
        if found.replication < settings.replication and not too_few:  # else more replicas are impossible
            lines.append(
                f"Topic {settings.topic(topic)} has {found.replication} replicas, the settings ask for "
                f"{settings.replication}. Add replicas with kafka-reassign-partitions.sh, or set "
                f"GARANT_KAFKA_REPLICATION to {found.replication} to accept that."
            )
    return lines


def too_few_brokers(settings: KafkaSettings, brokers: int) -> TooFewBrokers:
    return TooFewBrokers(
        f"GARANT_KAFKA_REPLICATION is {settings.replication}, but the Kafka at {settings.bootstrap} has "
        f"{brokers} {plural(brokers, 'broker')}. Start more brokers, or set "
        f"GARANT_KAFKA_REPLICATION to {brokers} at most. No topic was created."
    )


def may_not_create(settings: KafkaSettings, missing: Sequence[Topic]) -> TopicsMissing:
    """Builds the error for `missing` topics that we may not create, with the command that creates them."""
    return TopicsMissing(
        f"Topics are missing, and {identity(settings)} may not create them: "
        f"{', '.join(settings.topic(topic) for topic in missing)}. Run `garant platform topics apply` "
        f"as an administrator first; {SECURITY_GUIDE}."
    )


def _other_partitions(settings: KafkaSettings, topic: Topic, count: int) -> str:
    return (
        f"Topic {settings.topic(topic)} has {count} partitions, the settings ask for "
        f"{settings.partitions(topic)}. Set GARANT_KAFKA_TARGET_PARTITIONS / "
        "GARANT_KAFKA_ACCOUNT_PARTITIONS to what exists: changing the number would move keys to other "
        "partitions and split their history."
    )


def change_topic_settings(settings: KafkaSettings, wanted: Mapping[str, Mapping[str, str]]) -> None:
    """Replaces the settings of each topic in `wanted`. The broker resets any setting that is left out to its
    default. Raises the client library's error with the broker's reason."""
    with open_admin(settings) as admin:
        answer = admin.alter_configs(
            [ConfigResource(ConfigResourceType.TOPIC, name, dict(own)) for name, own in wanted.items()]
        )
    for code, message, _, name in answer.resources:
        if code:
            raise for_code(code)(f"{name}: {message}")


def describe_topic_settings(
    settings: KafkaSettings, names: Sequence[str], *, only_own: bool = False
) -> dict[str, dict[str, str]]:
    """The broker's settings for each topic in `names`. With `only_own`, settings that come from the broker's
    defaults are left out.

    Waits for a topic that was just created, as not every broker knows it at once. Raises the client library's
    error if the broker cannot describe a topic.
    """
    if not names:
        return {}
    deadline = time.monotonic() + _KNOWN_S
    with open_admin(settings) as admin:
        while True:
            try:
                return _topic_settings(admin, names, only_own)
            except UnknownTopicOrPartitionError:
                if time.monotonic() >= deadline:
                    raise
            time.sleep(0.1)


def _topic_settings(admin: Any, names: Sequence[str], only_own: bool) -> dict[str, dict[str, str]]:
    found = {}
    for answer in admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, name) for name in names]):
        for code, message, _, name, entries in answer.resources:
            if code:
                raise for_code(code)(f"{name}: {message}")
            found[name] = {
                setting: value
                for setting, value, _, source, *_ in entries
                if not only_own or source == _SET_ON_TOPIC
            }
    return found
