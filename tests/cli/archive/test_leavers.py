"""Whoever left stays out after a restore, and each service notices the restore by the topic of leavers."""

from __future__ import annotations

import asyncio
import json
import sqlite3
from contextlib import closing, suppress
from unittest.mock import AsyncMock

import pytest
from msgspec import structs
from sqlalchemy import func, select

from garant.client import BILLING, STATUS, SUPPORT
from garant.client.support.backups import GET_BACKUPS
from services.billing import restore_watch as billing_watch
from services.billing import tables as billing_tables
from services.billing.restore.hold import begin_restore
from services.billing.restore.invoices import confirm_restore, is_restore_unconfirmed
from services.billing.stripe_sync.history import History
from services.billing.stripe_sync.store import read_histories, store_histories
from services.status import restore_watch as status_watch
from services.support import restore_watch as support_watch
from services.support.installation.backups.review import start_review
from services.support.mail.sending.due_emails import select_due_emails
from services.support.mail.sending.outbox import queue_email
from services.support.tables import outgoing_emails
from shared.database import read_transaction, write_transaction
from shared.database.outbox_check import DatabaseBehind
from shared.kafka.blocking_reader import read_topic
from shared.kafka.login_errors import BrokerRefused, NoToken
from shared.kafka.topic_admin import ensure_topics
from shared.restore.notes import read_unreported
from shared.restore.watch import RestoreWatch
from shared.topics import LEAVERS
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, garant, garant_json
from tests.cli.kit.erasure import ADDRESS, CLOCK, EVERYWHERE, OTHER, engines, find  # noqa: F401
from tests.cli.kit.secure_billing import SUBSCRIPTION
from tests.kit.broker import delete_topics
from tests.kit.databases import SetClock
from tests.kit.waiting import until
from tests.services.billing.kit.basics import RULES, Billing
from tests.services.status.kit.basics import subscribe
from tests.services.support.kit.basics import Inbox, email, store_email
from tests.services.support.kit.outgoing_emails import EMAIL

SERVICES = ("billing", "status", "support")


class WatchedDatabases:
    """The three databases of `engines`, with their dumps and their watches."""

    def __init__(self, engines, kafka):  # noqa: F811
        self.engines, self.kafka, self.dumps = engines, kafka, {}

    def watch(self, service):
        engine, support = self.engines[service], PeerClient(SUPPORT.url, lambda: TOKEN, "TEST")
        database = {
            "billing": lambda: billing_watch.describe_database(engine, lambda: RULES, support, CLOCK),
            "status": lambda: status_watch.describe_database(engine, support, CLOCK),
            "support": lambda: support_watch.describe_database(engine, CLOCK),
        }[service]()
        return database, RestoreWatch(self.kafka, engine, database, CLOCK)

    def is_copied(self, database):
        """Whether the restore is reported, and Kafka has all leavers and the latest marks."""
        table = database.leavers.table
        with read_transaction(self.engines[database.service]) as connection:
            if connection.execute(select(table).filter_by(is_published=False)).first():
                return False
            if read_unreported(connection, table.metadata, database.service):
                return False
            until_now = {at.table.name: select(func.max(at)).where(at <= CLOCK()) for at in database.changes}
            latest = {name: connection.scalar(query) or 0 for name, query in until_now.items()}
        records, prefix = read_topic(self.kafka, LEAVERS), f"{database.service}/mark/".encode()
        marks = {one.key.decode().split("/")[-1]: one.value for one in records if one.key.startswith(prefix)}
        return latest == {name: json.loads(mark)["at"] for name, mark in marks.items()}

    def run(self, *services):
        """Starts the services' watches, and stops them once they have nothing left to do."""

        async def run_one(service):
            database, watch = self.watch(service)
            task = asyncio.create_task(watch.run())
            await until(lambda: task.done() or (watch.compared.is_set() and self.is_copied(database)))
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task

        async def run_all():
            await asyncio.gather(*map(run_one, services or SERVICES))

        asyncio.run(run_all())
        CLOCK.now += 1_000

    def dump(self):
        for service, engine in self.engines.items():
            with closing(sqlite3.connect(engine.url.database)) as live:
                live.backup(self.dumps.setdefault(service, sqlite3.connect(":memory:")))
        CLOCK.now += 1_000

    def restore(self, *services):
        for service in services or SERVICES:
            with closing(sqlite3.connect(self.engines[service].url.database)) as live:
                self.dumps[service].backup(live)


