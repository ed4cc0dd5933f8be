"""Other programs replay a history through the command."""

import shutil

import pytest
from click.testing import CliRunner

from cli.main import app
from garant.events import ClockAdvanced, EventRejected, Source
from garant.events.codec import encode
from garant.replay import ReplayFailed, read_file_inputs, replay_file
from tests.kit.source_files import ROOT
from tests.services.sla.kit.story import Story, instant, november

GOLDEN = ROOT / "tests/services/audit/golden"

pytestmark = pytest.mark.slow


@pytest.mark.usefixtures("other_project")
def test_a_file_gives_the_commands_bytes_and_digest_whatever_its_name():
    shutil.copy(GOLDEN / "states.history.jsonl", "--kafka")
    replay = replay_file("--kafka")
    assert replay.lines == (GOLDEN / "states.events.jsonl").read_bytes().splitlines()
    assert [encode(event) for event in replay.events()] == replay.lines
    said = CliRunner().invoke(app, ["replay", str(GOLDEN / "states.history.jsonl")]).stderr
    assert said.startswith(f"partition 0: digest {replay.digests[0]}\n")


def test_an_invalid_line_gives_no_result_but_its_number(tmp_path):
    lines = (GOLDEN / "states.history.jsonl").read_text().splitlines()
    (tmp_path / "history").write_text("\n".join([*lines, "{"]))
    with pytest.raises(ReplayFailed, match=f"history: line {len(lines) + 1}: "):
        replay_file(tmp_path / "history")


def test_a_file_named_like_standard_input_is_not_taken_for_an_empty_history():
    with pytest.raises(ReplayFailed, match="No such file"):
        replay_file("-")


def test_an_invalid_event_stays_an_input_at_the_position_that_its_rejection_names(tmp_path):
    story, source = november(), Source("support.tickets", 2, 7)
    invalid = [
        b'{"type":"Unknown"}',
        b'{"type":"ClockAdvanced","note":"\\u0000"}',
        b'{"type":"TicketOpened"}',
    ]
    story.record(*invalid)
    story.at("2027-01-01 00:00").record(ClockAdvanced(), source=source)
    (file := tmp_path / "history").write_bytes(b"\n\n".join(story.entries))
    inputs = list(read_file_inputs(file))
    assert [(one.partition, one.offset) for one in inputs] == [(0, n) for n in range(len(story.entries))]
    rejected = [
        inputs[one.journal.offset] for one in replay_file(file).events() if type(one) is EventRejected
    ]
    assert [(one.event, one.raw_event) for one in rejected] == [(None, data) for data in invalid]
    last = inputs[-1]
    assert (last.recorded_at, last.source, last.event) == (
        instant("2027-01-01 00:00"),
        source,
        ClockAdvanced(),
    )


def test_inputs_arrive_one_by_one_and_a_program_may_stop_early(tmp_path):
    line = '{"recorded_at": "2026-11-01T00:00:00.000Z", "event": {"type": "ClockAdvanced"}}\n'
    (file := tmp_path / "history").write_text(line * 5_000 + "{")  # more than a pipe holds
    assert next(read_file_inputs(file)).offset == 0
    inputs = []
    with pytest.raises(ReplayFailed, match="history: line 5001: "):
        inputs.extend(read_file_inputs(file))
    assert len(inputs) == 5_000


def test_probe_results_take_no_offset_among_the_inputs():
    history = next(one for one in GOLDEN.glob("*.history.jsonl") if "ProbeResult" in one.read_text())
    story = Story()
    for one in read_file_inputs(history):
        story.at(one.recorded_at).record(one.raw_event, source=one.source)
    assert story.emitted_bytes == replay_file(history).lines != []


@pytest.mark.parametrize("option", ["--credits", "--late-facts"])
def test_inputs_cannot_be_combined_with_options_for_results(option):
    result = CliRunner().invoke(app, ["replay", "-", "--inputs", option])
    assert (result.exit_code, "--inputs has no results" in result.stderr) == (2, True)
