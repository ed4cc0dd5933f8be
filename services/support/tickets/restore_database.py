"""Resynchronises support's database with Kafka after one of them was restored.

Support applies the ticket events that only Kafka has, and continues after the highest numbers there.
Deadlines and quotas follow when it consumes their topics from the dump's positions.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import structlog
from sqlalchemy import Engine

from garant.events import TicketOpened
from services.support.installation.backups.review import (
    DUMPED_AT,
    add_to_review,
    is_review_open,
    note_for_review,
    start_review,
)
from services.support.settings import SupportSettings
from services.support.tables import EVENT_OUTBOX, SUPPORT_DATABASE, counters, positions
from services.support.tickets.restored_tickets import apply_lost_events
from shared.clock import wall_clock
from shared.database import Clock, insert_missing, lock_name, read_transaction, write_transaction
from shared.database.counters import next_numbers
from shared.database.outbox_check import DatabaseBehind, PublishedEvent, compare_with_log, read_published
from shared.database.outbox_restore import (
    advance_counter,
    check_consumed,
    describe_restored,
    open_stopped_database,
    publish_again,
    read_counter,
    take_lost_events,
)
from shared.requests.support.backups import RestoreReport
from shared.settings import KafkaSettings

log = structlog.get_logger()

_TICKET = re.compile(r"T-(\d+)")
_SKIPPED_TICKETS = 10_000
"""If Kafka was restored too, nobody knows the numbers of the last tickets. Were one used again, a reply on
its old thread would go to another customer."""


def restore_at_start(kafka: KafkaSettings, engine: Engine, clock: Clock) -> None:
    """Resynchronises a database that is older than Kafka. Raises DatabaseOutOfSync where a person has to
    decide: Kafka is the older one, or the database has no events and is not known to be a restored one.
    That may be a wrong URL, and nobody would notice that all texts and contacts are missing."""
    try:
        compare_with_log(kafka, engine, EVENT_OUTBOX, clock)
    except DatabaseBehind:
        with read_transaction(engine) as connection:
            if not (
                read_counter(connection, counters, EVENT_OUTBOX.topic.name) or is_review_open(connection)
            ):
                raise
        report = restore_database(kafka, engine, clock, publishes_again=False)
        log.warning("support.database.restored", report=report)
        compare_with_log(kafka, engine, EVENT_OUTBOX, clock)


def align_stopped(kafka: KafkaSettings, home: Path) -> list[str]:
    """`restore_database` for `garant archive align`, on the database that the settings name."""
    settings = SupportSettings()
    with open_stopped_database(settings.engine_url(home), SUPPORT_DATABASE) as engine:
        report = restore_database(kafka, engine, wall_clock)
        with write_transaction(engine) as connection:
            next_numbers(connection, "tickets", _SKIPPED_TICKETS)
        return report


def pause_sign_in(home: Path, dumped_at: int, others: Sequence[str] = ()) -> None:
    """Opens the review of a stopped support with the dump's time (ms), and pauses customers' links too.
    `others` are the services whose databases were restored with it."""
    database = open_stopped_database(SupportSettings().engine_url(home), SUPPORT_DATABASE)
    with database as engine, write_transaction(engine) as connection:
        start_review(connection, wall_clock())
        for other in others:
            report = {"database": other, "restored_at": wall_clock(), "since": dumped_at}
            add_to_review(connection, RestoreReport.model_validate(report))
        insert_missing(connection, counters, [{"name": DUMPED_AT, "last": dumped_at}])


def restore_database(
    kafka: KafkaSettings, engine: Engine, clock: Clock, *, publishes_again: bool = True
) -> list[str]:
    """Returns what was done, in lines. Events that Kafka lacks are published again only with
    `publishes_again`, for which no instance may run. Raises NotAligned, and like `read_topic`."""
    with read_transaction(engine) as connection:
        check_consumed(kafka, connection, positions, "support")
    published = list(read_published(kafka, EVENT_OUTBOX))
    with write_transaction(engine) as connection:
        lock_name(connection, "contacts")  # before any ticket, as everybody else does
        lost = take_lost_events(connection, EVENT_OUTBOX, published)
        again = publish_again(connection, EVENT_OUTBOX, published) if publishes_again else 0
        changed = apply_lost_events(connection, lost)
        advance_counter(connection, counters, "tickets", _ticket_numbers(published))
        start_review(connection, clock())
        for ticket in changed:
            note_for_review(connection, "ticket.lost", clock(), ticket=ticket)
    return [describe_restored(EVENT_OUTBOX, f"{len(lost)} events restored from Kafka", again)]


def _ticket_numbers(published: Sequence[PublishedEvent]) -> list[int]:
    opened = [_TICKET.fullmatch(one.event.ticket) for one in published if isinstance(one.event, TicketOpened)]
    return [int(match[1]) for match in opened if match]
