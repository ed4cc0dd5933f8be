"""Of a mailbox that has been in use, only what still waits for an answer opens tickets; and nothing that
comes later is skipped, whatever happens to the mailbox."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations
from imapclient.exceptions import IMAPClientError
from pydantic import SecretStr
from sqlalchemy import delete, select

from garant.time import DAY, format_instant
from services.support.mail.imap.imap_folder import ImapFolder
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.migrations.versions import v20261227_mailbox_backlog
from services.support.notifications.pending_notifications import ensure_notifications_start
from services.support.tables import mailbox_backlog, mailbox_connections, refresh_tokens
from services.support.tickets.inbox.backlog.choose_emails import choose_emails, mailbox_name
from services.support.tickets.inbox.diagnose_mail import diagnose
from services.support.tickets.inbox.ingest_email import ingest_email
from shared.database import wall_clock, write_transaction
from tests.kit.mail.imap_proxy import imap_proxy
from tests.kit.waiting import until
from tests.services.support.kit.basics import OUR_SERVER, SetClock, api_client, mailbox_settings, serve_api
from tests.services.support.kit.mail_intake import email, rows, watching

pytestmark = pytest.mark.parametrize("database", ["postgresql"], indirect=True)

READ, ANSWERED = (b"\\Seen",), (b"\\Answered",)


class Vendor:
    """A mailbox, and the service that polls it when a test says so."""

    def __init__(self, mail, engine):
        self.mail, self.engine, self.settings = mail, engine, mailbox_settings(mail)

    def receive(self, name, days_ago=0.0, flags=()):
        top = f"Authentication-Results: {OUR_SERVER}; dkim=pass header.d=demo.example\r\n"
        top += f"Received: from x by {OUR_SERVER}; now\r\n" * self.settings.received_hops
        with self.mail.imap(self.settings.imap_user) as client:
            at = datetime.now(UTC) - timedelta(days=days_ago)
            client.append("INBOX", top.encode() + email(name), flags, at)

    def read_all(self):
        with self.mail.imap(self.settings.imap_user) as client:
            client.select_folder("INBOX")
            client.add_flags(client.search("ALL"), READ)

    def change(self, **settings):
        self.settings = self.settings.model_copy(update=settings)

    def poll(self, days_ago=0, at_most=None):
        """Returns the subjects of the emails that have opened tickets so far."""
        clock, folder = lambda: wall_clock() - days_ago * DAY, ImapFolder(self.settings.mailbox())
        try:
            uidvalidity = folder.select()
            for count, one in enumerate(
                choose_emails(self.engine, self.settings, clock, folder, uidvalidity)
            ):
                if count == at_most:
                    break
                fetched = FetchedEmail(uidvalidity, one.uid, one.received_at, one.size, folder.fetch(one.uid))
                ingest_email(self.engine, self.settings, mailbox_name(self.settings), fetched, clock)
        finally:
            folder.close()
        return [row.subject for row in rows(self.engine) if row.state == "opened"]

    def skipped(self):
        with self.engine.connect() as connection:
            return list(connection.scalars(select(mailbox_backlog.c.state).order_by(mailbox_backlog.c.uid)))

    def fill(self):
        self.receive("ancient", 700)
        self.receive("read", 2, READ)
        self.receive("waits", 6)
        self.receive("answered", 1, ANSWERED)


@pytest.fixture
def vendor(mail, engine):
    return Vendor(mail, engine)


async def test_what_is_read_answered_or_old_opens_nothing_until_staff_ask(vendor, engine):
    vendor.fill()
    before = [
        (one.uid, set(one.flags) - {b"\\Recent"}) for one in vendor.mail.messages(vendor.settings.address)
    ]
    assert "ingests 1 of the folder's 4 emails, and skips 3" in diagnose(vendor.settings)[-1].text
    async with watching(engine, vendor.settings):
        await until(lambda: rows(engine))
        with serve_api(engine, SetClock(), vendor.settings) as url, api_client(url) as http:
            counts = {one["reason"]: one["emails"] for one in http.get("/skipped-emails").json()}
            assert counts == {"answered": 1, "old": 1, "read": 1}
            since = "0001-01-01"
            for body, count in [
                ({"since": since, "read": True, "answered": True, "dry_run": True}, 3),
                ({"since": format_instant(wall_clock() - 4 * DAY)[:10], "read": True}, 1),
                ({"since": since}, 1),
                ({"since": since}, 0),
            ]:
                assert http.post("/skipped-emails/import", json=body).json() == {"emails": count}
        await until(lambda: vendor.skipped() == ["answered"])
    assert sorted(vendor.poll()) == ["ancient", "read", "waits"]
    assert len(rows(engine)) == 3
    after = [
        (one.uid, set(one.flags) - {b"\\Recent"}) for one in vendor.mail.messages(vendor.settings.address)
    ]
    assert after == before


@pytest.mark.parametrize(
    ("settings", "opened"),
    [
        ({"imap_skip_backlog": False}, ["ancient", "read", "waits", "answered"]),
        ({"imap_backlog_days": 1_000}, ["ancient", "waits"]),
        ({"imap_backlog_days": 0}, []),
    ],
)
def test_settings_ask_for_more_or_less(vendor, settings, opened):
    vendor.fill()
    vendor.change(**settings)
    assert vendor.poll() == opened


def test_what_came_since_opens_a_ticket_though_it_is_read_or_old_but_not_what_is_moved_in(vendor):
    assert vendor.poll(days_ago=100) == []
    vendor.receive("while we were down", 90, READ + ANSWERED)
    vendor.receive("from the archive", 300)
    vendor.receive("from a slow clock", 100.1, READ)
    assert vendor.poll() == ["while we were down", "from a slow clock"]
    assert vendor.skipped() == ["old"]


def test_a_first_pass_that_is_cut_short_keeps_its_decisions(vendor, monkeypatch):
    vendor.fill()
    vendor.receive("waits too")
    with monkeypatch.context() as patch:
        patch.setattr("services.support.tickets.inbox.backlog.choose_emails.insert_missing", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            vendor.poll()
    assert vendor.poll(at_most=1) == ["waits"]
    vendor.read_all()
    assert vendor.poll() == ["waits", "waits too"]
    assert vendor.skipped() == ["old", "read", "answered"]


def test_an_email_that_is_deleted_while_it_waits_holds_up_no_other(vendor):
    vendor.receive("deleted")
    vendor.receive("stays")
    vendor.poll(at_most=0)
    with vendor.mail.imap(vendor.settings.address) as client:
        client.select_folder("INBOX")
        client.delete_messages(min(client.search("ALL")))
        client.expunge()
    assert (vendor.poll(), vendor.skipped()) == (["stays"], [])


@pytest.mark.parametrize("change", ["uidvalidity", "host"])
def test_the_same_mailbox_with_new_uids_or_a_new_name_is_not_connected_anew(vendor, change):
    vendor.receive("ancient", 700)
    vendor.receive("waits", 31)
    assert vendor.poll(days_ago=30) == ["waits"]
    vendor.receive("meanwhile", 20, READ)
    if change == "host":
        vendor.change(imap_host="localhost")
    else:
        vendor.mail.recreate_mailbox(vendor.settings.address)
    assert vendor.poll() == ["waits", "meanwhile"]


def test_another_account_is_connected_for_the_first_time(vendor):
    vendor.receive("ours", 31)
    vendor.poll(days_ago=30)
    other = vendor.mail.new_user()
    vendor.change(imap_user=other, imap_password=SecretStr(vendor.mail.users[other]))
    vendor.fill()
    assert vendor.poll() == ["ours", "waits"]


def test_after_an_upgrade_everything_above_the_position_is_ingested(vendor, engine):
    vendor.receive("before the upgrade")
    vendor.poll()
    with write_transaction(engine) as connection:
        connection.execute(delete(mailbox_connections))  # what is left is what the release stores
    vendor.fill()
    assert vendor.poll() == ["before the upgrade", "ancient", "read", "waits", "answered"]


@pytest.mark.parametrize(
    ("installed_days_ago", "oldest_days_ago", "opened"),
    [(30, 2, ["oldest", "read meanwhile"]), (30, 20, []), (1, 2, [])],
)
def test_a_release_whose_mailbox_was_always_empty_misses_nothing_during_its_upgrade(
    vendor, engine, installed_days_ago, oldest_days_ago, opened
):
    """A release has no trace of such a mailbox. One with older emails is connected for the first time."""
    with write_transaction(engine) as connection:
        ensure_notifications_start(connection, lambda: wall_clock() - installed_days_ago * DAY)
        for table in (mailbox_connections, mailbox_backlog, refresh_tokens):
            table.drop(connection)
        with Operations.context(MigrationContext.configure(connection)):
            v20261227_mailbox_backlog.upgrade()
    vendor.receive("oldest", oldest_days_ago, READ)
    vendor.receive("read meanwhile", 0, READ)
    assert vendor.poll() == opened
    other = vendor.mail.new_user()
    vendor.change(imap_user=other, imap_password=SecretStr(vendor.mail.users[other]))
    vendor.receive("in another mailbox", 0, READ)
    assert vendor.poll() == opened


def test_what_waits_in_the_backlog_still_waits_when_the_folder_gets_new_uids(vendor):
    vendor.receive("read", 3, READ)
    vendor.receive("waits", 2)
    vendor.poll(at_most=0)
    vendor.read_all()
    vendor.mail.recreate_mailbox(vendor.settings.address)
    assert (vendor.poll(), vendor.skipped()) == (["waits"], ["read"])


def test_one_damaged_email_does_not_make_the_others_look_new(vendor):
    vendor.fill()
    damaged = b"%d" % vendor.mail.messages(vendor.settings.address)[2].uid

    def answer(line):
        return b"NO damaged" if b"INTERNALDATE" in line and damaged in line.split()[3].split(b",") else None

    with imap_proxy(vendor.mail.imap_port) as proxy:
        proxy.answer = answer
        vendor.change(imap_port=proxy.port)
        assert vendor.poll() == ["waits"]


@pytest.mark.parametrize("emails", [2, 8])
def test_nothing_is_decided_while_the_server_describes_no_email(vendor, emails):
    for number in range(emails):
        vendor.receive(f"old{number}", 700)
    with imap_proxy(vendor.mail.imap_port) as proxy:
        proxy.answer = lambda line: b"NO Server Unavailable. 15" if b"INTERNALDATE" in line else None
        vendor.change(imap_port=proxy.port)
        with pytest.raises(IMAPClientError):
            vendor.poll()
        proxy.answer = lambda _: None
        assert vendor.poll() == []
