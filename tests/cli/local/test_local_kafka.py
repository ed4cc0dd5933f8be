"""The Kafka that Garant starts itself: real processes, real records."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from kafka import KafkaProducer
from rich.console import Console

from cli.local.local_kafka import BrokerFailed, fetch_kafka, kafka_command
from cli.local.ports import accepts, free_port
from cli.local.run_state import read_run
from shared.kafka.blocking_reader import read_topic
from shared.kafka.topic_admin import ensure_topics
from shared.service.health import PortTaken
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS
from tests.kit.fixture_types import StartKafka
from tests.kit.waiting import eventually

GARANT = str(Path(sys.executable).with_name("garant"))


def publish(settings: KafkaSettings, value: bytes) -> None:
    producer = KafkaProducer(bootstrap_servers=settings.bootstrap, acks="all", retries=60)
    producer.send(settings.topic(TERMS_EVENTS), value, partition=0).get(timeout=60)
    producer.close()


def test_records_survive_a_stop_and_a_kill_and_damaged_data_is_reported(
    start_kafka: StartKafka, tmp_path: Path
) -> None:
    broker = start_kafka()
    settings = KafkaSettings(bootstrap=broker.bootstrap, prefix="")
    port = int(broker.bootstrap.rpartition(":")[2])
    ensure_topics(settings)
    publish(settings, b"first")
    with pytest.raises(PortTaken, match=f"Port {port} .*GARANT_BROKER_PORT"):
        start_kafka(port=port)
    broker.stop()
    assert not accepts(port)

    broker = start_kafka(port=port)
    publish(settings, b"second")
    broker.process.kill()
    broker.process.wait()

    broker = start_kafka(port=port)
    assert [record.value for record in read_topic(settings, TERMS_EVENTS)] == [b"first", b"second"]
    broker.stop()

    meta = tmp_path / "kafka" / "log" / "meta.properties"
    meta.write_text(meta.read_text().replace("node.id=1", "node.id=7"))
    with pytest.raises(BrokerFailed, match=r"ended while it was starting[\s\S]*broker\.log"):
        start_kafka()


def test_files_that_a_power_cut_left_blank_are_written_again_and_records_are_kept(
    start_kafka: StartKafka, tmp_path: Path
) -> None:
    storage = tmp_path / "kafka" / "log"
    bootstrap, identity = storage / "bootstrap.checkpoint", storage / "meta.properties"
    storage.mkdir(parents=True)
    bootstrap.write_bytes(bytes(411))
    identity.touch()
    broker = start_kafka()
    settings = KafkaSettings(bootstrap=broker.bootstrap, prefix="")
    port, cluster = int(broker.bootstrap.rpartition(":")[2]), identity.read_text()
    ensure_topics(settings)
    publish(settings, b"first")
    broker.process.kill()
    broker.process.wait()

    bootstrap.write_bytes(b"")
    broker = start_kafka(port=port)
    assert [record.value for record in read_topic(settings, TERMS_EVENTS)] == [b"first"]
    assert identity.read_text() == cluster
    broker.stop()

    identity.unlink()
    with pytest.raises(BrokerFailed, match=r"has records, but its meta\.properties is missing"):
        start_kafka()
    assert not identity.exists()


@pytest.mark.slow
def test_a_new_storage_is_on_the_disk_before_kafka_starts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced, fsync = set(), os.fsync
    monkeypatch.setattr(os, "fsync", lambda file: synced.add(os.fstat(file).st_ino) or fsync(file))
    kafka_command(tmp_path, free_port(), fetch_kafka(Console()))
    written = [tmp_path / "log", *(tmp_path / "log").iterdir()]
    assert [path.stat().st_ino in synced for path in written] == [True] * 3


@pytest.mark.slow
def test_a_killed_kafka_is_started_again_and_another_terminal_can_stop_it(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    clean_environment.setenv("GARANT_HOME", str(tmp_path))
    port = free_port()
    clean_environment.setenv("GARANT_BROKER_PORT", str(port))
    with (tmp_path / "output").open("wb") as output:
        kafka = subprocess.Popen([GARANT, "run", "kafka"], stdout=output, stderr=subprocess.STDOUT)

    def pid_when_ready() -> int | None:
        assert kafka.poll() is None, (tmp_path / "output").read_text()
        run = read_run(tmp_path)
        return run.components[0].pid if run and run.components[0].state == "ready" else None

    eventually(lambda: "topics" in (tmp_path / "output").read_text())
    killed = pid_when_ready()
    assert killed is not None
    os.kill(killed, signal.SIGKILL)
    eventually(lambda: pid_when_ready() not in (None, killed))
    assert accepts(port)
    assert subprocess.run([GARANT, "down"], timeout=60).returncode == 0
    assert kafka.wait(60) == 0
    assert not accepts(port)
