"""The databases that commit 06bff0f3 wrote, converted, under today's APIs and workers."""

# ruff: noqa: S608
from __future__ import annotations

import fcntl
import json
import os
import secrets
import shutil
import signal
import sqlite3
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from fastapi.testclient import TestClient
from sqlalchemy import NullPool, create_engine, text

from cli.archive.archived_topics import ArchivedTopics
from cli.archive.storage import Storage
from cli.audit.checks.billing_credits import compare_billing_credits
from cli.audit.checks.verification import compare_replay
from cli.audit.replay_progress import ReplayProgress
from cli.format1.backup_folder import list_cuts
from cli.format1.converted_archive import write_converted_archive
from cli.format1.converted_history import ConvertedHistory, convert_history
from cli.format1.databases import compare_totals, convert_databases
from cli.format1.databases.convert import CONVERSIONS
from cli.format1.databases.old_schema import OLD_TABLES
from cli.format1.old_backup import OldBackup
from cli.format1.old_topics import NotConverted
from garant.events.codec import Undecodable, decode_credit, decode_emitted_event, decode_event
from garant.time import HOUR, MINUTE
from services.billing import api as billing_api
from services.billing.credits.conflicting import store_conflicting
from services.billing.settings import BillingSettings
from services.status import api as status_api
from services.status.page.incidents.store import all_incidents_since
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.notifications import addressed
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.support import api as support_api
from services.support.consumer import TOPICS, ConsumedEvent, handle_events
from services.support.mail.sending.due_emails import select_due_emails
from services.support.notifications.write_notifications import write_due_notifications
from shared.database import SENDING, DatabaseUnusable, migrate, open_engine, read_transaction, try_lock
from shared.topics import CREDITS, DEADLINES, NOTICES, QUOTA, TERMS_EVENTS, UPTIME_CHANGES, Topic
from tests.cli.kit.format1_installation import old_databases, recorded_answers, unpack_backup
from tests.kit.chosen_terms import keep_terms_in_support
from tests.kit.databases import KINDS, SetClock, empty_url
from tests.services.billing.kit.basics import RULES, Billing, book_credit
from tests.services.status.kit.projected_page import ProjectedPage, page_config
from tests.services.support.kit.basics import Inbox, email, support_settings

pytestmark = pytest.mark.slow

ON_SQLITE = pytest.mark.parametrize("kind", ["sqlite"], indirect=True)
COMPONENTS = {"app": ["demo-app"], "shop": ["demo-shop"]}
BILLING = BillingSettings()


