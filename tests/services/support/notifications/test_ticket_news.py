"""Staff are emailed about new tickets and replies: soon, once, in bundles, and unseen by customers."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from sqlalchemy import insert, select, update

from garant import events
from garant.client.support.staff_alerts import MAX_LISTED, AlertedTicket, StaffAlert, UrgentTickets
from garant.time import DAY, HOUR, MINUTE, SECOND, format_instant
from services.support import backdate
from services.support.consumer import ConsumedEvent, handle_events
from services.support.mail.reading.parse_email import parse_email
from services.support.notifications import ticket_news
from services.support.notifications.ticket_news import announce_tickets
from services.support.notifications.write_notifications import write_due_notifications, write_notifications
from services.support.tables import mailbox_connections, messages, outgoing_emails, staff, tickets
from services.support.tickets.erasure.erase_contact import erase_contact, erase_sender
from shared.alerts.pacing import BURST, is_flooding
from shared.alerts.wording import describe_alert
from shared.topics import DEADLINES
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.waiting import eventually
from tests.services.support.kit.basics import (
    OUR_ADDRESS,
    STAFF,
    Inbox,
    add_customers,
    email,
    open_ticket,
    set_deadline,
    support_settings,
)
from tests.services.support.kit.tickets import report

MAX, IDA = "max@garant.example", "ida@agency.example"
CARLA, STRANGER = "carla@other.example", "zoe@elsewhere.example"


@pytest.fixture(scope="module")
def api_settings():
    settings = support_settings(console_url="https://console.example", aliases="help@garant.example")
    return settings.model_copy(update={"staff": (STAFF, MAX, OUR_ADDRESS, "help@garant.example")})


class Desk(Inbox):
    """Bea and Max answer tickets. Ida was invited, and is not in the settings."""

    def __init__(self, engine, clock, http, settings):
        super().__init__(engine, clock)
        self.http, self.settings, self.seen = http, settings, set()
        add_customers(engine, clock)
        self.call("PUT", "/customer-names", names={"A-1": "Acme SA", "B-1": "Bolt AG"}, is_first=True)
        with engine.begin() as connection:
            for address in (STAFF, MAX, IDA):
                person = address.partition("@")[0]
                row = {"person": person, "name": person.title(), "email": address, "roles": ["support"]}
                connection.execute(insert(staff).values(row | {"invited": True}))

    def call(self, method, path, **body):
        return self.http.request(method, path, json=body).raise_for_status()

    def write(self, subject="Export vide", **more):
        return self.receive_one(email(subject, message_id=f"<{self.uid}@demo.example>", **more))

    def read(self, wait_ms=3 * SECOND):
        """The emails to staff that are new after this time, by recipient."""
        self.wait(wait_ms)
        announce_tickets(self.engine, self.settings, self.clock)
        return self.unread()

    def unread(self):
        to_staff = [
            row for row in self.rows(outgoing_emails) if row.purpose in ("alert", "at-risk", "missed")
        ]
        new = [row for row in to_staff if row.data and row.id not in self.seen]
        self.seen |= {row.id for row in new}
        assert len({row.recipient for row in new}) == len(new)
        return {row.recipient: parse_email(row.data) for row in new}

    def alert(self, *urgent, account="A-1", at=None):
        at = at or self.clock() - MINUTE
        listed = [
            AlertedTicket(
                ticket=one, account=account, at=at, was_raised=False, due_at=None, is_answered=False
            )
            for one in urgent
        ]
        about = UrgentTickets(count=len(listed), tickets=listed[:MAX_LISTED], unlisted=listed[MAX_LISTED:])
        alert = StaffAlert(alert=f"{len(self.seen):x}", at=at, zone="UTC", about=about)
        assert self.call("POST", "/staff-alerts", **alert.model_dump(mode="json")).json()["state"] == "queued"
        return alert

    def miss(self, ticket, account="A-1"):
        missed = events.ResponseMissed(
            account, "S-1", ticket, self.clock(), events.JournalPosition(0, 1, 0, "00")
        )
        handle_events(
            self.engine, self.settings, [ConsumedEvent(DEADLINES, 0, 1, missed, self.clock())], self.clock
        )
        write_due_notifications(self.engine, self.settings, self.clock)

    def stored(self):
        """Every word that is stored in emails, sent or received."""
        sent = [parse_email(row.data) for row in self.rows(outgoing_emails) if row.data]
        return " ".join(f"{one.subject} {one.text}" for one in (*sent, *self.rows(messages)))


@pytest.fixture
def desk(engine, clock, http, api_settings):
    return Desk(engine, clock, http, api_settings)


def words(parsed):
    return " ".join(parsed.text.split()).replace(" | ", ": ")


def test_five_messages_in_half_an_hour_make_the_next_one_wait_five_minutes():
    times = [minute * MINUTE for minute in range(BURST)]
    assert not is_flooding(times[1:], times[-1])
    assert is_flooding(times, 9 * MINUTE - 1)
    assert not is_flooding(times, 9 * MINUTE)
    assert not is_flooding([*times[:-1], 29 * MINUTE], 30 * MINUTE)


def test_support_staff_hear_once_of_a_new_ticket_with_its_customer_subject_and_deadline(desk):
    ticket = desk.write().ticket
    assert desk.read(SECOND) == {}
    set_deadline(desk.engine, ticket, "2026-11-27T16:00:00Z", None)
    emails = desk.read()
    assert set(emails) == {STAFF, MAX}  # and not our own mailbox
    assert emails[MAX].subject == "Nouveau ticket T-000001 de Acme SA : Export vide"
    assert emails[MAX].automatic == "auto-generated"
    for part in ("Client: Acme SA", "17:00", "/tickets/T-000001", "/people#ticket-emails"):
        assert part in words(emails[MAX])
    assert desk.read(HOUR) == {}
    assert desk.http.get(f"/tickets/{ticket}").json()["emails"] == []


async def test_the_worker_writes_them(desk):
    desk.write()
    desk.wait(MINUTE)
    worker = asyncio.create_task(write_notifications(desk.engine, desk.settings, desk.clock, lambda: None))
    try:
        await asyncio.to_thread(eventually, desk.unread)
    finally:
        worker.cancel()


def test_a_strangers_ticket_has_no_customer_and_is_not_announced_again_when_it_is_moved(desk):
    ticket = desk.write(sender=STRANGER).ticket
    assert desk.read()[MAX].subject == "Nouveau ticket T-000001 sans client : Export vide"
    desk.call("POST", f"/tickets/{ticket}/assign", account="A-1")
    assert desk.read() == {}
    ticket = desk.write(sender=STRANGER).ticket
    desk.call("POST", f"/tickets/{ticket}/assign", account="A-1")
    assert desk.read()[MAX].subject == "Nouveau ticket T-000004 de Acme SA : Export vide"


def test_whoever_enters_a_ticket_is_not_told_of_it(desk):
    desk.http.headers["Garant-Author"] = "bea"
    open_ticket(desk.http, account="C-9", subscription=None)
    assert {to: one.subject for to, one in desk.read().items()} == {
        MAX: "Nouveau ticket T-000001 de C-9 : Dégradation sérieuse"
    }


def test_a_reply_goes_to_the_assignee_or_else_to_all(desk):
    ticket = desk.write().ticket
    desk.read()

    def told():
        desk.unread()
        desk.write(f"Re: Export vide [{ticket}]")
        emails = desk.read(10 * MINUTE)
        assert {one.subject for one in emails.values()} <= {
            f"Nouvelle réponse au ticket {ticket} de Acme SA : Export vide"
        }
        return set(emails)

    assert told() == {STAFF, MAX}
    desk.call("POST", f"/tickets/{ticket}/assignee", assignee="ida")
    assert told() == {IDA}
    desk.call("PUT", "/ticket-emails", address=IDA.upper(), is_on=False)
    assert told() == {STAFF, MAX}
    desk.call("PUT", "/ticket-emails", address=IDA, is_on=True)
    desk.call("POST", "/staff/ida/remove")
    assert told() == {STAFF, MAX}


def test_an_email_that_is_released_days_later_is_news(desk):
    ticket = desk.write().ticket
    desk.write(f"Re: [{ticket}]", verdict="dkim=fail")
    desk.write("Autre chose", verdict="dkim=fail")
    desk.read()
    desk.wait(3 * DAY)
    for number in (2, 3):
        desk.call("POST", f"/quarantine/{number}/release")
    assert desk.read()[MAX].subject == "Nouveaux tickets et réponses : T-000001 et T-000002"


def test_whoever_switches_off_still_gets_handovers_and_deadlines(desk):
    desk.call("PUT", "/ticket-emails", address=MAX, is_on=False)
    ticket = desk.write().ticket
    assert set(desk.read()) == {STAFF}
    desk.call("POST", f"/tickets/{ticket}/assignee", assignee="max")
    handover = desk.unread()[MAX]
    assert handover.subject == "Le ticket T-000001 de Acme SA est attribué à Max"
    desk.miss(ticket)
    emails = desk.unread()
    assert set(emails) == {STAFF, MAX}
    assert "Client : Acme SA Objet : Export vide" in words(emails[MAX])
    desk.write(f"Re: Export vide [{ticket}]")
    assert set(desk.read()) == {STAFF}
    desk.call("PUT", "/ticket-emails", address=MAX, is_on=True)
    desk.write()
    assert set(desk.read()) == {STAFF, MAX}


def test_nobody_hears_of_history_help_desks_machines_or_what_was_answered(desk):
    known, in_desk = desk.write().ticket, desk.write().ticket
    desk.read()
    desk.write(f"Re: [{known}]")
    for ticket in (known, desk.write().ticket):
        desk.call("POST", f"/tickets/{ticket}/response", text="Voilà.")
    desk.write(f"Re: [{in_desk}]", more=["Auto-Submitted: auto-replied"])
    open_ticket(desk.http, received_at=format_instant(desk.clock() - 2 * DAY))
    backdate.receive_email(desk.engine, desk.settings, email(message_id="<past@x>"), desk.clock() - MINUTE)
    assert desk.read() == {}
    desk.write(f"Re: [{in_desk}]")
    with desk.engine.begin() as connection:
        connection.execute(update(tickets).filter_by(ticket=in_desk).values(origin="zammad/1", is_news=True))
    assert desk.read() == {}
    desk.write("From the backlog")
    with desk.engine.begin() as connection:
        row = {"mailbox": "test", "uidvalidity": 1, "last_uid": 99, "connected_at": desk.clock() + 2 * SECOND}
        connection.execute(insert(mailbox_connections).values(row))
    assert desk.read() == {}


def test_a_flood_makes_a_few_emails_and_does_not_delay_the_first_urgent_ticket(desk):
    emails = []
    for _ in range(20):
        open_ticket(desk.http, severity="limited")
        emails += [one for to, one in desk.read().items() if to == MAX]
    assert len(emails) == BURST
    urgent = desk.write("[down] Tout est bloqué").ticket
    bundle = desk.read()[MAX]
    assert bundle.subject == f"Urgent : Nouveaux tickets : {urgent}, T-000006, T-000007 et 13 de plus"
    assert "T-000021: Nouveau ticket de Acme SA : « [down] Tout est bloqué »." in words(bundle)
    assert "https://console.example/tickets/T-000014 Non listés: 6" in words(bundle)
    desk.write()
    assert desk.read() == {}
    assert set(desk.read(5 * MINUTE)) == {STAFF, MAX}


def test_a_crash_loses_nothing_and_two_instances_repeat_nothing(desk, monkeypatch):
    desk.write()
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):  # noqa: PT012
        patch.setattr(ticket_news, "failpoint", lambda _: 1 / 0)
        desk.read()
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: announce_tickets(desk.engine, desk.settings, desk.clock), range(4)))
    assert set(desk.unread()) == {STAFF, MAX}


def test_the_alert_and_the_news_of_an_urgent_ticket_are_one_email_whichever_comes_first(desk):
    desk.call("PUT", "/ticket-emails", address=MAX, is_on=False)
    first = desk.write("[down] Bloqué").ticket
    assert desk.read()[STAFF].subject == f"Ticket urgent {first} de Acme SA : [down] Bloqué"
    second, third = (desk.write(f"[down] {subject}").ticket for subject in ("Rien", "Vide"))
    alert = desk.alert(first, second, third)
    emails = desk.unread()
    assert [first in emails[to].text for to in (STAFF, MAX)] == [False, True]
    assert f"{second}: « [down] Rien ». De Acme SA, reçu le" in words(emails[STAFF])
    assert "Rien" not in str(describe_alert(alert, "fr"))  # what chats get
    assert desk.read() == {}


def test_a_ticket_that_is_raised_after_its_announcement_is_alerted_of(desk):
    ticket = desk.write(sender=STRANGER).ticket
    desk.read()
    desk.call("POST", f"/tickets/{ticket}/severity", severity="down")
    desk.alert(ticket, account="unknown")
    assert desk.unread()[MAX].subject.startswith(f"Ticket urgent {ticket} sans client : ")


@pytest.mark.parametrize("told", [0, 12, 14])
def test_a_flood_of_urgent_tickets_is_announced_once_however_many_the_news_had(desk, told):
    report(desk.http, desk.clock())
    flood = [desk.write().ticket for _ in range(told)]
    assert bool(desk.read()) == bool(told)
    flood += [desk.write().ticket for _ in range(14 - told)]
    desk.alert(*flood)
    if told < 14:
        alert = desk.unread()[MAX]
        assert alert.subject.startswith(f"{14 - told} tickets urgents")
        assert [one for one in flood if one in alert.text] == flood[told:][:MAX_LISTED]
    assert desk.read() == {}


@pytest.mark.parametrize("is_news_first", [True, False])
def test_a_ticket_that_its_outage_raises_is_announced_once_but_again_if_staff_raise_it(desk, is_news_first):
    desk.call("PUT", "/ticket-emails", address=MAX, is_on=False)
    ticket = desk.write().ticket
    assert not is_news_first or set(desk.read()) == {STAFF}
    desk.wait(SECOND)
    report(desk.http, desk.clock())
    desk.alert(ticket, at=desk.events()[-1].at)
    assert set(desk.read()) == ({MAX} if is_news_first else {STAFF, MAX})
    for severity in ("limited", "down"):
        desk.wait(MINUTE)
        desk.call("POST", f"/tickets/{ticket}/severity", severity=severity)
    desk.alert(ticket, at=desk.events()[-1].at)
    assert set(desk.read()) == {STAFF, MAX}


def cause_email(desk, kind):
    """An email to Bea about ticket T-000002, whose subject has the number of another customer's ticket."""
    desk.write(sender=CARLA)
    desk.read()
    ticket = desk.write("Comme [T-000001] hier").ticket
    if kind == "bundle":
        desk.write(sender=CARLA)
    if kind in ("reply", "handover", "missed"):
        desk.read()
    match kind:
        case "reply":
            desk.write(f"Re: [{ticket}]")
        case "handover":
            desk.call("POST", f"/tickets/{ticket}/assignee", assignee="bea")
        case "alert":
            desk.alert(ticket)
        case "missed":
            desk.miss(ticket)
    return desk.read()[STAFF]


