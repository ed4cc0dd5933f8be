"""Files that people wrote for format 1, compared with what that release read in them."""

from __future__ import annotations

import json

import pytest

from cli.publish import Unpublishable, read_events
from garant.events.codec import encode
from services.probe.configuration import agents_file as config
from services.probe.results.declarations import declaration
from services.status.page.content import config as page_config
from tests.cli.kit.format1_installation import FIXTURE
from tests.system.upgrade.answers import find_losses

FILES = FIXTURE / "files"
AS_READ = json.loads((FILES / "as-read.json").read_text())
EVENTS = (FILES / "events.jsonl").read_bytes().splitlines()


@pytest.mark.parametrize("name", ["agent-example.yaml", "agent-chart.yaml", "agent-every-key.yaml"])
def test_an_agents_file_has_the_same_values_and_declares_the_same_checks(name: str) -> None:
    today = config.load(FILES / name)
    assert list(find_losses(AS_READ[name]["configuration"], today.model_dump(mode="json"))) == []
    declared = [json.loads(encode(declaration(today, target, 0))) for target in today.targets]
    assert declared == AS_READ[name]["declared"]


@pytest.mark.parametrize("name", ["status-example.yaml", "status-manual.yaml", "status-short.yaml"])
def test_a_status_pages_file_has_the_same_values(name: str) -> None:
    assert list(find_losses(AS_READ[name], page_config.load(FILES / name).model_dump(mode="json"))) == []


def test_every_event_is_published_with_its_fields_and_todays_name(capsys: pytest.CaptureFixture[str]) -> None:
    published = [json.loads(encode(event)) for event in read_events(EVENTS)]
    assert published == [json.loads(line.replace(b'"Request', b'"Ticket')) for line in EVENTS]
    assert "left out" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("written", "instead", "error"),
    [
        (b'"severity":"serious",', b"", "missing required field `severity`"),
        (b"power cut at the probe", b"x" * 1_001, "1000.*reason"),
        (b'"bridge_hours"', b'"note":"","bridge_hours"', r"terms\.uptime\.note"),
        (b'"chf_per_hour":"1000"', b'"chf_per_hour":"1E+3"', "chf_per_hour .* written like 99.5"),
    ],
    ids=["mistake in a renamed event", "long text", "unknown key in terms", "exponent"],
)
def test_a_line_that_is_refused_names_the_field(written: bytes, instead: bytes, error: str) -> None:
    with pytest.raises(Unpublishable, match=error):
        read_events(line.replace(written, instead) for line in EVENTS)
