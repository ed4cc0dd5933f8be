"""The journal as it was at an earlier time, and a replica that has replayed it."""

from collections.abc import Collection, Iterable, Iterator
from itertools import takewhile

from msgspec import Struct

from garant.errors import InvalidRequest
from garant.events.codec import Undecodable, decode_entry
from garant.time import format_instant
from services.audit.replay.replica import JournalReplica
from services.sla.checkpoints.saved_facts import SavedPartition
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


def replay_into_replica(
    journal: Journal, partitions: Iterable[int] | None = None, saved: Collection[SavedPartition] = ()
) -> JournalReplica:
    """Replays the `partitions` of `journal`, by default all, from their beginning or their `saved` state.
    Whatever answers from the status service's replica can answer from the result. Raises JournalCorrupted,
    and the journal's errors."""
    replica, starts = JournalReplica(), {one.history.partition: one.history.position + 1 for one in saved}
    replica.restart(saved)
    with rare_collections():
        for partition in journal.partition_sizes() if partitions is None else partitions:
            for record in journal.read_partition(partition, starts.get(partition, 0)):
                replica.apply(partition, record.offset, record.value or b"", record)
    replica.problem = None
    return replica


def check_past(as_of: int, now: int) -> None:
    """Raises InvalidRequest if the time `as_of` lies after `now` (both ms)."""
    if as_of > now:
        raise InvalidRequest(f"{format_instant(as_of)} is in the future; choose a time that has passed")
