"""Resynchronises support's database with Kafka after one of them was restored.

Support applies the ticket events that only Kafka has, and continues its numbering after Kafka's highest
numbers. Deadlines and quotas need no repair: support rereads their topics from the database's saved offsets.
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
    take_lost_events,
)
from shared.requests.support.backups import RestoreReport
from shared.settings import KafkaSettings

log = structlog.get_logger()

_TICKET = re.compile(r"T-(\d+)")
_SKIPPED_TICKETS = 10_000
"""How many ticket numbers `garant archive align` skips. If Kafka was restored too, the last numbers used are
unknown. If a new ticket reused one, a reply to the lost ticket would end up with another customer."""


def restore_at_start(kafka: KafkaSettings, engine: Engine, clock: Clock) -> None:
    """Resynchronises a database that is older than Kafka. Raises DatabaseOutOfSync if Kafka is older."""
    try:
        compare_with_log(kafka, engine, EVENT_OUTBOX, clock)
    except DatabaseBehind:
        report = restore_database(kafka, engine, clock, publishes_again=False)
        log.warning("support.database.restored", report=report)
        compare_with_log(kafka, engine, EVENT_OUTBOX, clock)


def align_stopped(kafka: KafkaSettings, home: Path) -> list[str]:
    """Runs `restore_database` on the configured database, for `garant archive align`."""
    settings = SupportSettings()
    with open_stopped_database(settings.engine_url(home), SUPPORT_DATABASE) as engine:
        report = restore_database(kafka, engine, wall_clock)
        with write_transaction(engine) as connection:
            next_numbers(connection, "tickets", _SKIPPED_TICKETS)
        return report


def pause_sign_in(home: Path, dumped_at: int, others: Sequence[str] = ()) -> None:
    """Pauses sign-in links for staff and customers until staff have reviewed the restore. Support must be
    stopped. `dumped_at` is the backup's time (ms), and `others` are the services restored with support."""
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
    """Resynchronises the database with Kafka, and returns the lines of a report. With `publishes_again`,
    events that Kafka lacks are published again, and no instance of support may be running. Raises NotAligned
    if the database has consumed events that Kafka lacks, or contradicts Kafka. The errors of `read_topic` are
    passed on too."""
    with read_transaction(engine) as connection:
        check_consumed(kafka, connection, positions, "support")
    published = list(read_published(kafka, EVENT_OUTBOX))
    with write_transaction(engine) as connection:
        lock_name(connection, "contacts")  # every transaction takes this lock before a ticket's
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