KINDS = ["new", "reply", "bundle", "handover", "alert", "missed"]


@pytest.mark.parametrize("kind", KINDS)
def test_a_reply_to_an_email_to_staff_never_reaches_a_customer_and_its_author_is_told(desk, kind):
    sent = cause_email(desk, kind)
    subject, references = f"Re: {sent.subject}", [f"In-Reply-To: {sent.message_id}"]
    handled = desk.write(subject, text="Encore eux.", sender=STAFF, more=references)
    assert (handled.is_note, handled.ticket) == ((False, None) if kind == "bundle" else (True, "T-000002"))
    ((address, notice),) = desk.unread().items()
    number = desk.rows(messages)[-1].message
    link = f"/tickets/quarantine/{number}" if kind == "bundle" else f"/tickets/T-000002?note={number}#reply"
    assert (address, "pas parvenu au client" in notice.subject, link in notice.text) == (STAFF, True, True)
    for sender in (STAFF, IDA):
        for words_before, more in (("Re:", references), ("Re:", ()), ("Absence :", ()), ("TR:", ())):
            again = desk.write(f"{words_before} {sent.subject}", sender=sender, more=more)
            assert (again.state, again.ticket) == (handled.state, handled.ticket)
            assert list(desk.unread()) == ([sender] if words_before == "Re:" else [])
    assert desk.write(f"TR: {sent.subject}", sender="bea@private.example").state == handled.state
    assert desk.read(HOUR) == {}
    assert [row.id for row in desk.rows(outgoing_emails) if row.purpose == "reply"] == []
    assert [one for one in desk.events() if isinstance(one, events.FirstResponseSent)] == []


