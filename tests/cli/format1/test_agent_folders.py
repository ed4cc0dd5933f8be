"""The folder of an agent of format 1 that had results waiting for Kafka."""

from __future__ import annotations

import fcntl
import json
import shutil
import socket
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.format1.agent_folders import convert_agent_folder, is_old_agent_folder
from cli.local.ports import free_port
from garant.errors import OperatorError
from garant.events import TargetDeclared
from garant.events.codec import encode
from services.probe.results.records import WaitingEvent, decode_record
from services.probe.results.spool import Spool
from shared.settings import KafkaSettings
from tests.cli.kit.format1_installation import unpack_home
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.probe.kit.agent_process import CONFIGURATION, agent, count, published


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpack_home(tmp_path_factory.mktemp("format1"))


@pytest.fixture
def old(home: Path, tmp_path: Path) -> Path:
    return shutil.copytree(home / "probe" / "geneva", tmp_path / "old")


@pytest.fixture
def new(tmp_path: Path) -> Path:
    return tmp_path / "probe" / "geneva"


@pytest.fixture
def file(old: Path) -> Path:
    (only,) = old.glob("spool/*.spool")
    return only


@pytest.fixture
def config(tmp_path: Path) -> Iterator[Path]:
    """That of an agent whose folder is `new`."""
    path = tmp_path / "agent.yaml"
    with socket.create_server(("127.0.0.1", 0)) as target:
        path.write_text(CONFIGURATION.format(name="App", port=target.getsockname()[1]))
        yield path


def contents(folder: Path) -> dict[Path, bytes]:
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def line_of(record: bytes) -> bytes:
    return b"%08x %b\n" % (zlib.crc32(record), record)


def waiting(folder: Path) -> list[WaitingEvent]:
    spool = Spool(folder / "spool", max_bytes=10**9, max_age_s=10**9)
    return [decode_record(record) for record in spool.peek(len(spool))]


def results_in(events: list[bytes]) -> list[tuple[Any, ...]]:
    """Of events in JSON with one result or several."""
    fields = ("slot", "target", "check", "outcome", "rtt_us", "error")
    rows = [event | one for event in map(json.loads, events) for one in event.get("results", [{}])]
    return sorted(tuple(row[name] for name in fields) for row in rows if row["target"] == "demo-app")


def test_todays_agent_publishes_each_waiting_result_and_declares_its_targets(
    old: Path, new: Path, file: Path, config: Path, topics: KafkaSettings
) -> None:
    before, expected = contents(old), results_in([line[9:] for line in file.read_bytes().splitlines()])
    assert convert_agent_folder(old, new) == len(expected) > 10
    assert (is_old_agent_folder(old), is_old_agent_folder(new)) == (True, False)
    with agent(config, free_port(), topics.bootstrap):
        eventually(lambda: count(topics, TargetDeclared))
        eventually(lambda: set(results_in([one.value for one in published(topics)])) == set(expected))
    assert contents(old) == before


def test_todays_agent_leaves_old_results_alone_and_names_the_command(
    old: Path, new: Path, config: Path, kafka_settings: KafkaSettings, capfd: pytest.CaptureFixture[str]
) -> None:
    shutil.copytree(old, new)
    with agent(config, free_port(), kafka_settings.bootstrap) as process:
        assert process.wait(WITHIN_S) != 0
    assert "`garant platform upgrade --agent-folder OLD NEW`" in capfd.readouterr().err
    assert contents(new) == contents(old)


def test_todays_agent_goes_on_in_an_old_folder_in_which_nothing_waits(
    old: Path, new: Path, file: Path, config: Path, topics: KafkaSettings
) -> None:
    file.unlink()
    assert convert_agent_folder(old, old.with_name("converted")) == 0
    shutil.copytree(old, new)
    with agent(config, free_port(), topics.bootstrap):
        eventually(lambda: count(topics, TargetDeclared))


def test_published_and_damaged_records_are_left_out(
    old: Path, new: Path, file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = file.read_bytes().splitlines(keepends=True)
    file.write_bytes(b"".join(lines[:5]) + lines[5][:40])
    file.with_name("position").write_text(f"{file.name} {len(lines[0] + lines[1])}\n")
    file.with_stem("9" * 20).write_bytes(lines[6].replace(b"demo", b"dem0") + b"".join(lines[7:]))
    expected = results_in([line[9:] for line in lines[2:5] + lines[7:]])
    assert convert_agent_folder(old, new) == len(expected)
    assert results_in([encode(event) for event in waiting(new)]) == expected
    assert capsys.readouterr().err.count("is incomplete or damaged") == 2


def test_a_waiting_declaration_keeps_its_place(old: Path, new: Path, file: Path) -> None:
    declared = json.loads((old / "declared.json").read_text())["demo-app"].encode()
    result = file.read_bytes().splitlines(keepends=True)[0]
    file.write_bytes(result + line_of(declared) + result)
    assert convert_agent_folder(old, new) == 2
    assert [encode(event) == declared for event in waiting(new)] == [False, True, False]


def test_a_conversion_that_ended_halfway_is_repeated_without_doubles(
    old: Path, new: Path, file: Path
) -> None:
    whole = file.read_bytes()
    file.write_bytes(whole + line_of(b'{"type":"ProbeResult"}'))
    with pytest.raises(OperatorError, match=f"at byte {len(whole)} cannot be converted"):
        convert_agent_folder(old, new)
    assert waiting(new) == []
    file.write_bytes(whole)
    convert_agent_folder(old, new)
    assert sum(len(event.results) for event in waiting(new)) == whole.count(b"\n")


def test_results_that_were_published_since_do_not_come_back(old: Path, new: Path) -> None:
    results = convert_agent_folder(old, new)
    Spool(new / "spool", max_bytes=10**9, max_age_s=10**9).advance(results)
    assert convert_agent_folder(old, new) == results
    assert waiting(new) == []


def test_other_results_in_the_new_folder_are_kept(home: Path, old: Path, new: Path) -> None:
    convert_agent_folder(home / "probe" / "zurich", new)
    before = contents(new)
    with pytest.raises(OperatorError, match="Other results wait"):
        convert_agent_folder(old, new)
    assert contents(new) == before


def test_a_folder_in_use_is_refused(old: Path, new: Path) -> None:
    new.mkdir(parents=True)
    for folder in (old, new):
        with (folder / "lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            with pytest.raises(OperatorError, match=f"An agent uses {folder}"):
                convert_agent_folder(old, new)


def test_wrong_folders_are_refused(home: Path, old: Path, new: Path) -> None:
    convert_agent_folder(old, new)
    for source, target, error in (
        (home, new, "is not the folder of an agent"),
        (old, old, "is to stay as it is"),
        (new, old, "does not have format 1"),
        (old, new / "lock", "Not a directory"),
    ):
        with pytest.raises(OperatorError, match=error):
            convert_agent_folder(source, target)
