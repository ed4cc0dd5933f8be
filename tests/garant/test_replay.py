"""Other programs replay a history through the command."""

import shutil

import pytest
from click.testing import CliRunner

from cli.main import app
from garant.events.codec import encode
from garant.replay import ReplayFailed, replay_file
from tests.kit.source_files import ROOT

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
