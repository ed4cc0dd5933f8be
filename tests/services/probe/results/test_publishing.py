"""The agent as a process and a real broker that is away, comes, and goes."""

from __future__ import annotations

import signal
import time
import zlib
from pathlib import Path

import pytest

from cli.local.ports import free_port
from garant.events import ProbeResults, TargetDeclared
from garant.events.codec import decode_probe_event, encode
from services.probe.results.records import WaitingEvent, decode_record
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from tests.kit.fixture_types import StartKafka
from tests.kit.waiting import WITHIN_S
from tests.services.probe.kit.agent_process import (
    CONFIGURATION,
    agent,
    ask,
    count,
    port,
    published,
    read_metric,
    wait_for,
)

__all__ = ["port"]


def count_lines(home: Path) -> int:
    """How many results are on disk."""
    return sum(file.read_bytes().count(b"\n") for file in home.glob("probe/geneva/spool/*.spool"))


def test_results_reach_kafka_declared_first_with_their_headers(
    topics: KafkaSettings, port: int, tmp_path: Path
) -> None:
    config, health = tmp_path / "agent.yaml", free_port()
    config.write_text(CONFIGURATION.format(name="App", port=port))
    with agent(config, health, topics.bootstrap) as process:
        wait_for(lambda: count(topics, ProbeResults) >= 3)
        assert ask(health, "/live")["live"] is True
        wait_for(lambda: ask(health, "/ready")["kafka"] == "answers")
        process.send_signal(signal.SIGTERM)
        assert process.wait(WITHIN_S) == 0
    records = published(topics)
    events = [decode_probe_event(record.value or b"") for record in records]
    assert isinstance(events[0], TargetDeclared)
    assert events[0].locations == ("zurich", "geneva", "lugano")
    results = [event for event in events if isinstance(event, ProbeResults)]
    assert [record.key for record in records] == [b"app", *[None] * len(results)]
    assert {event.location for event in results} == {"geneva"}
    found = [(one.target, one.outcome) for event in results for one in event.results]
    assert found == [("app", "up")] * len(results)
    assert [event.slot for event in results] == sorted({event.slot for event in results})
    assert all(encode(event) == record.value for event, record in zip(events, records, strict=True))
    assert len({record.partition for record in records}) == 1
    last = records[-1].headers
    assert last["ce_type"] == "garant.ProbeResults"
    assert last["ce_source"] == "/garant/probe/geneva"
    assert last["content-type"] == "application/json"
    assert last["ce_id"] != records[-2].headers["ce_id"]

    with agent(config, health, topics.bootstrap):
        wait_for(lambda: count(topics, ProbeResults) > len(results) + 1)
        assert count(topics, TargetDeclared) == 2, "each start declares it, as Kafka may be a new one"
        config.write_text(CONFIGURATION.format(name="The application", port=port))
        wait_for(lambda: count(topics, TargetDeclared) == 3)


def test_targets_are_declared_again_after_a_drop_once_kafka_is_back(
    start_kafka: StartKafka, port: int, tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    """Before that, the declarations would push out more results."""
    config, health, broker_port = tmp_path / "agent.yaml", free_port(), free_port()
    config.write_text(CONFIGURATION.format(name="App", port=port) + "spool: {max_mb: 1}\n")
    spool = tmp_path / "probe/geneva/spool"
    spool.mkdir(parents=True, mode=0o700)
    record = b"1 " + bytes(2_000_000)
    (spool / "1.spool").write_bytes(b"%08x %b\n" % (zlib.crc32(record), record))
    (spool / "2.spool").touch()

    def waiting() -> list[WaitingEvent]:
        lines = [line for file in spool.glob("*.spool") for line in file.read_bytes().split(b"\n")[:-1]]
        return [decode_record(line.partition(b" ")[2]) for line in lines]

    with agent(config, health, f"127.0.0.1:{broker_port}"):
        wait_for(lambda: not (spool / "1.spool").exists())
        wait_for(lambda: len(waiting()) >= 6)  # meanwhile the agent has looked for dropped results
        assert sum(isinstance(event, TargetDeclared) for event in waiting()) == 1
        start_kafka(port=broker_port)
        settings = KafkaSettings(bootstrap=f"127.0.0.1:{broker_port}")
        ensure_topics(settings)
        wait_for(lambda: count(settings, TargetDeclared) == 2)


def test_results_of_an_outage_survive_a_kill_and_arrive_in_order(
    start_kafka: StartKafka, port: int, tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    config, health, broker_port = tmp_path / "agent.yaml", free_port(), free_port()
    config.write_text(CONFIGURATION.format(name="App", port=port))
    bootstrap = f"127.0.0.1:{broker_port}"

    with agent(config, health, bootstrap):  # no broker at the start; the end of the block is a kill -9
        wait_for(lambda: int(str(ask(health, "/ready")["waiting"])) >= 5)
        ready = ask(health, "/ready")
        assert (ready["ready"], ready["kafka"]) == (True, "away")
        wait_for(lambda: count_lines(tmp_path) >= 5)
    kept = count_lines(tmp_path)

    with agent(config, health, bootstrap) as process:
        settings = KafkaSettings(bootstrap=bootstrap)
        first = start_kafka(port=broker_port)
        ensure_topics(settings)
        wait_for(lambda: ask(health, "/ready")["kafka"] == "answers")
        assert first.process is not None
        first.process.kill()
        first.process.wait()
        wait_for(lambda: ask(health, "/ready")["kafka"] == "away")
        started = time.time()
        time.sleep(2.5)
        start_kafka(port=broker_port)
        wait_for(lambda: ask(health, "/ready")["kafka"] == "answers")
        back = time.time()
        wait_for(lambda: int(str(ask(health, "/ready")["waiting"])) == 0)
        time.sleep(1.5)
        late = read_metric(health, 'garant_probe_slots_missed_total{reason="late"}')
        process.send_signal(signal.SIGTERM)
        assert process.wait(WITHIN_S) == 0

    events = [decode_probe_event(record.value or b"") for record in published(settings)]
    assert isinstance(events[0], TargetDeclared)
    slots = list(dict.fromkeys(event.slot for event in events if isinstance(event, ProbeResults)))
    assert slots == sorted(slots), "the first telling of each slot is in order"
    away = [slot for slot in slots if started * 1_000 <= slot <= back * 1_000]
    assert len(away) >= 2
    lost = (away[-1] - away[0]) / 1_000 + 1 - len(away)
    assert lost <= late, "a slot of the outage is lost only where the machine stood still"
    assert sum(isinstance(event, ProbeResults) for event in events) >= kept
