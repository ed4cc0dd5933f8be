"""`garant verify` on every link of the chain, from Kafka and from the archive, beside librdkafka."""

from __future__ import annotations

import asyncio
import re
import time
from functools import partial

import pytest
from click.testing import CliRunner
from msgspec.structs import replace
from sqlalchemy import text

from cli.archive.read_archive import read_since
from cli.archive.storage import Storage
from cli.archive.write_archive import write_archive
from cli.main import app
from garant.client.status.explanations import JournalledEvent, Vote
from garant.events import ClockAdvanced, CreditSettled, Source, TargetStateChanged
from garant.events.codec import decode_probe_event, encode, encode_entry
from garant.money import Amount
from services.audit.explanations.probe_evidence import find_evidence
from services.billing.invoices.settlements import settle_credit
from services.billing.tables import BILLING_DATABASE, CREDIT_OUTBOX
from services.sla.projections.states.state_codec import STATE_VERSION, encode_states
from services.sla.projections.states.uptime_projection import apply_probe_event
from services.sla.runtime.state_store import StateStore
from services.support.installation.backups.review import start_review
from shared.database import migrate, open_engine, wall_clock, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.kafka.ordered_producer import partition_of
from shared.kafka.publish import service_broker
from shared.topics import (
    BILLING_CREDITS,
    JOURNAL,
    PROBE_RESULTS,
    SUBSCRIPTION_EVENTS,
    UPTIME_CHANGES,
    UPTIME_STATE,
)
from tests.cli.kit.commands import TOKEN, serve_api
from tests.cli.kit.verified_history import (
    BEGAN,
    EMITTED,
    INTERVAL,
    OUTAGE_CREDIT,
    RECORDS,
    UPTIME_CREDIT,
    book,
    differences,
    probed,
    publish_all,
    two_outages,
    verify,
)
from tests.kit.databases import SetClock, empty_url
from tests.kit.librdkafka import Raw, open_producer, produce, send
from tests.kit.waiting import WITHIN_S
from tests.services.audit.kit.example_journal import started
from tests.services.billing.kit.basics import DEFAULT_LIMITS, book_credit
from tests.services.support.kit.basics import support_database
from tests.shared.kit.apis import build_support_api
from tests.system.faults.two_outages import delete_records
from tests.system.upgrade.releases import load_dump, unpack

# ruff: noqa: S608 - the statements plant damage
CREDIT = OUTAGE_CREDIT[0].credit
OUTBOX = CREDIT_OUTBOX.stream


@pytest.fixture
def credited(publish, publish_journal, billing):
    """Two credits are granted and booked, and one of them is paid out."""
    publish_journal(RECORDS)
    publish_all(publish)
    book(billing, OUTAGE_CREDIT, UPTIME_CREDIT)
    settle_credit(billing, "S-1", CREDIT, Amount(600), "paid", "by bank", SetClock())


