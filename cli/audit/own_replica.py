"""Lets a command answer from the journal in Kafka where it cannot ask the status service."""

from collections.abc import Iterator
from contextlib import contextmanager

from cli.local.find_broker import connect_kafka
from garant.errors import InvalidRequest, NotFound, OperatorError
from services.audit.replay.follow_journal import read_checkpoints
from services.audit.replay.past_journal import PastJournal, replay_into_replica
from services.audit.replay.replica import JournalReplica
from services.sla.runtime.journal import KafkaJournal
from shared.runtime import logs


@contextmanager
def open_replica(as_of: int | None = None) -> Iterator[JournalReplica]:
    """Yields a replica like the status service's, of the present or of the time `as_of` (ms). What the
    service would refuse in the block becomes an OperatorError."""
    logs.configure()
    journal = KafkaJournal(kafka := connect_kafka())
    try:
        if as_of is None:
            yield replay_into_replica(journal, saved=read_checkpoints(kafka))
        else:
            yield replay_into_replica(PastJournal(journal, as_of))
    except (InvalidRequest, NotFound) as error:
        raise OperatorError(str(error)) from None
