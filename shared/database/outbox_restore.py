"""Resynchronises a service's event outbox with Kafka after the database or Kafka was restored.

A published event's origin header has its outbox number. A restored database would reuse numbers for other
events, which consumers would drop as duplicates. So the outbox continues after the highest number in Kafka.
If Kafka was restored, the events that it lacks are published again.

A database that has consumed events which Kafka no longer has is refused: new events could get the same
offsets, and the database would never consume them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

from sqlalchemy import Connection, Engine, Table, insert, select, update

from shared.database import (
    PUBLISHING,
    DatabaseConfig,
    allow_long_transaction,
    is_pooled,
    lock_database_file,
    lock_name,
    migrate,
    open_engine,
    translate_database_errors,
    try_lock,
    upsert,
)
from shared.database.consumer_offsets import partition_name, read_offsets
from shared.database.event_outbox import EventOutbox
from shared.database.outbox_check import DatabaseOutOfSync, PublishedEvent
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.permissions import ACCESS
from shared.settings import KafkaSettings


class NotAligned(DatabaseOutOfSync):
    """The database and Kafka could not be resynchronised. Nothing was changed."""


def check_consumed(kafka: KafkaSettings, connection: Connection, positions: Table, service: str) -> None:
    """Raises NotAligned if the database has consumed an event that Kafka does not have."""
    consumed = read_offsets(connection, positions)
    for topic, partitions in partition_offsets(kafka, *ACCESS[service].reads).items():
        for partition, (_, end) in partitions.items():
            offset = consumed.get(partition_name(topic.name, partition), -1)
            if offset >= end:
                raise NotAligned(
                    f"This {service} database is newer than Kafka: it has consumed {topic.name}/{partition} "
                    f"up to offset {offset}, which in Kafka ends at {end}. Restore a database that was "
                    "dumped before the backup of Kafka."
                )


def take_lost_events(
    connection: Connection, outbox: EventOutbox, published: Sequence[PublishedEvent]
) -> list[PublishedEvent]:
    """Returns the events that only Kafka has, in order and without duplicates, and moves the outbox's counter
    past them. Events that both have are marked as sent. Other restoring instances wait for this transaction.

    Raises NotAligned if Kafka and the database have different events under the same number.
    """
    lock_name(connection, "\0restore")  # no id holds this character
    events, sent = outbox.events.c, outbox.outbox_table.c
    last = read_counter(connection, outbox.counters, outbox.topic.name)
    known = {row.sequence: row.event for row in connection.execute(select(events.sequence, events.event))}
    unsent = set(connection.execute(select(sent.sequence).where(sent.sent_at.is_(None))).scalars())
    for one in published:
        if known.get(one.sequence, one.value.decode()) != one.value.decode():
            raise NotAligned(
                f"Event {one.sequence} in Kafka is another one than in this {outbox.service} database, so "
                "the database was used after it was restored. Restore it again, and run `garant archive "
                f"align {outbox.service}` before {outbox.service} starts."
            )
        if one.sequence in unsent:
            is_this = sent.sequence == one.sequence
            connection.execute(update(outbox.outbox_table).where(is_this).values(sent_at=one.appended_at))
    lost = {one.sequence: one for one in published if one.sequence > last}
    advance_counter(connection, outbox.counters, outbox.topic.name, lost)
    return [lost[sequence] for sequence in sorted(lost)]


def store_event(connection: Connection, outbox: EventOutbox, one: PublishedEvent, **columns: object) -> None:
    """Stores an event read from Kafka under its original number, marked as already published."""
    row = {"sequence": one.sequence, "recorded_at": one.recorded_at, "event": one.value.decode()}
    connection.execute(insert(outbox.events).values(**row, **columns))
    connection.execute(insert(outbox.outbox_table).values(sequence=one.sequence, sent_at=one.appended_at))


def publish_again(connection: Connection, outbox: EventOutbox, published: Sequence[PublishedEvent]) -> int:
    """Marks the events that Kafka lacks as unpublished, and returns how many there are. An archive copies one
    partition after another, so a restored Kafka may lack an event and still have a later one."""
    c = outbox.outbox_table.c
    sent = set(connection.execute(select(c.sequence).where(c.sent_at.is_not(None))).scalars())
    lacking = sent - {one.sequence for one in published}
    for sequence in lacking:
        connection.execute(update(outbox.outbox_table).where(c.sequence == sequence).values(sent_at=None))
    return len(lacking)


def read_counter(connection: Connection, counters: Table, name: str) -> int:
    """The last number that a counter has issued, or 0 if it has issued none."""
    return connection.execute(select(counters.c.last).where(counters.c.name == name)).scalar() or 0


def advance_counter(connection: Connection, counters: Table, name: str, used: Iterable[int]) -> None:
    """Raises a counter to the highest number in `used`. A counter is never lowered."""
    if highest := max(used, default=0):
        upsert(connection, counters, {"name": name, "last": highest}, only_if=counters.c.last < highest)


def describe_restored(outbox: EventOutbox, what: str, again: int) -> str:
    """A line for the restore report. `what` says what was restored; `again` counts events to resend."""
    return f"{outbox.topic.name}: {what}, {again} events to be published again"


@contextmanager
def open_stopped_database(url: str, database: DatabaseConfig) -> Iterator[Engine]:
    """Opens and migrates the database of a stopped service. Raises NotAligned if it still runs."""
    engine = open_engine(url, database)
    try:
        migrate(engine, database, marks_new=True)
        with (
            translate_database_errors(database),
            lock_database_file(engine, database),
            engine.connect() as connection,
        ):
            if not try_lock(connection, PUBLISHING):
                raise NotAligned(
                    f"The {database.name} service still uses this database: stop all its instances."
                )
            if is_pooled(connection):
                allow_long_transaction(connection)  # behind a pooler, the lock ends with the transaction
            else:
                connection.commit()
            yield engine
    finally:
        engine.dispose()