@pytest.fixture(autouse=True)
def _keep_clock(monkeypatch):
    """Puts back the clock, which the tests of erasures share."""
    monkeypatch.setattr(CLOCK, "now", CLOCK.now)


@pytest.fixture
def garant_at(engines, kafka_settings):  # noqa: F811
    installation = WatchedDatabases(engines, kafka_settings)
    ensure_topics(kafka_settings)
    yield installation
    for dump in installation.dumps.values():
        dump.close()
    delete_topics(kafka_settings)


def review():
    return SUPPORT.call(GET_BACKUPS).review


def subscribers():
    return {one["address"].lower() for one in STATUS.get("/subscribers")}


def queue(engine, id, purpose, to=OTHER, **more):
    email = structs.replace(EMAIL, to=to, message_id=f"<{id}@garant.example>", date_ms=CLOCK())
    with write_transaction(engine) as connection:
        queue_email(connection, id, purpose, email, **more)
    CLOCK.now += 1


def due(engine, **more):
    with read_transaction(engine) as connection:
        return {one.id for one in select_due_emails(connection, CLOCK(), 20, (), **more)}


def test_an_erasure_survives_the_restore_of_all_databases(garant_at):
    garant_at.dump()  # before any service has seen Kafka, and before anybody has left
    garant("contact erase C-1")
    garant_at.run()
    assert review() is None
    assert not any(b"@" in one.key + one.value for one in read_topic(garant_at.kafka, LEAVERS))
    for _ in range(2):  # the same dump again
        garant_at.restore()
        assert find(garant_at.engines, ADDRESS) == EVERYWHERE
        garant_at.run("support")
        garant_at.run("billing", "status")
        assert find(garant_at.engines, ADDRESS) == set()
        assert find(garant_at.engines, OTHER) == EVERYWHERE
        assert (review().databases, review().is_kafka_intact) == (list(SERVICES), True)
    noticed = {one["subject"] for one in garant_json("activity") if one["action"] == "restore.noticed"}
    assert noticed == set(SERVICES)
    garant("archive review --confirm")
    garant_at.run()
    assert review() is None


def test_opt_outs_and_other_erasures_survive_and_a_later_sign_up_stays(garant_at):
    support, status = garant_at.engines["support"], garant_at.engines["status"]
    message = store_email(support, "beat@example.ch")
    subscribe(status, "back@example.ch", None, CLOCK())
    queue(support, "to-contact", "status-incident", contact="C-2")
    queue(support, "to-subscriber", "status-incident", "gone@example.ch", contact="status-s9")
    queue(support, "to-customer", "invoice", "ap@example.ch", contact="invoices-A-2", account="A-2")
    garant_at.dump()
    SUPPORT.put(
        "/contacts/C-2",
        {"account": "A-2", "language": "fr", "addresses": ["new@example.ch"], "incident_emails": False},
    )
    SUPPORT.delete("/contacts/status-s9")
    SUPPORT.delete(f"/messages/{message}")
    garant("customer forget A-2")
    for one in STATUS.get("/subscribers"):
        if one["address"].lower() != ADDRESS:
            STATUS.delete(f"/subscribers/{one['subscriber']}")
    subscribe(status, "back@example.ch", None, CLOCK())
    garant_at.run()
    garant_at.restore()
    garant_at.run("support")
    garant_at.run("billing", "status")
    garant("archive review --confirm")
    assert not SUPPORT.get("/contacts/C-2")["incident_emails"]
    assert subscribers() == {ADDRESS, "back@example.ch"}
    assert due(support) == set()
    for address in ("beat@example.ch", "gone@example.ch", "ap@example.ch"):
        assert find(garant_at.engines, address) == set()
    assert "customers" not in find(garant_at.engines, OTHER)


def test_a_contact_who_is_entered_again_after_the_restore_keeps_the_opt_out(garant_at):
    garant_at.dump()
    SUPPORT.put(
        "/contacts/C-3",
        {"account": "A-1", "language": "fr", "addresses": ["zoe@example.ch"], "incident_emails": False},
    )
    garant_at.run("support")
    garant_at.restore("support")
    garant_at.run("support")
    body = {"account": "A-1", "language": "fr", "addresses": ["zoe@example.ch"]}
    assert not SUPPORT.put("/contacts/C-4", body)["incident_emails"]
    assert SUPPORT.put("/contacts/C-4", body | {"incident_emails": True})["incident_emails"]


