"""After a restore, tickets come back from their events, and emails that are read again return to them."""

from __future__ import annotations

from typing import Any

import httpx2 as httpx
import pytest
from msgspec.structs import replace
from sqlalchemy import Engine

from garant import events
from garant.client.support.contacts import Contact
from garant.events.codec import encode
from garant.time import HOUR, MINUTE, SECOND, Instant
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.people.contacts.contacts import put_contact
from services.support.settings import SupportSettings
from services.support.tables import (
    ERASURES,
    counters,
    messages,
    outgoing_emails,
    tickets,
    work_entries,
)
from services.support.tickets.help_desks.registry import HELP_DESKS
from services.support.tickets.inbox.ingest_email import ingest_email
from services.support.tickets.inbox.store import HandledEmail
from services.support.tickets.restored_tickets import DESK_NAMES
from shared.database import write_transaction
from shared.database.outbox_check import PublishedEvent
from shared.database.outbox_restore import advance_counter
from tests.services.support.kit.basics import (
    ANNA,
    STAFF,
    Inbox,
    SetClock,
    add_customers,
    email,
    open_ticket,
    set_deadline,
    support_settings,
)
from tests.services.support.kit.restoring import dump_tables, list_published, restore

CARLA, ZOE = "carla@other.example", "zoe@stranger.example"
FROM_EVENTS = ("ticket", "account", "subscription", "severity", "kind", "status", "received_at")
FROM_EVENTS += ("responded_at", "closed_at")
FROM_EMAILS = ("origin", "subject", "contact", "language", "waiting_for_customer")


class Story(Inbox):
    """A mailbox that keeps its emails, and a database that was dumped at the beginning."""

    def __init__(self, engine: Engine, clock: SetClock, http: httpx.Client) -> None:
        super().__init__(engine, clock)
        self.http = http
        self.mailbox: list[FetchedEmail] = []
        self.dump = dump_tables(engine)

    def write(self, subject: str, after: int = MINUTE, ahead: int = 0, **more: Any) -> HandledEmail:
        """An email arrives `after` ms, at a server whose clock is `ahead`, and is read."""
        self.wait(after)
        uid = len(self.mailbox) + 1
        raw = email(subject, message_id=f"<{uid}@demo.example>", **more)
        self.mailbox.append(FetchedEmail(1, uid, Instant(self.clock() + ahead), len(raw), raw))
        return self.read()[-1]

    def read(self) -> list[HandledEmail]:
        handled = (ingest_email(self.engine, self.settings, "test", one, self.clock) for one in self.mailbox)
        return [one for one in handled if one is not None]

    def do(self, path: str, **body: Any) -> Any:
        """A member of staff does something a minute later."""
        self.wait(MINUTE)
        response = self.http.post(path, json=body, headers={"Garant-Author": "bea"})
        assert response.is_success, response.text
        return response.json()

    def columns(self, *names: str) -> list[tuple[Any, ...]]:
        return [tuple(getattr(row, name) for name in names) for row in sorted(self.rows(tickets))]

    def restore(self) -> list[HandledEmail]:
        """Restores the dump and reads the mailbox again, which must neither record nor send anything."""

        def read_history() -> object:
            work = sorted(row[:4] for row in self.rows(work_entries))
            return list_published(self.engine), self.columns(*FROM_EVENTS), work

        before = read_history()
        self.wait(HOUR)
        restore(self.engine, self.dump, self.clock())
        assert read_history() == before
        handled = self.read()
        assert read_history() == before
        assert len(self.rows(outgoing_emails)) == len(self.dump[outgoing_emails])
        return handled


@pytest.fixture(scope="module")
def api_settings() -> SupportSettings:
    return support_settings()


@pytest.fixture
def story(engine: Engine, clock: SetClock, http: httpx.Client) -> Story:
    add_customers(engine, clock)
    return Story(engine, clock, http)


def test_a_whole_conversation_returns_to_its_ticket_at_every_restore(story: Story) -> None:
    story.write("Export")
    story.write("Re: Export [T-000001]")
    assert story.write("Re: Export [T-000001]", sender=STAFF).reason == "an answer, forwarded to the customer"
    story.do("/tickets/T-000001/severity", severity="down")
    story.do("/tickets/T-000001/kind", kind="account")
    story.do("/tickets/T-000001/work", minutes=30)
    story.do("/tickets/T-000001/close")
    assert story.write("Again [T-000001]").reason == "reopens a ticket"
    story.write("Re: Again [T-000001]", sender=STAFF)
    story.do("/tickets/T-000001/close")
    before = story.columns(*FROM_EMAILS)
    for _ in range(2):
        assert [one.state for one in story.restore()] == ["opened", "joined", "staff", "joined", "staff"]
        assert story.columns(*FROM_EMAILS) == before
    assert story.columns("acknowledged", "is_news") == [(True, False)]
    assert {(row.ticket, row.is_news) for row in story.rows(messages)} == {("T-000001", False)}
    assert story.write("Once more", more=["In-Reply-To: <1@demo.example>"]).reason == "reopens a ticket"
    assert story.write("Something else").ticket == "T-000002"