def test_staff_are_also_told_of_their_reply_if_it_was_not_authenticated(desk):
    sent = cause_email(desk, "new")
    desk.write(f"Re: {sent.subject}", sender=STAFF, verdict="none", more=[f"In-Reply-To: {sent.message_id}"])
    assert "/tickets/quarantine/" in desk.unread()[STAFF].text


def test_a_colleague_in_copy_does_not_keep_the_author_from_being_told(desk):
    sent = cause_email(desk, "new")
    desk.write(f"Re: {sent.subject}", sender=STAFF, more=[f"In-Reply-To: {sent.message_id}", f"Cc: {IDA}"])
    assert list(desk.unread()) == [STAFF]


def test_an_absence_notice_that_passes_for_a_person_starts_no_endless_exchange(desk):
    sent, answers = cause_email(desk, "new"), 0
    while sent is not None and (answers := answers + 1) < 20:
        desk.write(f"Re: {sent.subject}", sender=STAFF, more=[f"In-Reply-To: {sent.message_id}"])
        sent = desk.unread().get(STAFF)
    assert answers == 11


@pytest.mark.parametrize("kind", KINDS)
def test_erasing_a_requester_erases_every_email_with_their_subject_and_its_echoes(desk, kind):
    sent = cause_email(desk, kind)
    assert "hier" in sent.text
    more = ["Auto-Submitted: auto-replied", f"In-Reply-To: {sent.message_id}"]
    desk.write(f"Absent: {sent.subject}", text=sent.text, sender=STAFF, more=more)
    erase_contact(desk.engine, "C-1", desk.clock)
    assert "hier" not in desk.stored()
    assert "Nouveau ticket T-000001 de Bolt AG" in desk.stored()


