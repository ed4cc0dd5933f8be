"""`garant archive align`: after a restore, nothing is published under a number that was used, and nobody is
invoiced twice."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import date
from pathlib import Path

import pytest
from sqlalchemy import Engine

from cli.archive.align_database import align_database
from garant.errors import InvalidRequest
from garant.events import BillingEvent, CreditApproved, Event, TicketClosed
from garant.time import Instant
from services.billing.app import issue_and_update_gauges
from services.billing.invoices.issue import issue_through
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.subscriptions.store import record_event, set_invoice_from
from services.billing.tables import BILLING_DATABASE, CREDIT_OUTBOX, EVENT_OUTBOX
from services.billing.transfers.switch_issuer import switch_issuer
from services.support.installation.backups.review import read_review
from services.support.tables import EVENT_OUTBOX as TICKET_OUTBOX
from services.support.tables import SUPPORT_DATABASE
from services.support.tickets.requester import Requester
from services.support.tickets.restore_database import restore_at_start
from services.support.tickets.ticket_events import NewTicket, get_ticket, open_ticket
from services.support.tickets.ticket_events import record_event as record_ticket_event
from shared.database import DatabaseConfig, read_transaction, wall_clock, write_transaction
from shared.database.event_outbox import EventOutbox
from shared.database.outbox_check import DatabaseOutOfSync, compare_with_log
from shared.settings import KafkaSettings
from tests.cli.kit.archives import publish
from tests.kit.databases import SetClock, migrated_database
from tests.services.billing.kit.basics import RULES, Billing, book, credit, started

NewDatabase = Callable[[DatabaseConfig], Engine]


@pytest.fixture
def new_database(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[NewDatabase]:
    """Creates an empty database at each call; commands use the last one."""
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    with ExitStack() as opened:

        def create(config: DatabaseConfig) -> Engine:
            folder = tmp_path / str(len(list(tmp_path.iterdir())))
            folder.mkdir()
            engine = opened.enter_context(migrated_database("sqlite", folder, config))
            monkeypatch.setenv(config.setting, engine.url.render_as_string(hide_password=False))
            return engine

        yield create


def unsent(engine: Engine, outbox: EventOutbox) -> list[tuple[int, Event | BillingEvent]]:
    with read_transaction(engine) as connection:
        return [(one.sequence, one.event) for one in outbox.read_unsent(connection)]


def test_a_credit_that_was_approved_before_a_restore_is_not_approved_again(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    """Another billing system would deduct it twice, or never learn of the next one."""
    before = new_database(BILLING_DATABASE)
    revisions = credit("33.27"), credit("-4.00", total="29.27", revision=2)
    for revision in revisions:
        book(before, revision, wall_clock)
    publish(topics, before, CREDIT_OUTBOX)
    restored = new_database(BILLING_DATABASE)
    with pytest.raises(DatabaseOutOfSync, match=r"billing\.credits has event 1"):
        compare_with_log(topics, restored, CREDIT_OUTBOX, wall_clock)
    assert "billing.credits: 2 events restored from Kafka" in align_database(topics, "billing")
    compare_with_log(topics, restored, CREDIT_OUTBOX, wall_clock)
    for revision in (*revisions, credit("1.00", total="30.27", revision=3)):
        book(restored, revision, wall_clock)
    ((number, event),) = unsent(restored, CREDIT_OUTBOX)
    assert isinstance(event, CreditApproved)
    assert (number, event.revision, event.amount) == (3, 3, 1_00)


def test_events_about_credits_that_kafka_has_lost_are_published_again(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    engine = new_database(BILLING_DATABASE)
    book(engine, credit("33.27"), wall_clock)
    with write_transaction(engine) as connection:
        CREDIT_OUTBOX.mark_sent(connection, [1], wall_clock)
    assert "billing.credits: 0 events restored from Kafka, 1 events to be published again" in align_database(
        topics, "billing"
    )
    assert len(unsent(engine, CREDIT_OUTBOX)) == 1


def test_a_restored_subscription_is_invoiced_once_somebody_says_from_when(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    """Kafka does not know that another system has invoiced the first term."""
    clock, begins = SetClock("2026-02-02T12:00:00.000Z"), date(2027, 2, 1)
    before = new_database(BILLING_DATABASE)
    record_event(before, started(starts_on="2026-02-01"), clock, invoice_from=begins)
    publish(topics, before, EVENT_OUTBOX)
    restored = new_database(BILLING_DATABASE)
    report = align_database(topics, "billing", "R-2026-000123")
    assert "Not invoiced until `garant subscription invoice-from` says from when: S-1" in report
    Billing(restored, clock).add_addresses()

    assert issue_and_update_gauges(restored, RULES, clock) == []
    assert issue_through(restored, date(2026, 2, 1), RULES, clock) == []
    with read_transaction(restored) as connection:
        (pending,) = list_pending_invoices(connection, RULES, clock())
    assert "garant subscription invoice-from" in str(pending.blocked_by)
    set_invoice_from(restored, "S-1", begins, clock)
    assert issue_through(restored, date(2026, 2, 1), RULES, clock) == []
    set_invoice_from(restored, "S-1", date(2026, 2, 1), clock)
    assert issue_and_update_gauges(restored, RULES, clock) == ["2026-000124"]


def test_invoicing_waits_after_aligning_unless_the_last_number_is_given(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    engine, clock = new_database(BILLING_DATABASE), SetClock()
    record_event(engine, started(starts_on="2026-01-01"), clock)
    Billing(engine, clock).add_addresses()
    for _ in range(2):
        assert "garant invoice resume" in align_database(topics, "billing")
        assert issue_and_update_gauges(engine, RULES, clock) == []
    assert "garant invoice resume" not in align_database(topics, "billing", "2026-000007")
    assert issue_and_update_gauges(engine, RULES, clock) == ["2026-000008"]


def test_nothing_waits_where_staff_have_chosen_another_system_to_issue_the_invoices(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    before = new_database(BILLING_DATABASE)
    record_event(before, started(), wall_clock)
    publish(topics, before, EVENT_OUTBOX)
    switch_issuer(new_database(BILLING_DATABASE), RULES, wall_clock, invoiced_here=False)
    assert "invoic" not in align_database(topics, "billing").lower()


def test_a_number_that_no_invoice_has_changes_nothing(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    new_database(BILLING_DATABASE)
    with pytest.raises(InvalidRequest, match="write it like 2026-000123"):
        align_database(topics, "billing", "123")


def test_an_empty_database_gets_all_tickets_back_and_publishes_nothing(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    before, received_at = new_database(SUPPORT_DATABASE), Instant(wall_clock() - 1_000)
    requester = Requester("A-1", None, "fr", "S-1")
    with write_transaction(before) as connection:
        for name in (None, None, "OTHER-7"):
            new = NewTicket(requester, "serious", received_at, "api", ticket=name)
            open_ticket(connection, new, wall_clock)
        record_ticket_event(connection, TicketClosed("A-1", "T-000002", received_at), wall_clock)
    publish(topics, before, TICKET_OUTBOX)

    restored = new_database(SUPPORT_DATABASE)
    assert "ticket.events: 4 events restored from Kafka" in align_database(topics, "support")
    assert unsent(restored, TICKET_OUTBOX) == []
    compare_with_log(topics, restored, TICKET_OUTBOX, wall_clock)
    with write_transaction(restored) as connection:
        states = [get_ticket(connection, one).status for one in ("T-000001", "T-000002", "OTHER-7")]
        assert states == ["open", "closed", "open"]
        new = NewTicket(requester, "serious", received_at, "api")
        assert open_ticket(connection, new, wall_clock)[0] == "T-010004"  # Kafka may have lost some, too
    publish(topics, restored, TICKET_OUTBOX)
    assert "0 events restored from Kafka" in align_database(topics, "support")


def test_support_resynchronises_its_dump_when_it_starts(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    before, dump = (new_database(SUPPORT_DATABASE) for _ in range(2))
    new = NewTicket(Requester("A-1", None, "fr", "S-1"), "serious", Instant(wall_clock() - 1_000), "api")
    for engine in (dump, before, before):
        with write_transaction(engine) as connection:
            open_ticket(connection, new, wall_clock)
    publish(topics, before, TICKET_OUTBOX)
    restore_at_start(topics, dump, wall_clock)
    assert unsent(dump, TICKET_OUTBOX) == []
    with read_transaction(dump) as connection:
        assert get_ticket(connection, "T-000002").status == "open"
        assert read_review(connection).tickets == ["T-000002"]


def test_an_event_that_an_archive_lacks_is_published_again_although_it_has_a_later_one(
    topics: KafkaSettings, new_database: NewDatabase
) -> None:
    engine = new_database(BILLING_DATABASE)
    book(engine, credit("33.27"), wall_clock)
    with write_transaction(engine) as connection:
        CREDIT_OUTBOX.mark_sent(connection, [1], wall_clock)
    book(engine, credit("1.00", account="A-2", subscription="S-2"), wall_clock)
    publish(topics, engine, CREDIT_OUTBOX)
    align_database(topics, "billing")
    assert [number for number, _ in unsent(engine, CREDIT_OUTBOX)] == [1]
