"""`garant platform upgrade` on what format 1 has stored, and the installation afterwards.

The fixture gets older every day, so these tests state only what is true at any later time.
"""

from __future__ import annotations

import json
from contextlib import closing
from email import message_from_bytes
from pathlib import Path

import pytest
from click.testing import CliRunner
from kafka.admin import NewTopic

from cli.format1.databases.convert import CONVERSIONS
from cli.format1.old_backup import OldBackup
from cli.main import app
from garant.client import BILLING, SUPPORT
from services.support.mail.sending.packed_emails import read_emails
from services.support.tables import SUPPORT_DATABASE
from shared.database import DatabaseUnusable, migrate, open_engine, read_transaction
from shared.kafka.blocking_reader import partition_offsets, read_topic
from shared.kafka.topic_admin import TopicMismatch, ensure_topics, open_admin
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL
from tests.cli.kit.format1_installation import old_databases, recorded_answers, unpack_backup, unpack_home
from tests.kit.garant_up import garant_in, new_environment, running
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import eventually
from tests.system.upgrade.installation import in_environment
from tests.system.upgrade.releases import database_settings, empty_databases

pytestmark = [pytest.mark.usefixtures("clean_environment"), pytest.mark.default_partitions]
COMMAND = "garant platform upgrade"
UPGRADE = ("platform", "upgrade")


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def outbox(home: Path) -> dict[str, tuple]:
    """By id: recipient, subject, state and attempts."""
    engine = open_engine(f"sqlite:///{home}/support.db", SUPPORT_DATABASE)
    with read_transaction(engine) as connection:
        rows = list(read_emails(connection))
    engine.dispose()
    return {
        one.id: (one.recipient, message_from_bytes(one.data or b"")["Subject"], one.state, one.attempts)
        for one in rows
    }


@pytest.mark.slow
@pytest.mark.scenario
def test_garant_up_goes_on_from_a_converted_folder(tmp_path):
    home, new_home, before = unpack_home(tmp_path), tmp_path / "home-2", recorded_answers("sqlite")
    stored, old = contents(home), garant_in(new_environment(home, partitions={}))
    assert COMMAND in old("up", status=1)
    printed = old(*UPGRADE)
    for text in ("with the same totals", "Digests begin anew", f"export GARANT_HOME={new_home}\n"):
        assert text in printed
    assert "Rename your settings" in printed
    assert contents(home) == stored

    emails = outbox(new_home)
    waiting = [id for id, (_, _, state, _) in emails.items() if state == "waiting"]
    assert len(waiting) == 2
    environment = new_environment(new_home, partitions={}) | {"GARANT_BILLING_ISSUE_INVOICES": "false"}
    with in_environment(environment), running(environment) as garant:
        eventually(lambda: all(outbox(new_home)[id][2] == "accepted" for id in waiting))
        garant("demo", "write", "The import fails", "--text", "It stops at line 7.")
        # Its acknowledgement has come, so support has seen the events that the SLA service repeated.
        for id, email in outbox(new_home).items():
            if id not in emails:
                assert email[:2] not in [one[:2] for one in emails.values()], id
            elif id.startswith("confirm/"):  # address and text are erased after 48 hours
                assert email[2:] == emails[id][2:]
            elif id not in waiting:
                assert email == emails[id]
        (refused,) = [id for id, (_, _, state, _) in emails.items() if state == "refused"]
        assert f"{refused} is cancelled" in garant("outbox", "give-up", refused)
        assert len(SUPPORT.get_all("/tickets")) == len(before["support /tickets"]) + 1
        totals = {one["number"]: one["total"] for one in BILLING.get_all("/invoices")}
        assert totals == {one["number"]: one["total"] for one in before["billing /invoices"]}
        assert "has been down since" in garant("demo", "break")
        garant("demo", "mend")
        assert "agrees" in garant("explain", before["billing /held"][0]["credit"])
        assert BILLING.get("/quarantine") == []
        garant("verify")


@pytest.fixture
def old_kafka(kafka_settings, tmp_path):
    """The topics of the installation on PostgreSQL, as format 1 had them."""
    backup = OldBackup(unpack_backup("postgresql", tmp_path))
    counts = {topic.name: len(found) for topic, found in backup.ranges.items()} | {"sla.promises.state": 1}
    with open_admin(kafka_settings) as admin:
        admin.create_topics(
            [
                NewTopic(kafka_settings.prefix + name, count, 1, topic_configs={"retention.ms": "-1"})
                for name, count in counts.items()
            ]
        )
    with closing(ordered_producer(kafka_settings.bootstrap)) as producer:
        for topic, found in backup.ranges.items():
            for number in found:
                for one in backup.read(topic, number):
                    name = kafka_settings.topic(topic)
                    producer.send(name, one.value, one.key, list(one.headers), number, one.timestamp)
    assert partition_offsets(kafka_settings, *backup.ranges) == backup.ranges
    yield backup
    with open_admin(kafka_settings) as admin:
        admin.delete_topics([name for name in admin.list_topics() if name.startswith(kafka_settings.prefix)])


