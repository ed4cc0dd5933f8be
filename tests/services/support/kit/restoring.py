"""Dumps support's database, and restores it as if Kafka had all its events."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Engine, Table, insert, select

from garant.events.codec import decode_event
from services.support.installation.backups.review import start_review
from services.support.tables import EVENT_OUTBOX, metadata, ticket_events
from services.support.tickets.restored_tickets import apply_lost_events
from shared.database import read_transaction, write_transaction
from shared.database.outbox_check import PublishedEvent
from shared.database.outbox_restore import take_lost_events
from tests.services.support.kit.basics import empty_tables

Dump = dict[Table, list[dict[str, Any]]]


def dump_tables(engine: Engine) -> Dump:
    with read_transaction(engine) as connection:
        return {
            table: [dict(zip(table.c.keys(), row, strict=True)) for row in connection.execute(select(table))]
            for table in metadata.sorted_tables
        }


def load_tables(engine: Engine, dump: Dump) -> None:
    empty_tables(engine)
    with write_transaction(engine) as connection:
        for table, rows in dump.items():
            if rows:
                connection.execute(insert(table), rows)


def list_published(engine: Engine) -> list[PublishedEvent]:
    """The database's events, as Kafka would have them."""
    with read_transaction(engine) as connection:
        rows = connection.execute(select(ticket_events).order_by(ticket_events.c.sequence))
        stored = [(row, row.event.encode()) for row in rows]
    return [
        PublishedEvent(row.sequence, row.recorded_at, row.recorded_at, value, decode_event(value), row.author)
        for row, value in stored
    ]


def restore(engine: Engine, dump: Dump, now: int, published: Sequence[PublishedEvent] | None = None) -> None:
    """Replaces the database with `dump`, and catches up with `published`, by default all it had."""
    published = list_published(engine) if published is None else published
    load_tables(engine, dump)
    with write_transaction(engine) as connection:
        apply_lost_events(connection, take_lost_events(connection, EVENT_OUTBOX, published))
        start_review(connection, now)
