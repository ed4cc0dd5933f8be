"""The journal as it was at an earlier time, and a replica that has replayed it."""

from collections.abc import Iterable, Iterator
from itertools import takewhile

from msgspec import Struct

from garant.events.codec import Undecodable, decode_entry
from services.audit.replay.replica import JournalReplica
from services.sla.runtime.journal import Journal
from shared.kafka.blocking_reader import Record
from shared.runtime.rare_collections import rare_collections


class PastJournal(Struct, frozen=True):
    """The entries that `journal` had recorded by the time `as_of` (ms). It is a `Journal` itself."""

    journal: Journal
    as_of: int

    def partition_sizes(self) -> dict[int, int]:
        """Returns the present sizes, because the earlier ones are known only once the entries are read."""
        return self.journal.partition_sizes()

    def read_partition(self, partition: int, start: int = 0) -> Iterator[Record]:
        return takewhile(self._was_recorded, self.journal.read_partition(partition, start))

    def _was_recorded(self, record: Record) -> bool:
        try:
            return decode_entry(record.value or b"").recorded_at <= self.as_of
        except Undecodable:
            return True  # the projection says what is wrong with it


def replay_into_replica(journal: Journal, partitions: Iterable[int] | None = None) -> JournalReplica:
    """Replays the `partitions` of `journal`, by default all, from their beginning. Whatever answers from the
    status service's replica can answer from the result. Raises JournalCorrupted, and the journal's errors."""
    replica = JournalReplica()
    with rare_collections():
        for partition in journal.partition_sizes() if partitions is None else partitions:
            for record in journal.read_partition(partition):
                replica.apply(partition, record.offset, record.value or b"", record)
    replica.problem = None
    return replica