def test_emails_of_one_second_keep_their_tickets_also_from_a_contact_who_is_lost(story: Story) -> None:
    story.write("Old")
    with write_transaction(story.engine) as connection:
        put_contact(connection, Contact("C-3", "A-1", ("new@third.example",), "New", "de"), story.clock)
    story.write("More [T-000001]")
    for number, sender in enumerate(("new@third.example", ZOE, ANNA, CARLA, ANNA)):
        story.write(f"Matter {number}", after=0, sender=sender)
    before = story.columns("origin", "subject")
    story.restore()
    assert story.columns("origin", "subject") == before
    assert story.http.get("/tickets/T-000002").json()["recipient"]["address"] == "new@third.example"


def test_an_email_returns_although_the_mail_servers_clock_is_ahead(story: Story) -> None:
    story.write("Export", after=300, ahead=2_700)
    assert [one.ticket for one in story.restore()] == ["T-000001"]


def test_released_and_split_emails_return_and_spam_opens_nothing(story: Story) -> None:
    story.write("Unsigned", verdict="dkim=none")
    story.do("/quarantine/1/release")
    story.write("Another matter [T-000001]")
    story.do("/messages/2/split")
    story.write("Spam", sender=ZOE, verdict="dkim=none")
    story.do("/tickets/T-000001/close")
    assert [one.ticket for one in story.restore()] == ["T-000001", "T-000002", None]
    assert story.columns("subject", "contact") == [("Unsigned", "C-1"), ("Another matter [T-000001]", "C-1")]


@pytest.mark.parametrize("again", [{}, {"account": "A-1"}])
def test_an_email_in_the_dumps_quarantine_returns_when_it_is_released_again(
    story: Story, again: dict[str, str]
) -> None:
    story.write("Unsigned", sender=ZOE, verdict="dkim=none")
    story.dump = dump_tables(story.engine)
    story.do("/quarantine/1/release", account="A-1")
    story.restore()
    story.do("/quarantine/1/release", **again)
    assert story.columns("account", "subject") == [("A-1", "Unsigned")]


@pytest.mark.parametrize("is_in_dump", [False, True])
def test_the_emails_of_a_moved_ticket_go_to_the_new_one(story: Story, is_in_dump: bool) -> None:
    story.write("Export", sender=ZOE)
    if is_in_dump:
        story.dump = dump_tables(story.engine)
    story.do("/tickets/T-000001/work", minutes=10)
    story.do("/tickets/T-000001/assign", account="A-1")
    story.write("More [T-000001]", sender=ZOE)
    story.restore()
    assert [row.ticket for row in story.rows(messages)] == ["T-000002", "T-000002"]
    assert story.columns("origin", "subject")[1] == ("email/1", "Export")
    assert story.columns("moved_to")[0] == ("T-000002",)


def test_the_emails_of_a_merged_ticket_go_to_the_one_that_stays(story: Story) -> None:
    for subject in ("Export", "Export again"):
        ticket = story.write(subject).ticket
        set_deadline(story.engine, str(ticket), "2026-11-27T12:00:00.000Z", None)
    story.do("/tickets/T-000002/merge", ticket="T-000001")
    story.write("Re: [T-000002]", sender=STAFF)
    story.write("More [T-000002]")
    assert [one.state for one in story.restore()] == ["opened", "opened", "staff", "joined"]
    assert {row.ticket for row in story.rows(messages)} == {"T-000001"}


def test_a_merge_after_the_backup_moves_the_texts_again(story: Story) -> None:
    for subject in ("Export", "Export again"):
        ticket = str(story.write(subject).ticket)
        set_deadline(story.engine, ticket, "2026-11-27T12:00:00.000Z", None)
        story.do(f"/tickets/{ticket}/work", minutes=10, description=subject)
    story.dump = dump_tables(story.engine)
    story.do("/tickets/T-000002/merge", ticket="T-000001")
    story.restore()
    assert {row.ticket for row in story.rows(messages)} == {"T-000001"}
    described = {
        (row.ticket, row.entry): row.description for row in story.rows(work_entries) if row.description
    }
    assert described == {("T-000001", "1"): "Export", ("T-000001", "2"): "Export again"}


@pytest.mark.parametrize("message_id", ["acknowledgement.T-000001", "reply.T-000001.0a1b"])
def test_an_answer_to_a_lost_email_of_ours_joins_its_ticket(story: Story, message_id: str) -> None:
    story.write("Export")
    story.restore()
    ours = f"In-Reply-To: <{message_id}@{story.settings.id_domain()}>"
    assert story.write("Thanks", more=[ours]).ticket == "T-000001"
    assert story.write("Thanks", more=[f"In-Reply-To: <{message_id}@other.example>"]).ticket == "T-000002"