@pytest.mark.needs("postgresql")
@pytest.mark.scenario
def test_kafka_and_postgresql_are_converted_after_kills(old_kafka, kafka_settings, tmp_path):
    new_kafka = KafkaSettings(prefix=f"{kafka_settings.prefix}v2-", target_partitions=6, account_partitions=3)
    with pytest.raises(TopicMismatch, match=f"have format 1.*{COMMAND}"):
        ensure_topics(kafka_settings)
    with old_databases("postgresql", tmp_path) as old, empty_databases(tmp_path) as new:
        environment = {"GARANT_HOME": str(tmp_path / "home"), **database_settings(old)}
        environment |= {f"GARANT_UPGRADE_{name.upper()}_DATABASE_URL": url for name, url in new.items()}
        for point in ("upgrade.topic-converted:3", "upgrade.topics-written"):
            garant_in(environment | {"GARANT_FAILPOINTS": point})(*UPGRADE, status=-9)
            with pytest.raises(TopicMismatch, match=f"only partly converted.*{COMMAND}"):
                ensure_topics(new_kafka)
        garant = garant_in(environment)
        outcome, _ = json.JSONDecoder().raw_decode(garant(*UPGRADE, "--json"))
        totals, before = (
            {one["what"]: one["after"] for one in outcome["totals"]},
            recorded_answers("postgresql"),
        )
        assert totals["tickets"] == str(len(before["support /tickets"]))
        assert totals["invoices"].startswith(f"{len(before['billing /invoices'])} (CHF")
        assert outcome["settings"]["GARANT_KAFKA_PREFIX"] == new_kafka.prefix
        assert ensure_topics(new_kafka) == []
        assert partition_offsets(kafka_settings, *old_kafka.ranges) == old_kafka.ranges

        replayed = garant_in(outcome["settings"])("replay", "--kafka").encode().splitlines()
        credits = {one for one in replayed if one.startswith(b'{"type":"Credit')}
        assert {one.value for one in read_topic(new_kafka, CREDITS)} == credits != set()

        repeated = garant(*UPGRADE, "--backup", str(tmp_path / "backup"), "--to-prefix", new_kafka.prefix)
        assert "with the same totals" in repeated
        assert "writing the new topics" not in repeated

        with closing(ordered_producer(kafka_settings.bootstrap)) as producer:
            entry = (
                b'{"recorded_at":"2026-12-28T00:00:00.000Z","source":null,"fact":{"type":"ClockAdvanced"}}'
            )
            producer.send(kafka_settings.topic(JOURNAL), entry, partition=0).get()
        assert "the old one has run since" in garant(*UPGRADE, status=1)


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_each_service_names_the_command_at_its_old_database(kind, tmp_path):
    with old_databases(kind, tmp_path) as urls:
        for name, conversion in CONVERSIONS.items():
            config = conversion.config
            engine = open_engine(urls[name], config)
            with pytest.raises(DatabaseUnusable, match=f"The {name} database has format 1.*{COMMAND}"):
                migrate(engine, config)
            engine.dispose()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "settings", "message"),
    [
        ((), {"GARANT_HOME": "elsewhere"}, "holds no installation of format 1"),
        (("--to-home", "home"), {}, "--to-home must be a new folder"),
        ((), {"GARANT_NOTIFY_DATABASE_URL": "postgresql:///old"}, "GARANT_UPGRADE_SUPPORT_DATABASE_URL"),
        (("--backup", "home"), {}, "is no backup of format 1"),
        (("--backup", "home"), {"GARANT_HOME": "elsewhere"}, "add --without billing"),
        (("--to-prefix", "a b"), {}, "may have letters"),
        (("--cut", "x"), {}, "--cut needs --backup"),
    ],
)
def test_a_mistake_is_named_before_anything_is_written(arguments, settings, message, tmp_path, monkeypatch):
    monkeypatch.chdir(unpack_home(tmp_path).parent)
    result = CliRunner().invoke(app, [*UPGRADE, *arguments], env={"GARANT_HOME": "home", **settings})
    assert result.exit_code != 0
    assert message in f"{result.output} {result.exception}"
    assert [one.name for one in tmp_path.iterdir()] == ["home"]
