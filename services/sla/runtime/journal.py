"""The interface of a journal that can be replayed, and its implementation on Kafka."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Protocol

from garant.errors import OperatorError
from services.sla.runtime.journal_entries import RULES
from shared.kafka.blocking_reader import Record, partition_offsets, read_partition
from shared.settings import KafkaSettings
from shared.topics import JOURNAL


class Journal(Protocol):
    """A journal that can be replayed, either from Kafka or from an archive.

    Every partition is a complete history and begins at offset 0, without gaps. Instances are pickled, because
    each partition may be replayed by a process of its own: they hold settings, not connections or open files.
    """

    def partition_sizes(self) -> dict[int, int]:
        """Returns how many records each partition has now. Raises JournalMissing if there is no journal."""

    def read_partition(self, partition: int, start: int = 0) -> Iterator[Record]:
        """Yields the records of `partition` in order, from offset `start` to its present end.

        Raises an OperatorError if one of them is missing or damaged.
        """


class JournalMissing(OperatorError):
    """The Kafka cluster or the archive has no journal."""


class KafkaJournal:
    def __init__(self, settings: KafkaSettings) -> None:
        self.settings = settings

    def partition_sizes(self) -> dict[int, int]:
        offsets = partition_offsets(self.settings, JOURNAL)[JOURNAL]
        if not offsets:
            raise JournalMissing(
                f"There is no topic {self.settings.topic(JOURNAL)} at {self.settings.bootstrap}. Set "
                "GARANT_KAFKA_BOOTSTRAP and GARANT_KAFKA_PREFIX as the services have them."
            )
        return {partition: end for partition, (_, end) in sorted(offsets.items())}

    def read_partition(self, partition: int, start: int = 0) -> Iterator[Record]:
        return read_partition(self.settings, JOURNAL, partition, start)


def has_reached_rules(journal: Journal, version: int) -> bool:
    """Whether the SLA service runs rules `version` or later. The last entry in journal partition 0 decides,
    and an empty partition counts as yes. Raises the errors of `journal`.

    Check this before publishing events that must take effect together, as a batch. An older service would
    apply them one by one, and publish credit revisions that a replay under the current rules does not give.
    """
    last = journal.read_partition(0, max(journal.partition_sizes()[0] - 1, 0))
    return all(int(entry.headers.get(RULES, 1)) >= version for entry in last)
