"""`garant replay FILE` prints the events that follow from a history, and says what is wrong with a line."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from cli.audit.replay import InvalidLine, replay_lines
from cli.main import app
from garant.events.codec import encode
from tests.services.sla.kit.story import Story, close_month, corrected, november, started

GOLDEN = Path(__file__).parents[2] / "services/audit/golden"
HISTORIES = sorted(path.name.partition(".")[0] for path in GOLDEN.glob("*.history.jsonl"))
START = b'{"recorded_at":"2026-11-01T00:00:00.000Z","event":%s}' % encode(started())
CLOSE = b'{"recorded_at":"2026-12-01T05:00:00.000Z","event":{"type":"ClockAdvanced"}}'
EMITTED = ["QuotaOpened", "MonthClosed"]
"""What START and CLOSE lead to."""


def decode(lines: Iterable[bytes]) -> list[dict[str, object]]:
    return [json.loads(line) for line in lines]


def types(lines: Iterable[bytes]) -> list[object]:
    return [event["type"] for event in decode(lines)]


def lines_of(story: Story) -> list[bytes]:
    """The story's journal as a replay file."""
    return [entry.replace(b'"source":null,', b"") + b"\n" for entry in story.entries]


def run_replay(*arguments: str, stdin: bytes = b"") -> Result:
    return CliRunner().invoke(app, ["replay", *arguments], input=stdin)


@pytest.mark.parametrize("name", HISTORIES)
def test_a_history_always_gives_the_same_bytes(name: str) -> None:
    """`states` has two subscriptions, an outage of 30 hours, a missed month, a gap, a repeat, a new price, an
    invalid event, a correction after the close, and new terms. `probes` has the same as hourly results from
    two locations, with a tie, a retried slot, missing slots, and an agent without network."""
    history = (GOLDEN / f"{name}.history.jsonl").read_bytes()
    result = run_replay("-", stdin=history)
    assert result.exit_code == 0
    assert result.stdout_bytes == (GOLDEN / f"{name}.events.jsonl").read_bytes()


def test_a_replay_gives_the_bytes_that_the_service_emits() -> None:
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"))
    close_month(story)
    story.at("2026-12-10 00:00").record(corrected("2026-11-11 00:00", "2026-11-13 00:00", "up"), started())
    assert list(replay_lines(lines_of(story))) == story.emitted_bytes


def test_whoever_replays_the_same_history_gets_the_same_digest() -> None:
    story = november(("2026-11-10 00:00", "2026-11-12 00:00"))
    digest, rate, _ = run_replay("-", stdin=b"".join(lines_of(story))).stderr.splitlines()
    assert digest == f"partition 0: digest {story.projection.history.digest.hex()}"
    assert rate.startswith(f"{len(story.entries)} events in ")


@pytest.mark.parametrize("ending", [b"", b"\n", b"\r\n", b"\n\n  \n"])
def test_blank_lines_are_skipped(tmp_path: Path, ending: bytes) -> None:
    file = tmp_path / "history.jsonl"
    file.write_bytes(b"\n" + START + b"\n\n \t\n" + CLOSE + ending)
    result = run_replay(str(file))
    assert result.exit_code == 0
    assert types(result.stdout_bytes.splitlines()) == EMITTED


INVALID_LINES = {
    "truncated": (b"{", ""),
    "no JSON": (b"not JSON", ""),
    "a list": (b"[]", ""),
    "no UTF-8": (b"\xff\xfe\x00", ""),
    "two objects": (CLOSE + CLOSE, ""),
    "no time": (b'{"event":{"type":"ClockAdvanced"}}', "Object missing required field `recorded_at`"),
    "no event": (b'{"recorded_at":"2026-12-01T05:00:00.000Z"}', "Object missing required field `event`"),
    "no instant": (
        b'{"recorded_at":"yesterday","event":{"type":"ClockAdvanced"}}',
        "'yesterday' is not an instant",
    ),
    "earlier": (CLOSE.replace(b"05:00:00.000Z", b"04:59:59.999Z"), "recorded_at goes back; sort the file by"),
    "too deep": (
        b'{"recorded_at":"2026-12-01T05:00:00.000Z","event":' + b"[" * 100_000 + b"]" * 100_000 + b"}",
        "",
    ),
}


