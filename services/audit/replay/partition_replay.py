"""Replays the partitions of a journal with the code that the SLA service runs, on all cores.

Each partition is a complete history, so the partitions are replayed independently.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from msgspec import Struct

from garant.client.status.late_facts import LateFact
from garant.events import EmittedEvent
from garant.events.codec import decode_entry_with_event
from services.audit.replay.worker_processes import CORES, run_tasks
from services.sla.late_facts.facts import Facts
from services.sla.late_facts.finder import find_late_facts
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection

if TYPE_CHECKING:  # a file is replayed without a Kafka client
    from services.sla.checkpoints.check import CheckedCheckpoints, CheckpointCheck
    from services.sla.checkpoints.credit_revisions import Applied
    from services.sla.runtime.journal import Journal
    from shared.settings import KafkaSettings

BATCH = 500
"""How many entries are replayed before their events are yielded."""
_WORTH_A_PROCESS = 20_000
"""The fewest entries that justify another process. Replaying this many takes as long as starting one: 1 s."""


class Replayed(Struct, frozen=True):
    """The progress of a partition's replay since the previous report. The first report has no entries."""

    partition: int
    entries: int
    events: Sequence[bytes]
    """The emitted events, encoded exactly as they are published."""
    position: int
    """The offset of the last entry that was applied, -1 before the first."""
    digest: bytes
    """The running digest after these events."""
    checkpoints: CheckedCheckpoints | None = None
    """The result of checking the checkpoints, if requested. Only a partition's last report has it."""
    late: tuple[list[LateFact], str] | None = None
    """How events that were recorded late changed the results, and the time zone for showing that. None if
    there are no such events. Set only at the end of a replay from the beginning."""


def new_history(partition: int) -> History:
    """Returns the state of a partition before its first entry."""
    return History(partition=partition)


def replay_partitions(
    journal: Journal,
    remaining: Mapping[int, int],
    begin: Callable[[int], History] = new_history,
    processes: int | None = None,
    checkpoints_at: KafkaSettings | None = None,
    with_late: bool = True,
) -> Iterator[tuple[int, Replayed | None]]:
    """Replays partitions. `remaining` maps each partition to the number of entries left to replay.

    Yields (partition, progress), and (partition, None) when a partition is done. Partitions are interleaved,
    but each stays in order. `begin` returns a partition's starting state. A replay from the beginning also
    checks the checkpoints in the Kafka cluster `checkpoints_at`, and with `with_late` reports the effects of
    events recorded late. Raises JournalCorrupted, ProcessKilled, and the errors of `journal` and `begin`.
    """
    partitions = sorted(remaining)
    replay = _replay_partition if checkpoints_at is None else partial(_replay_and_check, checkpoints_at)
    tasks = [partial(replay, journal, partition, begin, with_late) for partition in partitions]
    processes = processes or useful_processes(len(tasks), sum(remaining.values()))
    for number, replayed in run_tasks(tasks, processes):
        yield partitions[number], replayed


def useful_processes(tasks: int, entries: int) -> int:
    """Returns how many processes are worth starting to replay `entries` entries split into `tasks` tasks."""
    return max(1, min(CORES, tasks, entries // _WORTH_A_PROCESS))


def _replay_and_check(
    settings: KafkaSettings,
    journal: Journal,
    partition: int,
    begin: Callable[[int], History],
    with_late: bool,
) -> Iterator[Replayed]:
    from services.sla.checkpoints.check import check_checkpoints  # needs the Kafka client

    history = begin(partition)
    with check_checkpoints(settings, history) as check:
        yield from _replay_partition(journal, partition, lambda _: history, with_late, check)
    yield Replayed(partition, 0, (), history.position, history.digest, check.result)


def _replay_partition(
    journal: Journal,
    partition: int,
    begin: Callable[[int], History],
    with_late: bool,
    check: CheckpointCheck | None = None,
) -> Iterator[Replayed]:
    history = begin(partition)
    yield Replayed(partition, 0, (), history.position, history.digest)
    facts = (check.facts if check else Facts()) if with_late and history.position < 0 else None
    for entries, emitted in replay_batches(journal, history, check.applied if check else None, facts):
        events = [data for _, data in emitted]
        yield Replayed(partition, entries, events, history.position, history.digest)
    if facts and (late := find_late_facts(facts, history)):
        yield Replayed(partition, 0, (), history.position, history.digest, late=(late, history.terms.zone))


def replay_batches(
    journal: Journal,
    history: History,
    applied: Applied | None = None,
    facts: Facts | None = None,
) -> Iterator[tuple[int, list[tuple[EmittedEvent, bytes]]]]:
    """Applies the journal entries that follow `history`, and yields (entry count, emitted events) for each
    batch of up to 500. Each entry is also added to `facts` and passed to `applied`."""
    projection = SlaProjection(history)
    records = journal.read_partition(history.partition, history.position + 1)
    while batch := list(islice(records, BATCH)):
        emitted: list[tuple[EmittedEvent, bytes]] = []
        for record in batch:
            entry = decode_entry_with_event(record.value or b"")
            emitted += (caused := projection.apply(record.offset, record.value or b"", entry))
            if facts is not None:
                facts.add_record(record, entry)
            if applied is not None:
                applied(record, entry, caused)
        yield len(batch), emitted
