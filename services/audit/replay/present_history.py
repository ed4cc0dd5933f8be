"""The history of a journal partition as it is now: its last snapshot, the journal after it, and the events
that are published but not recorded yet."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import chain

from aiokafka.errors import KafkaError as AsyncKafkaError
from kafka.errors import KafkaError

from garant.events import (
    ClockAdvanced,
    EmittedEvent,
    Event,
    RulesCorrected,
    SubscriptionChanged,
    SubscriptionStarted,
)
from garant.events.codec import Undecodable, decode_event, encode, encode_entry
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.journal import KafkaJournal, has_reached_rules
from services.sla.runtime.journal_routing import JournalRoutes, account_of, read_routes
from services.sla.runtime.sla_snapshots import restore_history
from shared.kafka.blocking_reader import (
    BrokerUnreachable,
    OffsetLookup,
    Record,
    open_reader,
    partition_offsets,
    read_topic,
)
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS, TERMS_EVENTS, UPTIME_CHANGES, Topic


class PresentHistories:
    """Reads the up-to-date history of each journal partition, using the Kafka connection `reader`. Raises
    JournalMissing, and the errors of `read_topic`."""

    def __init__(self, settings: KafkaSettings, reader: OffsetLookup) -> None:
        self._journal = KafkaJournal(settings)
        self.partitions = range(len(self._journal.partition_sizes()))
        self._settings = settings.model_copy(update={"account_partitions": len(self.partitions)})
        self.reader = reader
        self._routes: JournalRoutes = read_routes(self._settings)
        self._subscription_records = list(read_topic(settings, SUBSCRIPTION_EVENTS, reader=reader))
        self._uptime_partitions = partition_offsets(settings, UPTIME_CHANGES, reader=reader)[UPTIME_CHANGES]

    def has_reached_rules(self, version: int) -> bool:
        """Whether the SLA service runs rules `version` or later."""
        return has_reached_rules(self._journal, version)

    def partition_of(self, account: str | None, published_in: int = -1) -> int:
        """The journal partition that has the events of an account."""
        return self._routes.partitions_for(SUBSCRIPTION_EVENTS, published_in, account)[0]

    def partitions_depending_on(self, targets: set[str]) -> set[int]:
        """The partitions with a subscription that has one of these targets at any time."""
        return {
            self.partition_of(event.account, record.partition)
            for record in (self._subscription_records if targets else ())
            if isinstance(event := _decode(record), SubscriptionStarted | SubscriptionChanged)
            and isinstance(event.targets, tuple)
            and not targets.isdisjoint(event.targets)
        }

    def subscribed_targets(self) -> dict[tuple[str, str], set[str]]:
        """Returns each subscription's past, present and future targets, by (account, subscription)."""
        targets: dict[tuple[str, str], set[str]] = {}
        for event in map(_decode, self._subscription_records):
            if isinstance(event, SubscriptionStarted | SubscriptionChanged) and isinstance(
                event.targets, tuple
            ):
                targets.setdefault((event.account, event.subscription), set()).update(event.targets)
        return targets

    def read(self, partition: int, now: int) -> tuple[SlaProjection, int]:
        """Returns the projection of a partition at `now` (ms), and how many of its events the journal has not
        recorded yet. Ticket events count only once they are recorded."""
        projection = SlaProjection(restore_history(self._settings, partition))
        history = projection.history
        for record in self._journal.read_partition(partition, history.position + 1):
            projection.apply(record.offset, record.value or b"")
        of_accounts = (
            record
            for record in self._subscription_records
            if record.offset >= _next_offset(history, SUBSCRIPTION_EVENTS, record.partition)
            and self.partition_of(account_of(record.value), record.partition) == partition
        )
        waiting = chain(
            self._unrecorded(history, TERMS_EVENTS, (0,)),
            self._unrecorded(history, UPTIME_CHANGES, self._uptime_partitions),
            of_accounts,
        )
        events = [event for record in waiting if (event := _decode(record)) is not None]
        # If the partition lacks the marker, the SLA service will record it before anything else.
        for event in (RulesCorrected(), *events, ClockAdvanced()):
            apply_event(projection, event, now)
        return projection, len(events)

    def _unrecorded(self, history: History, topic: Topic, partitions: Iterable[int]) -> list[Record]:
        starts = {number: _next_offset(history, topic, number) for number in partitions}
        records = read_topic(self._settings, topic, starts, self.reader)
        return sorted(records, key=lambda record: record.timestamp_ms)


@contextmanager
def open_histories(settings: KafkaSettings) -> Iterator[PresentHistories]:
    """Connects to Kafka and yields a `PresentHistories`. Kafka errors in the block become OperatorError."""
    try:
        with open_reader(settings) as reader:
            yield PresentHistories(settings, reader)
    except (KafkaError, AsyncKafkaError) as error:  # snapshots are read with the other client
        raise BrokerUnreachable(f"Kafka at {settings.bootstrap} cannot be read: {error}") from error


def apply_event(projection: SlaProjection, event: Event, now: int) -> list[EmittedEvent]:
    """Applies an event as if the journal recorded it at `now` (ms), and returns the events that it causes."""
    entry = encode_entry(now, encode(event))
    return [emitted for emitted, _ in projection.apply(projection.history.position + 1, entry)]


def _next_offset(history: History, topic: Topic, partition: int) -> int:
    return history.sources.get(f"{topic.name}/{partition}", -1) + 1


def _decode(record: Record) -> Event | None:
    try:
        return decode_event(record.value or b"")
    except Undecodable:
        return None