@pytest.mark.parametrize(("line", "message"), INVALID_LINES.values(), ids=INVALID_LINES)
def test_an_invalid_line_ends_the_replay_with_its_number(tmp_path: Path, line: bytes, message: str) -> None:
    """What follows from the lines before it is printed."""
    file = tmp_path / "history.jsonl"
    later = CLOSE.replace(b"2026-12", b"2027-03")
    file.write_bytes(b"\n".join([START, b"", CLOSE, line, later]))
    result = run_replay(str(file))
    assert result.exit_code == 2
    assert types(result.stdout_bytes.splitlines()) == EMITTED
    assert result.stderr.startswith(f"error: {file}: line 4: {message}")


def test_a_history_may_come_from_a_pipe() -> None:
    """As the shell gives one for `garant replay <(zcat history.gz)`."""
    reader, writer = os.pipe()
    os.write(writer, START + b"\n" + CLOSE)
    os.close(writer)
    result = run_replay(f"/dev/fd/{reader}")
    os.close(reader)
    assert types(result.stdout_bytes.splitlines()) == EMITTED


def test_events_are_printed_before_the_whole_file_was_read() -> None:
    events = replay_lines([START, CLOSE, b"{"])
    assert types([next(events), next(events)]) == EMITTED
    with pytest.raises(InvalidLine, match=r"^line 3: "):
        next(events)


def test_a_wrong_call_has_exit_status_2(tmp_path: Path) -> None:
    missing = run_replay(str(tmp_path / "none.jsonl"))
    assert (missing.exit_code, missing.stdout) == (2, "")
    assert "No such file" in missing.stderr
    assert run_replay().exit_code == 2
    assert run_replay("-", "--kafka").exit_code == 2
    assert run_replay("--archive", "archive", "--kafka").exit_code == 2
    assert "Only --kafka has snapshots" in run_replay("-", "--from-snapshot").stderr


def test_to_replay_a_file_no_kafka_client_is_imported() -> None:
    code = (
        "import sys; from cli.main import app; from cli.audit.replay import replay_lines;"
        "list(replay_lines(open(sys.argv[1], 'rb')));"
        "assert not {'kafka', 'aiokafka', 'faststream', 'pydantic'} & set(sys.modules)"
    )
    command = [sys.executable, "-c", code, str(GOLDEN / "probes.history.jsonl")]
    result = subprocess.run(command, capture_output=True, check=False, timeout=60)
    assert (result.returncode, result.stderr) == (0, b"")


def test_a_replay_into_a_pipe_starts_without_logs_and_progress_bar() -> None:
    code = (
        "import sys; from cli.main import app; app(['replay', sys.argv[1]], standalone_mode=False);"
        "assert not {'rich', 'structlog', 'multiprocessing'} & set(sys.modules)"
    )
    command = [sys.executable, "-u", "-c", code, str(GOLDEN / "states.history.jsonl")]
    printed = subprocess.check_output(command, stderr=subprocess.STDOUT, timeout=60, env={})
    assert printed.startswith((GOLDEN / "states.events.jsonl").read_bytes() + b"partition 0: digest ")


