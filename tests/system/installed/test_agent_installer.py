"""The command that the console shows installs an agent that runs with nothing but its own libraries."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from starlette.applications import Starlette
from starlette.testclient import TestClient

from garant.events import Check, TargetConfigured
from services.probe.receiver.installer import install_routes
from shared.locations.protocol import INSTALL_PATH, PATH_PREFIX, Assignment, new_token
from shared.locations.setup import install_command
from tests.services.probe.kit.scripted_receiver import TOKEN, ScriptedReceiver, serve_receiver

pytestmark = [pytest.mark.needs("curl"), pytest.mark.slow, pytest.mark.deadline(900)]
SCRIPT = PATH_PREFIX + INSTALL_PATH
FOLDER = ".local/share/garant-agent"


@pytest.fixture
def receiver() -> Iterator[ScriptedReceiver]:
    routes = install_routes()
    with serve_receiver() as server, TestClient(Starlette(routes=routes)) as client:
        server.files = {route.path: client.get(route.path).content for route in routes}
        yield server


def environment(home: Path) -> dict[str, str]:
    """That of a user who wants no service, so that nothing is written outside `home`."""
    foreign = {name: value for name, value in os.environ.items() if not name.startswith("GARANT_")}
    path = os.pathsep.join([os.environ["PATH"], str(Path(sys.executable).parent)])
    return foreign | {"HOME": str(home), "PATH": path, "GARANT_AGENT_SERVICE": "no"}


@contextmanager
def running(command: str, home: Path) -> Iterator[subprocess.Popen[bytes]]:
    with (home / "log").open("ab") as log:
        shell = subprocess.Popen(
            ["sh", "-c", command], env=environment(home), stdout=log, stderr=log, start_new_session=True
        )
    try:
        yield shell
    finally:
        if shell.poll() is None:
            os.killpg(shell.pid, 15)
        shell.wait()


def test_the_command_installs_an_agent_and_a_second_one_keeps_its_files(receiver, tmp_path):
    checks = (Check(f"http:{receiver.server_port}{SCRIPT}", True),)
    target = TargetConfigured("shop", "Shop", "localhost", 1, checks, ("basel",), 2, 2, "anna")
    receiver.assignment, folder = Assignment(1, (target,)), tmp_path / FOLDER

    def wait_for(shell: subprocess.Popen[bytes], text: str) -> None:
        while text not in (log := (tmp_path / "log").read_text()):
            assert shell.poll() is None, log
            time.sleep(0.1)

    # The shell stays until the agent has ended.
    with running("trap : TERM; " + install_command(receiver.url, TOKEN), tmp_path) as shell:
        wait_for(shell, "check.address_refused")
        (folder / "probes.yaml").write_text("allow: [loopback]\n")
        while "up" not in [one["outcome"] for one in receiver.list_results("shop")]:
            assert shell.poll() is None
            time.sleep(0.1)
        receiver.refusal = (503, b'{"detail": "Send it again."}')
        wait_for(shell, "outbox.receiver_away")
    installed = {path.name.lower() for path in folder.glob("venv/lib/*/site-packages/*")}
    assert not installed & {"aiokafka", "faststream", "pyarrow", "sqlalchemy", "typst"}
    assert (folder / "agent.env").stat().st_mode & 0o777 == 0o600

    receiver.refusal, token = None, new_token("basel")
    with running("trap : TERM; " + install_command(receiver.url, token), tmp_path) as shell:
        delivered = len(receiver.list_results("shop"))
        while len(receiver.list_results("shop")) == delivered:
            assert shell.poll() is None
            time.sleep(0.1)
    log = (tmp_path / "log").read_text()
    assert re.findall(r'"waiting": (\d+), "port"', log)[1] != "0"
    assert receiver.callers[-1][1] == f"Bearer {token}"
    assert (folder / "probes.yaml").read_text() == "allow: [loopback]\n"
    assert f"set `allow` in {folder}/probes.yaml" in log
    assert not re.search(f"{TOKEN}|{token}|Traceback|(?i:kafka)", log)


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        ((401, b'{"detail":"This token opens no location."}'), "error: This token opens no location.\n"),
        ((200, b"<html>Sign in"), "is not the receiver's"),
    ],
)
def test_nothing_is_installed_unless_the_receiver_takes_the_token(receiver, tmp_path, answer, message):
    receiver.refusal = answer
    with running(install_command(receiver.url, TOKEN), tmp_path) as shell:
        assert shell.wait() == 1
    assert message in (tmp_path / "log").read_text()
    assert not (tmp_path / FOLDER).exists()


def test_a_download_that_is_cut_off_runs_nothing(receiver, tmp_path):
    script = receiver.files[SCRIPT].rstrip()
    given = environment(tmp_path) | {"GARANT_AGENT_URL": receiver.url, "GARANT_AGENT_TOKEN": TOKEN}
    for end in (*(found.start() for found in re.finditer(b"\n", script)), len(script) - 1):
        subprocess.run(["sh"], input=script[:end], env=given, capture_output=True, check=False)
    assert (receiver.callers, list(tmp_path.iterdir())) == ([], [])


@pytest.mark.needs("systemd-analyze")
def test_systemd_accepts_the_unit_and_finds_it_well_sandboxed(receiver, tmp_path):
    text = re.findall(r"^\[Unit\].*?(?=^END)", receiver.files[SCRIPT].decode(), re.S | re.M)[0]
    unit = tmp_path / "garant-agent.service"
    unit.write_text(text.replace("/opt/garant-agent/venv/bin/python", sys.executable))
    verified = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True, check=True)
    assert unit.name not in verified.stderr
    subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=30", unit], check=True)


def test_as_a_service_it_is_installed_and_then_upgraded_without_the_token(receiver, tmp_path):
    """The system's folders are moved below `tmp_path`, and its commands only note how they were called."""
    script = re.sub(r"/(opt|etc|run)/", rf"{tmp_path}/\1/", receiver.files[SCRIPT].decode())
    for folder in ("run/systemd/system", "etc/systemd/system", "bin"):
        (tmp_path / folder).mkdir(parents=True)
    commands = {"systemctl": "", "useradd": "", "journalctl": "echo receiver.answers", "sudo": 'exec "$@"'}
    for name, then in commands.items():
        (tmp_path / "bin" / name).write_text(f'#!/bin/sh\necho {name} "$@" >>{tmp_path}/calls\n{then}\n')
        (tmp_path / "bin" / name).chmod(0o755)
    usual = environment(tmp_path) | {"GARANT_AGENT_SERVICE": ""}
    usual["PATH"] = f"{tmp_path}/bin:{usual['PATH']}"
    script = script.replace("yes:/home/* | yes:/root/*", "never")  # this Python may be in a home folder
    for given in ({"GARANT_AGENT_URL": receiver.url, "GARANT_AGENT_TOKEN": TOKEN}, {}):
        said = subprocess.check_output(["sh"], input=script, env=usual | given, text=True)
        assert "The agent runs" in said
    calls = (tmp_path / "calls").read_text()
    assert re.findall(r"^systemctl (\S+)", calls, re.M) == ["stop", "daemon-reload", "enable", "show"] * 2
    assert TOKEN not in calls
    assert f"GARANT_AGENT_TOKEN={TOKEN}\n" in (tmp_path / "etc/garant-agent/agent.env").read_text()
    unit = (tmp_path / "etc/systemd/system/garant-agent.service").read_text()
    command = re.findall("^ExecStart=(.*)", unit, re.M)[0].split()
    assert "GARANT_AGENT_TOKEN" in subprocess.check_output([*command, "--help"], text=True)
