"""Resynchronises support's database with Kafka after one of them was restored.

Kafka does not have everything that the database knew about tickets. So support only continues after the
highest numbers in Kafka, and withdraws the lost tickets that were open.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import structlog
from sqlalchemy import Connection, Engine, select

from garant.events import TicketClosed, TicketEvent, TicketOpened, TicketReopened, TicketWithdrawn
from services.support.installation.backups.review import DUMPED_AT, note_for_review, start_review
from services.support.settings import SupportSettings
from services.support.tables import EVENT_OUTBOX, SUPPORT_DATABASE, counters, positions, tickets
from services.support.tickets.full_text import index_ticket
from services.support.tickets.requester import Requester
from services.support.tickets.ticket_events import NewTicket, insert_ticket, record_event
from shared.clock import wall_clock
from shared.database import Clock, insert_missing, read_transaction, write_transaction
from shared.database.counters import next_numbers
from shared.database.outbox_check import DatabaseBehind, PublishedEvent, compare_with_log, read_published
from shared.database.outbox_restore import (
    advance_counter,
    check_consumed,
    describe_restored,
    open_stopped_database,
    publish_again,
    read_counter,
    store_event,
    take_lost_events,
)
from shared.settings import KafkaSettings

log = structlog.get_logger()

_TICKET = re.compile(r"T-(\d+)")
_SKIPPED_TICKETS = 10_000
"""If Kafka was restored too, nobody knows the numbers of the last tickets. Were one used again, a reply on
its old thread would go to another customer."""


def restore_at_start(kafka: KafkaSettings, engine: Engine, clock: Clock) -> None:
    """Resynchronises a database that is older than Kafka. Raises DatabaseOutOfSync where a person has to
    decide: Kafka is the older one, or the database has no events at all. That may be a wrong URL, which must
    not withdraw every open ticket."""
    try:
        compare_with_log(kafka, engine, EVENT_OUTBOX, clock)
    except DatabaseBehind:
        with read_transaction(engine) as connection:
            if not read_counter(connection, counters, EVENT_OUTBOX.topic.name):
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


def pause_sign_in(home: Path, dumped_at: int) -> None:
    """Gives the review of a stopped support the dump's time (ms), and pauses customers' links too."""
    database = open_stopped_database(SupportSettings().engine_url(home), SUPPORT_DATABASE)
    with database as engine, write_transaction(engine) as connection:
        start_review(connection, wall_clock())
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
        lost = take_lost_events(connection, EVENT_OUTBOX, published)
        again = publish_again(connection, EVENT_OUTBOX, published) if publishes_again else 0
        advance_counter(connection, counters, "tickets", _ticket_numbers(published))
        withdrawn = _withdraw_lost_tickets(connection, published, clock)
        start_review(connection, clock())
        for ticket in {one.event.ticket for one in lost if isinstance(one.event, TicketEvent)}:
            note_for_review(connection, "ticket.lost", clock(), ticket=ticket)
    report = [describe_restored(EVENT_OUTBOX, f"{len(lost)} events are only in Kafka", again)]
    if withdrawn:
        report.append(f"Withdrawn, because the database has lost them: {', '.join(withdrawn)}")
    return report


def _withdraw_lost_tickets(
    connection: Connection, published: Sequence[PublishedEvent], clock: Clock
) -> list[str]:
    """Withdraws the open tickets that only Kafka has, and returns their ids.

    The emails that opened them are read again and open new ones. Tickets whose ids another system has chosen
    are left to that system.
    """
    opened, open_now = dict[str, tuple[PublishedEvent, TicketOpened]](), set[str]()
    for one in published:
        match one.event:
            case TicketOpened(ticket=ticket):
                opened[ticket] = one, one.event
                open_now.add(ticket)
            case TicketReopened(ticket=ticket):
                open_now.add(ticket)
            case TicketClosed(ticket=ticket) | TicketWithdrawn(ticket=ticket):
                open_now.discard(ticket)
    known = set(connection.execute(select(tickets.c.ticket)).scalars())
    lost = [ticket for ticket in sorted(open_now - known) if _TICKET.fullmatch(ticket)]
    for ticket in lost:
        one, event = opened[ticket]
        who = Requester(event.account, None, "en", event.subscription)
        new = NewTicket(who, event.severity, event.received_at, "kafka", event.kind, ticket=ticket)
        insert_ticket(connection, new)
        store_event(connection, EVENT_OUTBOX, one, ticket=ticket)
        record_event(connection, TicketWithdrawn(event.account, ticket, clock()), clock)
        index_ticket(connection, ticket)
    return lost


def _ticket_numbers(published: Sequence[PublishedEvent]) -> list[int]:
    opened = [_TICKET.fullmatch(one.event.ticket) for one in published if isinstance(one.event, TicketOpened)]
    return [int(match[1]) for match in opened if match]
