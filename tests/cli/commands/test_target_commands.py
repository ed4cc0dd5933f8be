"""`garant target`, `terms`, `publish` and `run probe`: what operators check and state by hand."""

from __future__ import annotations

import json
import socket
from collections.abc import Iterable
from datetime import date, timedelta
from pathlib import Path

import pytest
import yaml
from fastapi import FastAPI

from cli.commands.terms import read_terms
from cli.publish import read_events
from garant.events import Event, MaintenanceAnnounced, MaintenanceCancelled
from garant.terms import BUILT_IN
from tests.cli.kit.commands import garant, refusal, run, serve_api

CONFIGURATION = """
locations: [geneva]
allow: [loopback]
targets:
  - target: app
    name: App
    host: 127.0.0.1
    checks: [{{kind: tcp, port: {port}}}]
"""


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GARANT_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("COLUMNS", "250")
    return tmp_path


@pytest.fixture
def published(monkeypatch: pytest.MonkeyPatch) -> list[Event]:
    """The events that commands publish, in place of a Kafka."""
    events: list[Event] = []

    def publish(lines: Iterable[bytes]) -> None:
        events.extend(read_events(lines))

    monkeypatch.setattr("cli.publish.publish_lines", publish)
    return events


def configuration(home: Path, port: int) -> str:
    path = home / "agent.yaml"
    path.write_text(CONFIGURATION.format(port=port))
    return str(path)


def test_targets_are_listed_with_their_states() -> None:
    api = FastAPI()
    since = "2026-11-24T12:00:00.000Z"
    down = {"target": "app", "name": "Shop", "state": "down", "since": since, "reported_at": since}
    api.get("/targets")(lambda: [down | {"uptime_percent": "99.1"}])
    with serve_api(api, "status"):
        assert "app     Shop  down   2026-11-24T12:00:00.000Z" in garant("target list")


def test_a_check_of_what_is_up_succeeds_with_a_table(home: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        result = run("target check --config", configuration(home, port))
    assert result.exit_code == 0
    assert f"app tcp:{port} up" in " ".join(result.stdout.split())


def test_a_check_of_what_is_down_ends_with_1(home: Path) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        result = run("target check --config", configuration(home, closed.getsockname()[1]))
    assert result.exit_code == 1
    assert "refused" in result.stdout


def test_a_mistake_in_the_configuration_is_shown_with_its_line(home: Path) -> None:
    mistake = "agent.yaml:8: targets[0].checks[0].port: 70000 is not allowed; use 1 to 65535"
    result = run("target check --config", configuration(home, 70_000))
    assert result.exit_code == 2
    assert mistake in result.stderr
    assert mistake in refusal("run probe --location geneva --config", configuration(home, 70_000))


def test_an_agent_that_cannot_run_says_why(home: Path) -> None:
    file = configuration(home, 80)
    assert "'basel' is not in the configuration; it has geneva" in refusal(
        "run probe --location basel --config", file
    )
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = str(server.getsockname()[1])
        message = refusal("run probe --location geneva --config", file, "--port", port)
    assert f"cannot listen on 127.0.0.1:{port}" in message
    assert "choose another --port" in message


def test_maintenance_of_a_target_is_published_as_events(published: list[Event]) -> None:
    span = ("--from", "2026-12-05T20:00:00Z", "--until", "2026-12-05T23:00:00Z")
    garant("target maintenance shop M-7", *span)
    garant("target cancel-maintenance shop M-7")
    announced, cancelled = published
    assert isinstance(announced, MaintenanceAnnounced)
    assert (announced.target, announced.maintenance) == ("shop", "M-7")
    assert announced.ends_at - announced.starts_at == 3 * 3_600_000
    assert isinstance(cancelled, MaintenanceCancelled)


def test_an_instant_that_is_none_is_refused(published: list[Event]) -> None:
    assert "tomorrow" in refusal("target maintenance shop M-7 --from tomorrow --until tomorrow")
    assert published == []


def test_the_template_of_terms_is_complete_and_changes_no_month_that_has_begun(tmp_path: Path) -> None:
    file = tmp_path / "terms.json"
    file.write_text(garant("terms template"))
    template = read_terms(file)
    assert template.terms == BUILT_IN
    assert template.version == str(template.effective_on)
    assert timedelta(days=27) < template.effective_on - date.today() < timedelta(days=63)  # noqa: DTZ011
    file.write_text(json.dumps({**json.loads(file.read_text()), "terms": {}}))
    assert "Nothing was published" in refusal("terms publish", str(file))


def test_a_mistake_in_the_terms_is_named_with_its_line(tmp_path: Path) -> None:
    file = tmp_path / "terms.yaml"
    terms = yaml.safe_dump(json.loads(garant("terms template")), sort_keys=False)
    line = terms.splitlines().index("    business_day_minutes: 540") + 1
    for mistake, reason in {"many": "'many' is not a duration", "0": "Expected `int` >= 1"}.items():
        file.write_text(terms.replace("minutes: 540", f"minutes: {mistake}"))
        place = f"{file}:{line}: terms.support.business_day_minutes"
        assert f"{place}: {reason}" in refusal("terms publish", str(file))
    file.write_text(terms.replace("'17:00'", "17:00"))
    assert read_terms(file).terms == BUILT_IN
    file.write_text("terms")
    assert "a mapping with version, effective_on, major and terms is expected" in refusal(
        "terms publish", str(file)
    )