class Upgrade:
    """The old databases and three empty ones. The clock stands an hour after the last backup."""

    def __init__(self, kind: str, backup: Path, history: ConvertedHistory, folder: Path, stack: ExitStack):
        self.history, self.answers = history, recorded_answers(kind)
        self.clock = SetClock(OldBackup(backup).began_at)
        self.clock.now += HOUR
        self.old = stack.enter_context(old_databases(kind, folder))
        self.new = {name: stack.enter_context(empty_url(kind, folder / name)) for name in CONVERSIONS}
        self.engines = {name: open_engine(url, CONVERSIONS[name].config) for name, url in self.new.items()}
        for engine in self.engines.values():
            stack.callback(engine.dispose)

    def convert(self) -> None:
        convert_databases(self.old, self.new, self.history)
        assert [one for one in compare_totals(self.old, self.new) if one.before != one.after] == []

    def api(self, service: str) -> TestClient:
        engine, token = self.engines[service], secrets.token_urlsafe()
        if service == "billing":
            api = billing_api.build_api(engine, RULES, token, self.clock, list, list)
        elif service == "support":
            api = support_api.build_api(engine, support_settings(), token, self.clock, list, list)
        else:
            page, rules = page_config(COMPONENTS), AddressRules(True, True)
            api = status_api.build_api(engine, token, self.clock, lambda: page, rules, list, list)
        return TestClient(api, headers={"Authorization": f"Bearer {token}"})

    def records(self, topic: Topic) -> list[tuple[int, Any]]:
        numbers = self.history.old.ranges[topic]
        return [(number, one) for number in numbers for one in self.history.read(topic, number)]

    def run_support(self) -> set[str]:
        """Support reads on, and gets the SLA service's events once more, as at that service's first start.
        Returns the ids of the emails that are then due."""
        engine, settings, consumed = self.engines["support"], support_settings(), []
        emitted = (DEADLINES, QUOTA, NOTICES)
        for topic, shift in (*((one, 0) for one in TOPICS), *((one, 1_000_000) for one in emitted)):
            for number, record in self.records(topic):
                try:
                    event = (decode_emitted_event if topic in emitted else decode_event)(record.value)
                except Undecodable:
                    event = None
                consumed.append(ConsumedEvent(topic, number, record.offset + shift, event, record.timestamp))
        write_due_notifications(engine, settings, self.clock)  # it does not wait for the consumer
        handle_events(engine, settings, consumed, self.clock)
        self.clock.now += 15 * MINUTE  # so long does a warning about the quota wait
        write_due_notifications(engine, settings, self.clock)
        with read_transaction(engine) as connection:
            return {one.id for one in select_due_emails(connection, self.clock(), 1_000, ())}

    def waiting_emails(self) -> set[str]:
        query = "SELECT id FROM letters WHERE state = 'waiting' AND purpose <> 'marker'"
        return {
            row.id for name in {"support", "notify"} & set(self.old) for row in sql(self.old[name], query)
        }


def sql(url: str, statement: str, **values: Any) -> list[Any]:
    with create_engine(url, poolclass=NullPool).begin() as connection:
        result = connection.execute(text(statement), values)
        return list(result) if result.returns_rows else []


def pick(answer: Mapping[str, Any], names: str) -> list[Any]:
    return [answer[name] for name in names.split()]


