"""The topics of format 1, on a broker or in a backup."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Protocol

from cli.archive.kafka_records import KafkaPartition
from cli.archive.record_files import ArchivedRecord
from cli.archive.write_archive import HISTORY
from garant.errors import OperatorError
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.topic_admin import open_admin
from shared.settings import KafkaSettings
from shared.topics import BILLING_CREDITS, JOURNAL, PROBE_TARGETS, Topic

OLD_TOPICS = tuple(topic for topic in HISTORY if topic not in (BILLING_CREDITS, PROBE_TARGETS))
"""The topics to convert. Snapshot topics are left out, because snapshots are computed again."""
_GROUPS = ("uptime", "promises", "billing", "support", "notify")
Ranges = Mapping[Topic, Mapping[int, tuple[int, int]]]


class NotConverted(OperatorError):
    """Data of format 1 cannot be converted. It is unchanged, and the message says what to do."""


class OldTopics(Protocol):
    """A reader of the format 1 topics. Its methods raise an OperatorError if something cannot be read."""

    @property
    def ranges(self) -> Ranges:
        """The first offset and the end offset of each partition, by topic and partition number."""

    def read(self, topic: Topic, partition: int, start: int = 0) -> Iterator[ArchivedRecord]:
        """Yields the records of a partition from offset `start` on."""

    def check_unchanged(self) -> None:
        """Raises NotConverted if records have arrived since `ranges` was read, or may still arrive."""


class OldKafka:
    """Reads the format 1 topics from a broker. Raises NotConverted if one of them is missing."""

    def __init__(self, settings: KafkaSettings, *, is_copy: bool = False) -> None:
        self._settings, self._is_copy = settings, is_copy
        self.ranges: Ranges = partition_offsets(settings, *OLD_TOPICS)
        if missing := [settings.topic(topic) for topic in (JOURNAL, *OLD_TOPICS) if not self.ranges[topic]]:
            raise NotConverted(
                f"There is no topic {missing[0]} at {settings.bootstrap}. Set GARANT_KAFKA_BOOTSTRAP and "
                "GARANT_KAFKA_PREFIX as the old services had them, and sign in as a super user."
            )

    def read(self, topic: Topic, partition: int, start: int = 0) -> Iterator[ArchivedRecord]:
        first, end = self.ranges[topic][partition]
        if start >= end:  # nothing to read, so do not open a connection
            return iter(())
        return KafkaPartition(self._settings, topic, partition, first, end).read(start, end)

    def check_unchanged(self) -> None:
        if self._is_copy:  # a broker that has just started still lists the members that it last saw
            return
        settings = self._settings
        with open_admin(settings) as admin:
            names = {name for name, _ in admin.list_consumer_groups()} & set(map(settings.group, _GROUPS))
            signs = [
                f"the consumer group {group.group} has members"
                for group in admin.describe_consumer_groups(sorted(names))
                if group.members
            ]
        signs += [
            f"{settings.topic(topic)} has got new records"
            for topic, found in partition_offsets(settings, *OLD_TOPICS).items()
            if any(end != self.ranges[topic][number][1] for number, (_, end) in found.items())
        ]
        if signs:
            raise NotConverted(
                f"The old installation still runs: {signs[0]}. Stop its services, its agents and your own "
                "producers, wait a minute, and run this again."
            )