def test_an_erased_persons_email_that_is_read_again_is_not_stored_but_a_later_one_is(garant_at):
    support, erased_at = garant_at.engines["support"], CLOCK() + 5_000
    garant_at.dump()
    CLOCK.now = erased_at
    garant("contact erase C-1")
    garant_at.run("support")
    garant_at.restore("support")
    CLOCK.now += 60_000
    garant_at.run("support")
    clock = SetClock()
    inbox, clock.now = Inbox(support, clock), erased_at - 1_000
    (before,) = inbox.receive(email(sender=ADDRESS))
    assert (before.state, before.ticket) == ("discarded", None)
    assert not find(garant_at.engines, ADDRESS) & {"addresses", "messages", "outgoing_emails"}
    clock.now = erased_at + 1_000
    (after,) = inbox.receive(email("Hello again", sender=ADDRESS, message_id="<2@example.ch>"))
    assert not after.erased


def test_only_a_person_brings_an_erased_address_back(engines):  # noqa: F811
    garant("contact erase C-1")
    row = SUBSCRIPTION | {"targets": [], "deployment": "on-premises"}
    row |= {"customer": {"name": "Firm 1", "email": ADDRESS.upper()}, "currency": "CHF"}
    contacts = {"contacts": [{"account": "A-1", "address": ADDRESS}]}
    history = History("sub_1", "A-1", "CHF", 1, {}, customer={"name": ADDRESS, "email": ADDRESS})

    (result,) = BILLING.post("/imports", {"rows": [row]})["rows"]
    assert "erased" in [one["values"].get("kind") for one in result["warnings"]]
    assert SUPPORT.post("/contact-imports", contacts)["contacts"][0]["outcome"] == "removed"
    with write_transaction(engines["billing"]) as connection:
        store_histories(connection, [history], "UTC", CLOCK())
        assert read_histories(connection, ["sub_1"])["sub_1"].customer == {"name": "A-1"}
    assert find(engines, ADDRESS) == set()

    garant(f"contact put C-3 --account A-1 --address {ADDRESS}")
    garant("contact put C-3 --account A-1 --address new@example.ch")
    assert SUPPORT.post("/contact-imports", contacts)["contacts"][0]["outcome"] == "new"
    BILLING.put("/customers/A-1", {"name": "Firm 1", "email": ADDRESS})
    (result,) = BILLING.post("/imports", {"rows": [row]})["rows"]
    assert "erased" not in [one["values"].get("kind") for one in result["warnings"]]


def test_bulk_emails_from_before_the_restore_wait_for_the_review(garant_at):
    support = garant_at.engines["support"]
    garant_at.dump()
    garant("incident open --title Slow --impact minor --text Looking")
    garant_at.run("status")
    queue(support, "investigating", "status-incident", incident="I-1")
    queue(support, "only-news", "status-incident", "zoe@example.ch", incident="I-1")
    queue(support, "to-removed", "status-incident", ADDRESS, incident="I-1", contact="C-1")
    queue(support, "terms", "terms")
    queue(support, "down", "status-change")
    queue(support, "reply", "reply")
    assert due(support, held_until=CLOCK()) == {"reply"}
    garant_at.restore("status")
    garant_at.run("status")
    assert (review().databases, review().waiting_emails, review().tickets) == (["status"], 5, [])
    queue(support, "resolved", "status-incident", incident="I-1")
    queue(support, "up", "status-change")
    assert due(support) == {"reply", "resolved", "up"}
    garant("contact remove C-1")
    garant("archive review --confirm")
    assert due(support) == {"reply", "resolved", "up", "only-news", "terms"}
    with read_transaction(support) as connection:
        reason = select(outgoing_emails.c.reason).filter_by(id="investigating")
        assert connection.scalar(reason) == "outdated after a restore"