@pytest.mark.parametrize(
    "event",
    [
        b"7",
        b"null",
        b"[]",
        b"{}",
        b'{"type":"EventForgotten"}',
        b'{"type":"ProbeResult","target":"app"}',
        b'{"type":"ProbeResult","target":"app","check":"icmp","location":"zrh","slot":"2026-11-01T00:00:00.000Z",'
        b'"outcome":"perhaps","rtt_us":null,"error":null}',
        b'{"type":"TargetDeclared","target":"app","interval_s":0}',
    ],
)
def test_an_invalid_event_is_rejected_and_the_replay_continues(event: bytes) -> None:
    line = b'{"recorded_at":"2026-11-02T00:00:00.000Z","event":%s}' % event
    _, rejected, closed = decode(replay_lines([START, line, CLOSE]))
    assert (rejected["type"], closed["type"]) == ("EventRejected", "MonthClosed")
    assert rejected["reason"]
    assert rejected["source"] is None


def test_a_rejection_names_the_source_and_repeats_of_a_source_are_skipped() -> None:
    source = {"topic": "t", "partition": 4, "offset": 9}
    second_start = b'{"recorded_at":"2026-11-02T00:00:00.000Z","source":%s,"event":%s}' % (
        json.dumps(source).encode(),
        encode(started()),
    )
    _, rejected = decode(replay_lines([START, *[second_start] * 3]))
    assert rejected["source"] == source


def test_probe_results_are_replaced_by_the_states_that_follow_from_them() -> None:
    """The journal has no probe results: they do not count for the offsets."""
    declared = (
        b'{"type":"TargetDeclared","target":"app","name":"App","interval_s":3600,'
        b'"checks":[{"check":"icmp","required":true}],"locations":["zrh"],"confirm_down":2,"confirm_up":2,'
        b'"at":"2026-11-01T00:00:00.000Z"}'
    )
    result = (
        b'{"type":"ProbeResult","target":"app","check":"icmp","location":"zrh","slot":"2026-11-01T0%d:00:00.000Z",'
        b'"outcome":"down","rtt_us":null,"error":"timeout"}'
    )
    events = [encode(started()), declared, result % 1, result % 2, result % 3, b'{"type":"Unknown"}']
    lines = [
        b'{"recorded_at":"2026-11-01T0%d:00:01.000Z","event":%s}' % (hour, event)
        for hour, event in enumerate(events)
    ]
    _, rejected, month, _ = decode(replay_lines([*lines, CLOSE]))
    # Before it: the subscription, an observed hour, the state with an hour, and another hour.
    assert rejected["journal"] == {**rejected["journal"], "offset": 5}  # type: ignore[dict-item]
    assert (month["type"], month["down_ms"]) == ("MonthClosed", 2 * 3_600_000)


def test_results_mean_the_same_in_one_record_or_in_many() -> None:
    results = [
        {"target": "app", "check": check, "outcome": "down", "rtt_us": None, "error": "timeout"}
        for check in ("icmp", "tcp:443")
    ]
    declared: dict[str, object] = {
        **{"type": "TargetDeclared", "target": "app", "name": "App", "interval_s": 3600},
        "checks": [{"check": "icmp", "required": True}, {"check": "tcp:443", "required": True}],
        **{"locations": ["zrh"], "confirm_down": 2, "confirm_up": 2, "at": "2026-11-01T00:00:00.000Z"},
    }

    def history(many: bool) -> Iterator[bytes]:
        yield START
        yield line("2026-11-01T00:00:00.000Z", declared)
        for hour in range(1, 4):
            slot = {"location": "zrh", "slot": f"2026-11-01T0{hour}:00:00.000Z"}
            together: dict[str, object] = {"type": "ProbeResults", **slot, "results": results}
            one_by_one: list[dict[str, object]] = [
                {"type": "ProbeResult", **each, **slot} for each in results
            ]
            for event in [together] if many else one_by_one:
                yield line(f"2026-11-01T0{hour}:00:01.000Z", event)
        yield CLOSE

    in_one, single = list(replay_lines(history(many=True))), list(replay_lines(history(many=False)))
    assert in_one == single
    assert decode(in_one)[1]["down_ms"] == 2 * 3_600_000


def line(recorded_at: str, event: dict[str, object]) -> bytes:
    return json.dumps({"recorded_at": recorded_at, "event": event}).encode()