@pytest.mark.parametrize("who", ["stranger", "contact"])
def test_an_email_is_erased_after_its_ticket_was_moved(desk, who):
    ticket = desk.write("Secret", sender=STRANGER).ticket
    desk.read()
    desk.call("POST", f"/tickets/{ticket}/assign", account="A-1", contact="C-1")
    if who == "stranger":
        erase_sender(desk.engine, STRANGER, desk.clock)
    else:
        erase_contact(desk.engine, "C-1", desk.clock)
    with desk.engine.connect() as connection:
        assert (
            connection.scalars(select(outgoing_emails.c.data).filter_by(purpose="alert")).all() == [None] * 2
        )


def test_the_rest_of_a_bundle_that_is_erased_before_it_was_sent_is_told_again(desk):
    desk.write("Secret")
    desk.write("Facture", sender=CARLA)
    desk.read()
    erase_contact(desk.engine, "C-1", desk.clock)
    assert desk.read()[MAX].subject == "Nouveau ticket T-000002 de Bolt AG : Facture"


def test_merging_two_tickets_is_no_reply(desk):
    first, second = desk.write("Un").ticket, desk.write("Deux").ticket
    assert desk.read()
    for ticket in (first, second):
        set_deadline(desk.engine, ticket, format_instant(desk.clock() + DAY), None)
    desk.call("POST", f"/tickets/{first}/merge", ticket=second)
    assert desk.read() == {}


def test_a_ticket_that_fails_unexpectedly_is_announced_later_and_holds_up_no_other(desk, monkeypatch):
    bad, *_ = (desk.write(subject).ticket for subject in ("Un", "Deux", "Trois"))
    with monkeypatch.context() as patched:
        break_for(patched, ticket_news, "describe_news", repr(bad))
        desk.wait(3 * SECOND)
        announce_tickets(desk.engine, desk.settings, desk.clock)
    text, desk.seen = desk.stored(), {row.id for row in desk.rows(outgoing_emails)}
    assert ("T-000002" in text, "T-000003" in text, bad in text) == (True, True, False)
    retry_set_aside()
    assert bad in desk.read()[MAX].subject
