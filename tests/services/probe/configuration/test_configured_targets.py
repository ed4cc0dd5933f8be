"""Targets that are configured in the console reach agents through Kafka, beside those of their files."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterable
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from cli.local.ports import free_port
from garant.events import (
    Check,
    CheckOutcome,
    ProbeResults,
    ReferenceHost,
    ReferenceHostsConfigured,
    TargetConfigured,
    TargetDeclared,
)
from garant.events.codec import Undecodable, decode_as, decode_probe_event, encode
from services.probe.check_runner import check_once
from services.probe.configuration.agents_file import Configuration, parse
from services.probe.configuration.configured_targets import merge_targets
from services.probe.configuration.target_reader import TargetReader
from services.probe.results.declarations import Declarations
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.targets.reference_hosts import OWN_REFERENCES_HEADER
from shared.topics import PROBE_RESULTS, PROBE_TARGETS
from tests.kit.librdkafka import produce
from tests.kit.waiting import WITHIN_S, until
from tests.services.probe.kit.agent_process import GOLDEN, agent, count, port, wait_for

__all__ = ["port"]


def configured(target: str, port: int, **more: object) -> TargetConfigured:
    checks = (Check(f"tcp:{port}", True),)
    event = TargetConfigured(target, "App", "127.0.0.1", 1, checks, ("geneva",), 2, 2, "anna")
    return TargetConfigured(**{name: getattr(event, name) for name in event.__struct_fields__} | more)  # type: ignore[arg-type]


def test_the_event_has_these_bytes() -> None:
    assert encode(decode_as(TargetConfigured, GOLDEN)) == GOLDEN
    with pytest.raises(Undecodable):
        decode_probe_event(GOLDEN)


def test_the_file_wins_and_the_file_alone_allows_addresses() -> None:
    file = parse(
        "locations: [geneva]\ntargets:\n- {target: app, name: Own, host: example.ch, checks: [{kind: icmp}]}",
        "f",
    )
    strange = configured("strange", 443, checks=(Check("ftp:21", True),))
    with capture_logs() as logs:
        merged = merge_targets(file, [configured("app", 443), configured("other", 443), strange])
    assert [(target.target, target.name) for target in merged.targets] == [("app", "Own"), ("other", "App")]
    assert [entry["event"] for entry in logs] == ["target.configured_twice", "target.unusable"]
    assert merged.allow == ()
    assert merge_targets(Configuration(locations=("geneva",)), []).targets == ()


async def test_pages_are_requested_and_named_with_their_scheme_port_and_query_string() -> None:
    requests = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.readline())
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        paths = ["/health?x=1", "/health?x=2&next=/my%20page?"]
        checks = tuple(Check(f"http:{port}{path}", True) for path in paths)
        file = Configuration(locations=("geneva",), allow=("loopback",))
        merged = merge_targets(file, [configured("app", port, checks=checks, interval_s=60)])
        results = await check_once(merged, "geneva")
    assert sorted(requests) == [f"GET {path} HTTP/1.1\r\n".encode() for path in paths]
    assert [(probe.check, result.outcome) for probe, result in results] == [(c.check, "up") for c in checks]
    assert Declarations().update(merged, "geneva", 0)[0].checks == checks


def test_a_target_that_is_moved_away_and_back_is_expected_where_it_is_probed() -> None:
    agents = {name: Declarations() for name in ("zurich", "paris")}

    def move(location: str, running: Iterable[str]) -> tuple[str, ...]:
        """Has the target probed from there; returns from where its last declaration says that it is."""
        targets = [configured("app", 443, locations=(location,))]
        configuration = merge_targets(Configuration(locations=("zurich", "paris")), targets)
        for name in running:
            declared.extend(agents[name].update(configuration, name, 0))
        return declared[-1].locations

    declared: list[TargetDeclared] = []
    for running in (agents, ["paris"]):  # also while Zurich is off
        assert move("zurich", agents) == ("zurich",)
        assert move("paris", running) == ("paris",)
        assert move("zurich", running) == ("zurich",)


@pytest.fixture
def config(tmp_path: Path) -> Path:
    path = tmp_path / "probes.yaml"
    path.write_text("locations: [geneva]\nallow: [loopback]\n")
    return path


def test_an_agent_probes_what_is_configured_at_once_and_also_while_kafka_is_away(
    config: Path, port: int, topics: KafkaSettings
) -> None:
    def results(target: str) -> list[CheckOutcome]:
        events = [decode_probe_event(record.value or b"") for record in read_topic(topics, PROBE_RESULTS)]
        found = [event for event in events if isinstance(event, ProbeResults)]
        return [one for event in found for one in event.results if one.target == target]

    def publish(*events: TargetConfigured) -> None:
        asyncio.run(publish_events(topics, events, "/test"))  # type: ignore[arg-type]

    health = free_port()
    with agent(config, health, topics.bootstrap):
        wait_for(lambda: any(True for _ in read_topic(topics, PROBE_RESULTS)))  # it says that it is there
        kept = config.parent / "probe" / "geneva" / "targets.jsonl"
        wait_for(kept.exists)  # it has read that there are no targets
        publish(configured("trial/x1", port, trial=True), configured("app", port))
        wait_for(lambda: len(results("app")) >= 2)
        assert [one.outcome for one in results("trial/x1")] == ["up"]
        wait_for(lambda: b'"app"' in kept.read_bytes())

    nowhere = f"127.0.0.1:{free_port()}"
    before = len(results("app"))
    with agent(config, health, nowhere):
        spool = config.parent / "probe" / "geneva" / "spool"
        wait_for(lambda: any(file.stat().st_size > 200 for file in spool.glob("*")))
    with agent(config, health, topics.bootstrap):
        wait_for(lambda: len(results("app")) > before)
        wait_for(lambda: count(topics, TargetDeclared) == 2)  # each run that reached Kafka declared it


async def test_an_agent_reads_the_committed_targets_of_another_producer(topics, tmp_path):
    produce(topics, PROBE_TARGETS, [configured("kept", 443)], "zstd", "commit")
    produce(topics, PROBE_TARGETS, [configured("taken-back", 443)], "lz4", "abort")
    is_read = asyncio.Event()
    reader = TargetReader(topics, tmp_path, is_read.set, lambda _: None)
    reading = asyncio.create_task(reader.run())
    await asyncio.wait_for(is_read.wait(), WITHIN_S)
    reading.cancel()
    await asyncio.wait({reading})
    assert list(reader.targets) == ["kept"]


async def test_an_agent_keeps_the_last_reference_hosts_beside_its_targets(topics, tmp_path):
    first, last = (
        ReferenceHostsConfigured((ReferenceHost(one, 53),), "anna") for one in ("a.test", "b.test")
    )
    await publish_events(topics, [first, configured("app", 443), last], "/test")
    reader = TargetReader(topics, tmp_path, lambda: None, lambda _: None)
    reading = asyncio.create_task(reader.run())
    await until((tmp_path / "targets.jsonl").exists)
    reading.cancel()
    await asyncio.wait({reading})
    restarted = TargetReader(topics, tmp_path, lambda: None, lambda _: None)
    assert (restarted.references, list(restarted.targets)) == (last.hosts, ["app"])


def test_a_running_agent_uses_new_reference_hosts_and_says_when_its_file_has_its_own(config, topics):
    def has_own() -> bool:
        return any(OWN_REFERENCES_HEADER in dict(one.headers) for one in read_topic(topics, PROBE_RESULTS))

    home = config.parent / "probe" / "geneva"
    with socket.create_server(("127.0.0.1", 0)) as server, agent(config, free_port(), topics.bootstrap):
        wait_for((home / "targets.jsonl").exists)
        port = server.getsockname()[1]
        chosen = ReferenceHostsConfigured((ReferenceHost("127.0.0.1", port),), "anna")
        asyncio.run(publish_events(topics, [chosen], "/test"))
        wait_for((home / "references-reached.jsonl").exists)
        assert not has_own()
        config.write_text(config.read_text() + "references: {endpoints: []}\n")
        asyncio.run(publish_events(topics, [configured("app", port)], "/test"))
        wait_for(has_own)