@pytest.fixture(scope="module", params=KINDS)
def kind(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def backup(kind: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpack_backup(kind, tmp_path_factory.mktemp("backup"))


@pytest.fixture(scope="module")
def history(backup: Path) -> ConvertedHistory:
    return convert_history(OldBackup(backup))


@pytest.fixture
def upgrade(kind: str, backup: Path, history: ConvertedHistory, tmp_path: Path) -> Iterator[Upgrade]:
    with ExitStack() as stack:
        yield Upgrade(kind, backup, history, tmp_path, stack)


REWRITTEN = {
    "counters": "name last",
    "ledger_entries": "record cause period",
    "quarantine": "record digest",
    "positions": "place offset",
    "tickets": "origin",
    "ticket_facts": "fact",
    "messages": "state reason",
    "letters": "state reason next_attempt_at",
    "occasions": "occasion state",
    "written": "occasion",
    "incidents": "title components",
    "incident_updates": "text said",
    "askings": "components",
    "subscribers": "components",
    "mails": "purpose contact body",
    "hooks": "components said",
}
"""The columns whose values have another form today. The tests below see what becomes of them."""


def test_every_column_is_carried_over_or_dropped_for_a_reason(upgrade: Upgrade) -> None:
    upgrade.convert()  # it refuses a column that OLD_TABLES does not name
    for service, tables in OLD_TABLES.items():
        new = upgrade.new.get(service, upgrade.new["support"])
        for name, table in tables.items():
            assert all(table.dropped.values())
            if table.successor is None:
                continue
            same = {k: v for k, v in table.new_names.items() if k not in REWRITTEN.get(name, "").split()}
            before = [row._mapping for row in sql(upgrade.old[service], f"SELECT * FROM {name}")]
            after = [row._mapping for row in sql(new, f"SELECT * FROM {table.successor}")]
            assert all(set(table.new_names.values()) <= set(row) for row in after)
            lost = Counter(tuple(row[one] for one in same) for row in before)
            lost -= Counter(tuple(row[one] for one in same.values()) for row in after)
            assert not (same and lost), f"{service}: {name}"


def test_billing_shows_the_same_and_goes_on_without_charging_anything_again(upgrade: Upgrade) -> None:
    upgrade.convert()
    http, answers = upgrade.api("billing"), upgrade.answers

    def summary(invoice: Mapping[str, Any]) -> list[Any]:
        lines = [pick(one, "kind amount credit") for one in invoice["lines"] if one["kind"] != "rounding"]
        return [*pick(invoice, "subscription term_start term_end currency carried_over held"), lines]

    for invoice in answers["billing /invoices"]:
        shown = http.get(f"/invoices/{invoice['number']}").json()
        assert summary(shown) == summary(invoice)
        assert pick(shown, "total issued_on voided_at") == pick(invoice, "total issued_on voided_at")
    assert "issued without seller details" in http.get(f"/invoices/{invoice['number']}/pdf").text
    for route, answer in answers.items():
        if route.endswith("/next-invoice"):  # two subscriptions changed their price inside a term
            assert summary(http.get(route.split()[1]).json()) == summary(answer)
        elif route.endswith("/credits") or route == "billing /held":
            names = "credit amount" if route == "billing /held" else "credit granted used settled open"
            shown = http.get(route.split()[1]).json()
            if route.endswith("/credits"):  # a list leaves out the unused credits that were withdrawn
                assert {one["credit"] for one in shown} <= {one["credit"] for one in answer}
                shown = [http.get(f"/credits/{one['credit']}").json() for one in answer]
            assert [pick(one, names) for one in shown] == [pick(one, names) for one in answer]

    engine, records = upgrade.engines["billing"], [one.value for _, one in upgrade.records(CREDITS)]
    booked = {
        book_credit(engine, decode_credit(one), one, "", upgrade.clock, BILLING.limits) for one in records
    }
    assert booked == {"repeat"}
    last = answers["billing /invoices"][-1]
    Billing(engine, upgrade.clock).add_addresses()
    assert http.post("/invoices", json={"through": last["issued_on"]}).json()["issued"] == []
    for table in ("invoice_emails", "email_switches", "credit_queue", "credit_transfers"):
        assert sql(upgrade.new["billing"], f"SELECT * FROM {table}") == []

    release = {"credit": answers["billing /held"][0]["credit"], "release": "R", "author": "staff-7"}
    release["reason"] = "It was our fault"
    http.post(f"/subscriptions/{release['credit'].split('/')[0]}/releases", json=release).raise_for_status()
    through = answers["billing /subscriptions/demo-shop/next-invoice"]["term_start"]
    issued = http.post("/invoices", json={"through": through}).json()["issued"]
    assert int(issued[0][-6:]) == int(last["number"][-6:]) + 1
    change = {"effective_on": str(date.fromisoformat(through).replace(day=15)), "price": "999.00"}
    http.post("/subscriptions/demo-shop/changes", json=change).raise_for_status()
    assert "price-settlement" in http.get("/subscriptions/demo-shop/next-invoice").text


@ON_SQLITE
def test_a_lower_price_that_was_never_refunded_is_not_charged_back(upgrade: Upgrade) -> None:
    upgrade.convert()
    http = upgrade.api("billing")
    lowered = [one for one in upgrade.answers["billing /invoices"] if one["subscription"] == "lac-cloud"][2]
    undone = {"effective_on": f"{lowered['term_start'][:8]}20", "price": "199.00"}
    for change in (undone, {"effective_on": lowered["term_end"], "price": "149.00"}):
        http.post("/subscriptions/lac-cloud/changes", json=change).raise_for_status()
    assert "price-settlement" not in http.get("/subscriptions/lac-cloud/next-invoice").raise_for_status().text
    http.post(f"/invoices/{lowered['number']}/void", json={"reason": "Goodwill"}).raise_for_status()
    assert "price-settlement" not in http.get("/subscriptions/lac-cloud/next-invoice").text


@ON_SQLITE
def test_a_conflicting_credit_is_recognised_when_it_comes_again(upgrade: Upgrade) -> None:
    sql(
        upgrade.old["billing"],
        "INSERT INTO quarantine SELECT 1, 'old', 'why', account, subscription, credit, revision, amount,"
        " record, 'where', booked_at, 1, NULL, NULL FROM ledger_entries ORDER BY sequence LIMIT 1",
    )
    upgrade.convert()
    records = {one.value for _, one in upgrade.records(CREDITS)}
    with upgrade.engines["billing"].begin() as connection:
        for one in records:
            store_conflicting(connection, decode_credit(one), one.decode(), "why", "where", upgrade.clock())
    seen = sql(upgrade.new["billing"], "SELECT times_seen FROM quarantine ORDER BY id")
    assert seen == [(2,)] + [(1,)] * (len(records) - 1)


def test_an_audit_agrees_with_the_ledger(upgrade: Upgrade, backup: Path, tmp_path: Path) -> None:
    upgrade.convert()
    location, engine = str(tmp_path / "archive"), upgrade.engines["billing"]
    write_converted_archive(upgrade.history, Storage(location), OldBackup(backup).began_at, lambda _: None)
    topics, now = ArchivedTopics(location), upgrade.clock()
    assert compare_replay(topics, engine, now, ReplayProgress(hidden=True), processes=1).differences == []
    assert compare_billing_credits(topics, engine, now).differences == []


def test_tickets_are_shown_found_and_continued(upgrade: Upgrade) -> None:
    upgrade.convert()
    http, old_tickets = upgrade.api("support"), upgrade.answers["support /tickets"]
    tickets = {one["ticket"]: http.get(f"/tickets/{one['ticket']}").json() for one in old_tickets}
    names = "account subscription subject severity kind status received_at responded_at due_at"
    assert [pick(one, names) for one in tickets.values()] == [pick(one, names) for one in old_tickets]
    for (number,) in sql(upgrade.old["support"], "SELECT message FROM messages"):
        http.get(f"/messages/{number}").raise_for_status()

    def find(**wanted: Any) -> set[str]:
        return {one["ticket"] for one in http.get("/tickets", params=wanted).json()}

    assert find(q="grüezi prüfen") == {"T-000001"}  # the customer's word, and one of our reply
    assert find(q="Vergessen") == set()
    assert find(waiting_for_customer=True) == {"late"}
    assert tickets["T-000005"]["moved_to"] == "T-000006"
    zoe = {"account": "mueller", "addresses": ["zoe@mueller.example"], "name": "Zoë", "language": "de"}
    assert "erased" in http.put("/contacts/zoe", json=zoe).text

    before = sql(upgrade.new["support"], "SELECT count(*) FROM ticket_events")
    work = http.post("/tickets/T-000003/work", json={"minutes": 40}, headers={"Idempotency-Key": "work-1"})
    work.raise_for_status()
    http.post("/tickets/T-000001/response", json={"text": "Wir prüfen es."}).raise_for_status()
    assert sql(upgrade.new["support"], "SELECT count(*) FROM ticket_events") == before
    assert upgrade.run_support() == upgrade.waiting_emails() != set()

    [(ours, *_)] = sql(upgrade.old["support"], "SELECT message_id FROM letters WHERE id LIKE '%003/reply/%'")
    inbox = Inbox(upgrade.engines["support"], upgrade.clock)
    reply = inbox.receive_one(email(sender="chloe@lac.example", more=[f"In-Reply-To: {ours}"]))
    assert (reply.state, reply.ticket) == ("joined", "T-000003")
    assert inbox.receive_one(email(message_id="<2@demo.example>")).ticket == f"T-{len(tickets) + 1:06d}"
    http.post("/tickets/T-000004/response", json={"text": "Ten francs."}).raise_for_status()
    assert http.get("/tickets/T-000004").json()["emails"][-1]["recipient"] == "stranger@elsewhere.example"


@ON_SQLITE
@pytest.mark.parametrize("behind", ["support", "notify"])
def test_a_warning_goes_out_once_whichever_old_service_was_behind(upgrade: Upgrade, behind: str) -> None:
    waiting, notify = upgrade.waiting_emails(), upgrade.old["notify"]
    [(letter, occasion)] = sql(
        notify, "SELECT letter, occasion FROM written JOIN letters ON id = letter WHERE state = 'waiting'"
    )
    sql(notify, "DELETE FROM written WHERE letter = :id", id=letter)
    sql(notify, "DELETE FROM letters WHERE id = :id", id=letter)
    undo = "DELETE FROM occasions" if behind == "notify" else "UPDATE occasions SET state = 'open'"
    sql(notify, f"{undo} WHERE occasion = :id", id=occasion)
    sql(upgrade.old[behind], "DELETE FROM positions")
    sql(upgrade.old[behind], "DELETE FROM quotas")
    upgrade.convert()
    keep_terms_in_support(upgrade.engines["support"])  # billing does that, because it has paid credits
    due = upgrade.run_support()
    # The service that was behind had not read that another customer's time was corrected after a warning.
    [written] = {one for one in due - waiting if not one.startswith("quota/mueller-cloud/")}
    assert len(due - waiting) == 2
    assert written.startswith(occasion)
    assert waiting - due == {letter}


@ON_SQLITE
def test_a_notice_that_waited_for_a_contact_is_still_sent(upgrade: Upgrade) -> None:
    upgrade.convert()
    contact = {"account": "held", "addresses": ["new@held.example"], "name": "New", "language": "en"}
    upgrade.api("support").put("/contacts/new", json=contact).raise_for_status()
    assert upgrade.run_support() - upgrade.waiting_emails() == {"terms/tiers/held/new"}


@ON_SQLITE
def test_staff_decide_on_an_email_that_may_have_gone_out(upgrade: Upgrade) -> None:
    in_doubt = upgrade.waiting_emails()
    for service, state in (("support", "sending"), ("notify", "doubtful")):
        sql(upgrade.old[service], "UPDATE letters SET state = :state WHERE state = 'waiting'", state=state)
    upgrade.convert()
    assert upgrade.run_support() == set()
    http = upgrade.api("support")
    assert all(id in http.get("/worklist").text for id in in_doubt)


@ON_SQLITE
def test_a_service_that_never_ran_notifies_nobody_of_the_past(upgrade: Upgrade) -> None:
    del upgrade.old["notify"], upgrade.old["billing"], upgrade.old["status"]
    upgrade.convert()
    assert upgrade.run_support() == upgrade.waiting_emails()
    assert sql(upgrade.new["billing"], "SELECT * FROM email_switches") == []


def test_the_status_page_announces_only_what_is_new(upgrade: Upgrade) -> None:
    # As if the shop had been on the page, which had announced only the first of its two corrections.
    first = next(one for _, one in upgrade.records(UPTIME_CHANGES) if b"DowntimeCorrected" in one.value)
    for key in ("component/shop", f"corrected/shop/{json.loads(first.value)['starts_at'][:10]}/0a1b"):
        sql(upgrade.old["status"], "INSERT INTO noted VALUES (:key, :at)", key=key, at=first.timestamp)
    upgrade.convert()
    http, engine, page = upgrade.api("status"), upgrade.engines["status"], ProjectedPage(COMPONENTS)
    shown, names = http.get("/incidents").json(), "incident title impact components opened_at resolved_at"
    assert [pick(one, names) for one in shown] == [
        pick(one, names) for one in upgrade.answers["status /incidents"]
    ]
    assert shown[1]["updates"][1]["text"]["fr"] == "Der Speicher läuft über."
    for topic in (TERMS_EVENTS, UPTIME_CHANGES):
        for number, one in upgrade.records(topic):
            page.projection.apply(topic, number, one.offset, one.value, one.headers, one.timestamp)

    def dispatch() -> int:
        with read_transaction(engine) as connection:
            site = page.projection.site(upgrade.clock(), all_incidents_since(connection, 0))
        assert site.maintenance
        assert len(site.components["shop"].corrections) == 2
        return Dispatcher(engine, upgrade.clock).dispatch(site)

    incident = {
        "title": {"en": "No answer", "fr": "Pas de réponse"},
        "text": {"en": "We are looking into it."},
        "impact": "major",
        "components": ["app"],
    }
    assert http.post("/incidents", json=incident, headers={"Idempotency-Key": "i-1"}).status_code == 200
    [hook] = sql(upgrade.old["status"], "SELECT * FROM hooks WHERE idempotency_key = 'hook-1'")
    again = http.post("/hooks", json={"url": hook.url}, headers={"Idempotency-Key": "hook-1"})
    assert pick(again.json(), "hook secret") == [hook.hook, hook.secret]
    assert dispatch() == 1
    [call] = sql(upgrade.new["status"], "SELECT body FROM webhook_calls WHERE state = 'waiting'")
    assert json.loads(call.body)["data"]["periods"][0].endswith("-25")
    http.post("/incidents", json=incident).raise_for_status()
    assert dispatch() == 1


@ON_SQLITE
def test_an_email_that_notify_had_got_from_the_status_page_is_not_written_again(upgrade: Upgrade) -> None:
    sent = sql(upgrade.old["notify"], "SELECT * FROM letters WHERE purpose = 'status-change'")[0]
    about = {"kind": "corrected", "components": ["Shop"], "periods": ["2026-11"]}
    body = {"language": "en", "vendor": "V", "product": "P", "zone": "UTC", "page_url": "https://a.example/"}
    for id, refused in ((sent.id, None), ("news/waiting", None), ("news/refused", "refused: to")):
        row = {"id": id, "contact": sent.contact, "body": json.dumps(body | {"about": about}), "no": refused}
        sql(upgrade.old["status"], "INSERT INTO mails VALUES (:id, 'news', :contact, :body, 0, :no)", **row)
    upgrade.convert()
    rows = sql(
        upgrade.new["status"], "SELECT * FROM notifications JOIN subscribers ON subscriber = recipient"
    )
    emails = [addressed(json.loads(one.body), one.id, one.recipient, one.address, "token") for one in rows]
    states = upgrade.api("support").post("/notifications", json={"notifications": emails}).json()
    assert {one["id"]: one["state"] for one in states} == {sent.id: "accepted", "news/waiting": "waiting"}


@ON_SQLITE
def test_what_a_killed_service_left_in_its_log_counts_and_no_old_file_changes(
    upgrade: Upgrade, tmp_path: Path
) -> None:
    home = tmp_path / "home"
    with closing(sqlite3.connect(home / "support.db", isolation_level=None)) as service:
        service.execute("UPDATE contacts SET name = 'Only in the log' WHERE contact = 'anna'")
        for suffix in ("", "-wal", "-shm"):
            shutil.copy(home / f"support.db{suffix}", home / f"killed.db{suffix}")
    upgrade.old["support"] = f"sqlite:///{home / 'killed.db'}"
    before = {file: file.read_bytes() for file in home.glob("*.db*")}
    upgrade.convert()
    assert {file: file.read_bytes() for file in home.glob("*.db*")} == before
    assert sql(upgrade.new["support"], "SELECT contact FROM contacts WHERE name LIKE '% log'") == [("anna",)]


CONVERT = """
import json, pathlib, sys
from cli.format1.converted_history import convert_history
from cli.format1.databases import convert_databases
from cli.format1.old_backup import OldBackup
convert_databases(*json.loads(sys.argv[1]), convert_history(OldBackup(pathlib.Path(sys.argv[2]))))
"""


def test_no_service_starts_after_a_kill_until_the_conversion_is_repeated(
    upgrade: Upgrade, backup: Path
) -> None:
    killed = subprocess.run(
        [sys.executable, "-c", CONVERT, json.dumps([upgrade.old, upgrade.new]), backup],
        env=os.environ | {"GARANT_FAILPOINTS": "upgrade.database.filled:2"},
        check=False,
    )
    assert killed.returncode == -signal.SIGKILL
    for name in ("support", "status"):  # one was being filled, and the other came next
        with pytest.raises(DatabaseUnusable, match=r"only partly converted.*garant platform upgrade"):
            migrate(upgrade.engines[name], CONVERSIONS[name].config)
    upgrade.convert()
    for name, engine in upgrade.engines.items():
        migrate(engine, CONVERSIONS[name].config)

    sql(upgrade.new["status"], "DELETE FROM subscribers WHERE language = 'fr'")
    convert_databases(upgrade.old, upgrade.new, upgrade.history)
    assert ("subscribers", "2", "1") in compare_totals(upgrade.old, upgrade.new)
    sql(upgrade.old["support"], "UPDATE contacts SET name = 'Changed since'")
    with pytest.raises(NotConverted, match=r"support database .* was converted from other data"):
        upgrade.convert()


def test_wrong_databases_are_refused(upgrade: Upgrade, backup: Path, tmp_path: Path) -> None:
    old, new = upgrade.old, upgrade.new
    migrate(upgrade.engines["status"], CONVERSIONS["status"].config)
    others = {name: new[name] for name in ("billing", "support")}
    for wrong_old, wrong_new, message in (
        (old, new, "new status database .* is not empty"),
        (old, new | {"billing": old["billing"]}, "is also the old billing one"),
        (old, new | {"status": new["support"]}, "is also the new support one"),
        (old, others, "no new status database"),
        (old | {"status": old["notify"]}, new, "not a status database of format 1: it has no column"),
        ({"billing": new["status"]}, others, "not a billing database of format 1: it has schema 20"),
        (old | {"notify": f"sqlite:///{tmp_path}/none.db"}, new, "none.db cannot be read"),
    ):
        with pytest.raises(NotConverted, match=message):
            convert_databases(wrong_old, wrong_new, upgrade.history)
    with pytest.raises(NotConverted, match=r"has read \d+ records of sla\..*, which has only"):
        convert_databases(old, new, convert_history(OldBackup(backup, list_cuts(backup)[0])))
    sql(old["support"], "ALTER TABLE contacts ADD COLUMN phone TEXT")
    with pytest.raises(NotConverted, match=r"contacts\.phone, which would be lost"):
        upgrade.convert()


@ON_SQLITE
def test_the_ledger_of_another_installation_is_refused(upgrade: Upgrade, tmp_path: Path) -> None:
    other = convert_history(OldBackup(unpack_backup("postgresql", tmp_path)))
    sql(upgrade.old["billing"], "DELETE FROM positions")
    with pytest.raises(NotConverted, match=r"from a record that is not on sla\.credits"):
        convert_databases({"billing": upgrade.old["billing"]}, upgrade.new, other)


def test_the_database_of_a_running_service_is_refused(upgrade: Upgrade, kind: str, tmp_path: Path) -> None:
    with ExitStack() as service:
        if kind == "sqlite":
            fcntl.flock(service.enter_context((tmp_path / "home/notify.db.lock").open("w")), fcntl.LOCK_EX)
        else:
            engine = create_engine(upgrade.old["notify"], poolclass=NullPool)
            try_lock(service.enter_context(engine.connect()), SENDING)
        with pytest.raises(NotConverted, match="Stop every instance of the old notify service"):
            upgrade.convert()