def test_emails_that_the_lost_database_never_read_are_not_swallowed(story: Story) -> None:
    """The mailbox was away, while staff went on working."""
    story.write("Export")
    story.write("Import")
    story.do("/tickets/T-000001/close")
    unread = [email("Still [T-000001]"), email("Re: [T-000002]", sender=STAFF), email("New")]
    for uid, raw in enumerate(unread, 3):
        raw = raw.replace(b"<1@", b"<%d@" % uid)
        story.mailbox.append(FetchedEmail(1, uid, Instant(story.clock() + SECOND), len(raw), raw))
    story.do("/tickets/T-000002/work", minutes=5)
    restore(story.engine, story.dump, story.clock())
    assert [one.state for one in story.read()[2:]] == ["joined", "quarantined", "quarantined"]
    assert story.columns("status") == [("open",), ("open",)]


def test_what_an_earlier_release_left_on_kafka_after_a_restore_is_passed_over(story: Story) -> None:
    """It skipped lost events, so work was entered again, and a help desk's ticket was opened twice."""
    at, ids = story.clock(), ("A-1", "zammad-7")
    opened = events.TicketOpened("A-1", "S-1", "zammad-7", "serious", "account", at)
    history: list[events.TicketEvent] = [
        replace(opened, ticket="T-000001"),
        events.WorkLogged("A-1", "T-000001", "1", 5, at),
        opened,
        events.WorkLogged(*ids, "1", 10, at),
        opened,
        events.WorkLogged(*ids, "1", 20, at),
        events.TicketClosed(*ids, at),
    ]
    published = [PublishedEvent(n, at, at, encode(one), one) for n, one in enumerate(history, 1)]
    with write_transaction(story.engine) as connection:
        advance_counter(connection, counters, "ticket.events", [1])
    restore(story.engine, dump_tables(story.engine), at, published)
    assert list_published(story.engine) == published[2:]
    assert story.columns("ticket", "status") == [("zammad-7", "closed")]
    assert [row.minutes for row in story.rows(work_entries)] == [10]


def test_the_tickets_of_every_help_desk_are_recognised() -> None:
    assert {desk.name for desk in HELP_DESKS} == set(DESK_NAMES)


def test_a_ticket_without_its_text_gets_a_recipient_when_the_customer_writes(story: Story) -> None:
    ticket = open_ticket(story.http, contact="C-1", subject="By phone")
    story.restore()
    refusal = story.http.post(f"/tickets/{ticket}/response", json={"text": "Hello"})
    assert "has no known recipient" in refusal.text
    asked = story.write(f"Your request [{ticket}]", sender=STAFF, to=ANNA)
    assert (asked.reason, asked.ticket) == ("an answer to the customer", ticket)
    story.write(f"Re: Your request [{ticket}]")
    story.do(f"/tickets/{ticket}/response", text="Hello")
    assert [row.recipient for row in story.rows(outgoing_emails)] == [ANNA]


def test_confirming_the_review_before_the_mailbox_is_read_changes_nothing(story: Story) -> None:
    story.write("Export")
    story.write("Re: Export [T-000001]")
    story.write("Re: Export [T-000001]", sender=STAFF)
    story.do("/tickets/T-000001/close")
    story.wait(HOUR)
    restore(story.engine, story.dump, story.clock())
    assert story.http.delete("/backups/review").is_success
    assert [one.state for one in story.read()] == ["opened", "joined", "staff"]
    assert story.columns("status") == [("closed",)]
    assert story.rows(outgoing_emails) == []


def test_a_second_answer_by_email_is_not_forwarded_again(story: Story) -> None:
    story.write("Export")
    story.write("Re: Export [T-000001]", sender=STAFF)
    story.dump = dump_tables(story.engine)
    story.write("Re: Export [T-000001]", text="One more thing.", sender=STAFF)
    assert [one.state for one in story.restore()] == ["quarantined"]


def test_emails_that_name_somebody_erased_since_do_not_bring_the_person_back(story: Story) -> None:
    eva = "eva@demo.example"
    story.write("Export")
    story.dump = dump_tables(story.engine)
    story.write("Re: Export [T-000001]", more=[f"Cc: {eva}"])
    story.write("Re: Export [T-000001]", text="Dear Eva", sender=STAFF, to=eva)
    erased_at = story.clock() + MINUTE
    story.wait(HOUR)
    restore(story.engine, story.dump, story.clock())
    with write_transaction(story.engine) as connection:
        ERASURES.add(connection, [eva], erased_at)
    story.read()
    assert [row.text is None for row in sorted(story.rows(messages))] == [False, False, True]
    story.do("/tickets/T-000001/response", text="Hello")
    assert {row.recipient for row in story.rows(outgoing_emails)} == {ANNA}


def test_urgent_replies_return_to_their_tickets_and_raise_nothing_again(story: Story) -> None:
    story.write("Export")
    story.write("[serious] Export [T-000001]")
    story.do("/tickets/T-000001/severity", severity="limited")
    story.write("[serious] Export [T-000001]")
    story.do("/tickets/T-000001/response")
    story.write("[down] No login [T-000001]")
    story.write("[down] Here too [T-000001]")
    story.do("/tickets/T-000002/response")
    before = story.columns("origin", "subject"), [one.ticket for one in sorted(story.rows(messages))]
    handled = story.restore()
    assert (story.columns("origin", "subject"), [one.ticket for one in handled]) == before