def test_notices_that_support_writes_again_wait_too_and_staff_can_discard_old_news(engines):  # noqa: F811
    support = engines["support"]
    queue(support, "old-news", "status-maintenance")
    queue(support, "old-invoice", "invoice")
    with write_transaction(support) as connection:
        start_review(connection, CLOCK())
    CLOCK.now += 1
    for purpose in ("terms", "credit", "invoice", "status-incident", "alert"):
        queue(support, purpose, purpose)
    assert due(support) == {"invoice", "status-incident", "alert"}
    garant("archive review --confirm --discard-news")
    assert due(support) == {"invoice", "status-incident", "alert", "terms", "credit", "old-invoice"}


@pytest.mark.parametrize("has_new_iban", [False, True])
def test_the_last_invoice_number_does_not_answer_for_lost_bank_details(garant_at, has_new_iban):
    billing = garant_at.engines["billing"]
    garant_at.dump()
    BILLING.put("/customers/A-3", {"name": "Firm 3"})
    if has_new_iban:
        with write_transaction(billing) as connection:
            connection.execute(billing_tables.sellers.insert().values(details="{}", changed_at=CLOCK()))
    garant_at.run("billing")
    garant_at.restore("billing")
    with write_transaction(billing) as connection:  # as `garant archive align billing --last-invoice` does
        begin_restore(connection, RULES, CLOCK())
        confirm_restore(connection, "2026-000007")
    garant_at.run("billing")
    assert review().databases == ["billing"]
    with read_transaction(billing) as connection:
        assert is_restore_unconfirmed(connection) == has_new_iban


def test_a_lost_invoice_alone_shows_the_restore(garant_at):
    billing = Billing(garant_at.engines["billing"], CLOCK)
    billing.start("S-1")
    BILLING.put("/customers/A-1", {"name": "Firm 1", "postal_code": "1204", "town": "Genève"})
    garant_at.dump()
    billing.issue("2025-01-01")
    garant_at.run("billing")
    garant_at.restore("billing")
    garant_at.run("billing")
    assert review().databases == ["billing"]
    assert billing.read(is_restore_unconfirmed)


def test_a_new_kafka_gets_the_leavers_again_and_the_review_does_not_vouch_for_it(garant_at):
    garant("contact erase C-1")
    garant_at.run("status")
    keys = {one.key for one in read_topic(garant_at.kafka, LEAVERS)}
    old, garant_at.kafka = (
        garant_at.kafka,
        garant_at.kafka.model_copy(update={"prefix": garant_at.kafka.prefix + "b."}),
    )
    ensure_topics(garant_at.kafka)
    with write_transaction(garant_at.engines["status"]) as connection:
        status_watch.note_lost_activity(connection, CLOCK())
    garant_at.run("status")
    assert {one.key for one in read_topic(garant_at.kafka, LEAVERS)} == keys
    assert not review().is_kafka_intact
    delete_topics(old)


def test_a_restore_is_noticed_although_the_clock_was_once_ahead(garant_at):
    CLOCK.now += 10**9
    garant("contact put C-3 --account A-1 --address zoe@example.ch")
    CLOCK.now -= 10**9
    garant_at.dump()
    garant("contact remove C-2")
    garant_at.run("support")
    garant_at.restore("support")
    garant_at.run("support")
    assert review().databases == ["support"]


@pytest.mark.parametrize("error", [NoToken, BrokerRefused, ConnectionError])
async def test_a_failed_login_does_not_count_as_a_comparison(engines, monkeypatch, error):  # noqa: F811
    monkeypatch.setattr("shared.restore.watch.check_connection", AsyncMock(side_effect=error("not now")))
    _, watch = WatchedDatabases(engines, None).watch("support")
    task = asyncio.create_task(watch.run())
    await watch.tried.wait()
    task.cancel()
    assert not watch.compared.is_set()


def test_a_database_that_is_restored_while_in_use_stops_the_watch(garant_at):
    garant_at.dump()
    garant("contact put C-3 --account A-1 --address zoe@example.ch")

    async def restore_meanwhile():
        database, watch = garant_at.watch("support")
        task = asyncio.create_task(watch.run())
        await until(lambda: garant_at.is_copied(database))
        garant_at.restore("support")
        with write_transaction(garant_at.engines["support"]):
            pass  # any write wakes the watch
        await until(task.done)
        await task

    with pytest.raises(DatabaseBehind):
        asyncio.run(restore_meanwhile())