@pytest.fixture
def archived(topics, tmp_path):
    """`archived()` writes the archive, and returns the arguments that verify it."""

    def write():
        location = str(tmp_path / "archive")
        write_archive(topics, Storage(location), "0", time.time_ns() // 1_000_000 + 1, lambda _: None)
        return "--archive", location

    return write


def publish_outbox(billing, publish, change=lambda _, data: data):
    """Publishes what billing has stored, as `change` leaves it. Returns where each event is."""
    with write_transaction(billing) as connection:
        events = CREDIT_OUTBOX.read_unsent(connection)
        changed = [(one, change(one.sequence, one.value)) for one in events]
        places = {
            one.sequence: publish(BILLING_CREDITS, data, None, one.headers) for one, data in changed if data
        }
        CREDIT_OUTBOX.mark_sent(connection, [one.sequence for one in events], wall_clock)
    return places


def damage(billing, *statements):
    with billing.begin() as connection:
        triggers = connection.scalars(text("SELECT name FROM sqlite_master WHERE type = 'trigger'")).all()
        for statement in (*(f"DROP TRIGGER {name}" for name in triggers), *statements):
            connection.execute(text(statement))


@pytest.mark.smoke
@pytest.mark.usefixtures("credited")
def test_it_says_what_it_compared_and_unpublished_events_are_no_difference(billing, publish) -> None:
    assert "0 events on billing.credits, and 3 on their way, with 3 ledger entries" in verify().stderr
    publish_outbox(billing, publish)
    result = verify()
    assert result.stdout == f"Everything agrees. {len(RECORDS)} journal entries were replayed.\n"
    assert f"  {len(EMITTED)} events of the SLA service with a replay of the journal\n" in result.stderr
    assert "  2 credits in the ledger with the same replay\n" in result.stderr
    assert "  3 events on billing.credits with 3 ledger entries\n" in result.stderr


@pytest.mark.usefixtures("credited")
def test_billing_events_that_are_missing_changed_or_unexpected_are_named(
    topics, billing, publish, archived
) -> None:
    places = publish_outbox(
        billing, publish, lambda number, data: number != 2 and data.replace(b"6.00", b"9.00")
    )
    forged = CreditSettled("A-1", "S-1", CREDIT, Amount(-600), "CHF", "2026-1")
    produce(topics, BILLING_CREDITS, [forged], "lz4", "abort")
    ((partition, offset),) = produce(topics, BILLING_CREDITS, [forged], "zstd", "commit")
    ahead = publish(BILLING_CREDITS, encode(forged), None, {"origin": f"{OUTBOX}/0/99/0"})
    expected = {
        f"missing-billing-event:{OUTBOX}/2": "",
        f"changed-billing-event:{places[3]}": "amount is 9.00, by billing's database 6.00",
        f"unexpected-billing-event:billing.credits/{partition}/{offset}": "",
        f"unexpected-billing-event:{ahead}": "",
    }
    assert differences() == differences(*archived()) == expected


@pytest.mark.usefixtures("credited")
def test_a_ledger_that_says_something_else_than_its_events_is_named(billing, publish) -> None:
    publish_outbox(billing, publish)
    damage(billing, "UPDATE ledger_entries SET amount = -500 WHERE kind = 'settlement'")
    assert set(differences()) == {f"unbooked-billing-event:{OUTBOX}/3", "unpublished-entry:ledger/3"}
    damage(billing, "DELETE FROM ledger_entries WHERE kind = 'settlement'")
    assert set(differences()) == {f"unbooked-billing-event:{OUTBOX}/3"}, "it would be paid twice"


@pytest.mark.usefixtures("credited")
def test_approvals_that_the_ledger_does_not_give_are_named(billing) -> None:
    damage(
        billing,
        "UPDATE credit_events SET event = replace(event, '6.58', '9.87') WHERE sequence = 1",
        "DELETE FROM credit_outbox WHERE sequence = 2",
        "DELETE FROM credit_events WHERE sequence = 2",
    )
    assert differences() == {
        f"unbooked-billing-event:{OUTBOX}/1": (
            "total is 9.87, and 9.87 by the approved amounts; by the ledger 6.58"
        ),
        "unpublished-entry:ledger/2": "0.00 of 3.29 is approved",
    }


def test_a_held_credit_has_no_approval_and_an_approved_one_is_not_held(
    publish, publish_journal, billing
) -> None:
    publish_journal(RECORDS)
    publish_all(publish)
    book(billing, UPTIME_CREDIT)
    limits = replace(DEFAULT_LIMITS, per_account=Amount(0))
    assert book_credit(billing, *OUTAGE_CREDIT, "sla.credits/0/0/0", SetClock(), limits) == "held"
    assert differences() == {}
    damage(billing, "UPDATE limit_checks SET hold_reason = 'account-day', credit_limit = 0 WHERE entry = 1")
    assert differences() == {f"unbooked-billing-event:{OUTBOX}/1": "the ledger holds this revision"}


@pytest.mark.usefixtures("credited")
def test_not_everything_agrees_while_a_restore_awaits_review(tmp_path, monkeypatch) -> None:
    with (
        support_database("sqlite", tmp_path) as engine,
        serve_api(build_support_api(engine, TOKEN), "support"),
    ):
        assert verify().stdout.startswith("Everything agrees.")
        with write_transaction(engine) as connection:
            start_review(connection, wall_clock())
        result, as_json = verify(), verify("--json")
        assert re.search("Not compared:\n  Primary data.* A restore awaits review", result.stdout)
        assert "Everything agrees" not in result.stdout
        assert (result.exit_code, as_json.exit_code, as_json.stdout) == (0, 0, "")
        with monkeypatch.context() as environment:
            environment.setenv("GARANT_SUPPORT_URL", "http://127.0.0.1:1")
            assert verify().stdout.startswith("Everything agrees.")


@pytest.mark.usefixtures("credited")
def test_an_archive_is_verified_without_kafka_and_without_a_database(
    billing, publish, archived, tmp_path, monkeypatch
) -> None:
    publish_outbox(billing, publish)
    archive = archived()
    monkeypatch.setenv("GARANT_KAFKA_PREFIX", "nobody-")
    assert verify(*archive).stdout.startswith("Everything agrees.")
    monkeypatch.setenv("GARANT_HOME", str(tmp_path / "empty"))
    result = verify(*archive)
    assert result.exit_code == 0
    assert "Not compared:\n  The ledger, billing.credits and deductions: There is no billing" in result.stdout
    assert "\nNo differences, but not everything was compared. " in result.stdout
    assert differences(*archive) == {}


def test_a_database_that_is_newer_than_the_archive_is_no_difference(
    publish, publish_journal, billing, archived
) -> None:
    publish_journal(RECORDS[:2])
    publish_all(publish, [one for one in EMITTED if one[0].journal.offset < 2])
    archive = archived()
    book_credit(billing, *OUTAGE_CREDIT, "sla.credits/0/0/0", lambda: wall_clock() + 2, DEFAULT_LIMITS)
    result = verify(*archive)
    assert result.exit_code == 0, result.output
    assert "1 credit in the ledger: the billing database is newer than the archive." in result.stdout
    assert "1 event for billing.credits: the billing database is newer" in result.stdout
    damage(billing, "UPDATE ledger_entries SET booked_at = 0")
    assert set(differences(*archive)) == {"unexpected-entry:ledger/1"}


@pytest.mark.usefixtures("credited")
def test_a_database_that_is_older_than_the_archive_is_no_difference(billing, publish, archived) -> None:
    publish_outbox(billing, publish)
    archive = archived()
    tables = ("credit_outbox", "credit_events", "limit_checks", "ledger_entries")
    damage(billing, *(f"DELETE FROM {name}" for name in tables))
    result = verify(*archive)
    assert result.exit_code == 0, result.output
    assert "2 credits of the journal: the billing database is older than the archive." in result.stdout
    assert "3 events on billing.credits: the billing database is older" in result.stdout
    damage(billing, *(f"INSERT INTO positions VALUES ('sla.credits/{number}', 9)" for number in range(12)))
    assert [one.partition(":")[0] for one in differences(*archive)] == ["missing-entry"] * 2


@pytest.mark.usefixtures("billing")
def test_events_that_the_journal_lacks_or_has_otherwise_are_named(topics, publish, archived) -> None:
    def subscribe(name, **how):
        event = started(subscription=name)
        record = Raw(encode(event), b"A-1", partition=0)
        return event, produce(topics, SUBSCRIPTION_EVENTS, [record], **how)[0][1]

    def journal(event, offset):
        source = Source(SUBSCRIPTION_EVENTS.name, 0, offset)
        return publish(JOURNAL, encode_entry(BEGAN, encode(event), source), home)

    home = partition_of(b"A-1", topics.partitions(JOURNAL))
    journal(*subscribe("S-1", compression="zstd", transaction="commit"))
    subscribe("aborted", transaction="abort")
    _, lost = subscribe("S-2", compression="lz4")
    event, offset = subscribe("S-3", compression="snappy")
    changed = journal(replace(event, price=Amount(1)), offset)
    for arguments in ((), archived()):
        found = {one for one in differences(*arguments) if "-input:" in one}
        assert found == {f"missing-input:subscription.events/0/{lost}/{home}", f"unexpected-input:{changed}"}
    assert "garant journal repair" in verify().stdout


def publish_results(topics):
    """Publishes an outage with librdkafka. Returns the states, and the events that the results cause."""
    records = [Raw(encode(event), None, [("odd", None)], 2) for _, event in probed(two_outages, hours=2)]
    produce(topics, PROBE_RESULTS, records[:25], "zstd", "commit")
    produce(
        topics,
        PROBE_RESULTS,
        [one._replace(value=one.value.replace(b"down", b"up")) for one in records[25:]],
        "snappy",
        "abort",
    )
    produce(topics, PROBE_RESULTS, [Raw(None, partition=2), *records[25:]], "lz4", "commit")
    states, caused = {}, []
    for record in read_topic(topics, PROBE_RESULTS):
        if record.value:
            events = apply_probe_event(states, decode_probe_event(record.value), record.timestamp_ms)
            caused += [(one, f"probe.results/2/{record.offset}/{step}") for step, one in enumerate(events)]
    return states, caused


def state_differences(*arguments):
    return {one for one in differences(*arguments) if "-state:" in one}


@pytest.mark.usefixtures("billing")
def test_states_are_compared_with_committed_results_and_the_archive_has_the_deleted_ones(
    topics, publish, archived
) -> None:
    states, caused = publish_results(topics)
    for event, origin in caused:
        data = encode(event).replace(b'"down"', b'"unmeasured"')
        place = publish(UPTIME_CHANGES, data, 2, {"origin": origin})
        if b"unmeasured" in data:
            expected = {f"changed-state:{place}"}
    stated = publish(UPTIME_CHANGES, encode(TargetStateChanged("erp", BEGAN, "up", BEGAN, ())), 1)
    archive = archived()
    assert state_differences() == state_differences("--processes", "2", *archive) == expected
    below_verdict = verify().stdout.partition("journal entries were replayed.\n\n")[2]
    assert f"  {stated}: erp is up from 2026-10-01T00:00:00.000Z, by an unnamed" in below_verdict

    async def save_snapshot():
        async with service_broker(topics, "test") as broker:
            store = StateStore(topics, UPTIME_STATE, STATE_VERSION, 2)
            await store.write_manifest(
                broker, await store.write_compressed(broker, encode_states(states, {})), 70
            )

    asyncio.run(save_snapshot())
    asyncio.run(delete_records(topics, PROBE_RESULTS, 2, 10))
    result = verify()
    assert "-state:" not in result.stdout
    assert "Kafka keeps probe results for 35 days" in result.stdout
    assert "sla.uptime.state" not in result.stdout
    assert state_differences(*archived()) == expected


@pytest.mark.usefixtures("billing")
def test_what_an_open_transaction_hides_neither_agrees_nor_is_missing(topics, publish) -> None:
    producer = open_producer(topics, transactional=True)
    ((_, offset),) = send(producer, topics.topic(UPTIME_CHANGES), [Raw(b"{}", partition=2)])
    for event, origin in publish_results(topics)[1]:
        publish(UPTIME_CHANGES, encode(event), 2, {"origin": origin})
    result, from_snapshot = verify(), verify("--from-snapshot")
    producer.abort_transaction(WITHIN_S)
    del producer  # the results keep this frame in a cycle, which a later replay's `gc.freeze` makes permanent
    assert "transaction open" not in from_snapshot.stdout
    assert result.exit_code == 0, result.stdout
    assert f"uptime.changes/2 from offset {offset} on: a producer has a transaction open" in result.stdout
    assert "Everything agrees" not in result.stdout


def test_evidence_has_only_committed_results(topics, archived) -> None:
    _, caused = publish_results(topics)
    event, origin = next(one for one in caused if getattr(one[0], "state", None) == "down")
    assert event.confirmed_at == event.at + INTERVAL
    votes = (Vote("tcp:443", "geneva", "down", 2), Vote("tcp:443", "zurich", "down", 2))
    changes = [JournalledEvent(0, BEGAN, one, event) for one in (origin, "probe.results/99/1/0")]
    for read_archive in (None, partial(read_since, archived()[1])):
        assert [one.votes for one in find_evidence(topics, changes, read_archive)] == [votes, ()]


def test_a_journal_with_holes_is_replayed_alike_from_kafka_and_the_archive(topics, archived) -> None:
    entries = [Raw(one.value, partition=0) for one in RECORDS]
    produce(topics, JOURNAL, entries[:4], "zstd", "commit")
    produce(
        topics, JOURNAL, [Raw(encode_entry(2**41, encode(ClockAdvanced())), partition=0)], transaction="abort"
    )
    produce(topics, JOURNAL, entries[4:], "lz4", "commit")
    replays = [CliRunner().invoke(app, ["replay", *how]).stdout for how in (["--kafka"], archived())]
    assert replays[0] == replays[1]
    assert len(replays[0].splitlines()) == len(EMITTED)


@pytest.mark.needs("postgresql")
@pytest.mark.slow
def test_the_backup_of_release_0_1_0_agrees(tmp_path, monkeypatch) -> None:
    archive = "--archive", str(unpack("0.1.0", "archive", tmp_path))
    with empty_url("postgresql", tmp_path) as url:
        load_dump("0.1.0", "billing", url)
        engine = open_engine(url, BILLING_DATABASE)
        migrate(engine, BILLING_DATABASE)
        engine.dispose()
        monkeypatch.setenv("GARANT_BILLING_DATABASE_URL", url)
        result = verify(*archive)
    assert result.exit_code == 0, result.output
    assert re.search(r"\n  [1-9]\d* changes of state .* of [1-9][\d,]* probe results\n", result.stderr)
    assert re.search(r"\n  [1-9]\d* events on billing.credits with [1-9]\d* ledger entries\n", result.stderr)
