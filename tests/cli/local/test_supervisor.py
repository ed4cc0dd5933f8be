"""The supervisor of `garant up`, with small real processes in place of services."""

from __future__ import annotations

import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from io import StringIO
from pathlib import Path

import pytest
from msgspec.structs import replace
from rich.console import Console

from cli.local.ports import HOST, accepts, free_port
from cli.local.run_state import AlreadyRuns, Run, lock_home, read_run, write_run
from cli.local.supervisor import Program, Supervisor, last_line
from shared.service.health import PortTaken
from tests.cli.kit.commands import garant
from tests.cli.kit.commands import run as run_command
from tests.kit.waiting import WITHIN_S, eventually

SERVICE = """
import http.server, pathlib, signal, sys
name, port, home = sys.argv[1], int(sys.argv[2]), pathlib.Path(sys.argv[3])

class Ready(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if (home / (name + ".ready")).exists() else 503)
        self.end_headers()

def stop(*_):
    with (home / "stopped").open("a") as file:
        file.write(name + "\\n")
    raise SystemExit(0)

signal.signal(signal.SIGTERM, stop)
print(name, "listens on", port, flush=True)
http.server.ThreadingHTTPServer(("127.0.0.1", port), Ready).serve_forever()
"""


def service(name: str, home: Path) -> Program:
    """A service that is ready once the file NAME.ready exists, and notes when it was stopped."""
    port = free_port()
    command = (sys.executable, "-S", "-c", SERVICE, name, str(port), str(home))
    return Program(name, command, {port: f"PORT_OF_{name.upper()}"}, f"http://{HOST}:{port}/ready")


@pytest.fixture
def output() -> StringIO:
    """What the supervisor prints."""
    return StringIO()


@pytest.fixture
def supervisor(tmp_path: Path, output: StringIO) -> Iterator[Supervisor]:
    running = Supervisor(tmp_path, Console(file=output, width=300))
    yield running
    running.stop()


def wait_until_ready(supervisor: Supervisor, *waiting: str) -> None:
    """Returns once only the programs named in `waiting` are not ready."""
    eventually(lambda: (supervisor.supervise(), supervisor.waiting() == list(waiting))[1])


def test_programs_are_ready_when_they_say_so_and_stop_in_reverse_order(
    supervisor: Supervisor, tmp_path: Path
) -> None:
    (tmp_path / "first.ready").touch()
    first, second = service("first", tmp_path), service("second", tmp_path)
    supervisor.start([first, second], {})
    wait_until_ready(supervisor, "second")
    (tmp_path / "second.ready").touch()
    wait_until_ready(supervisor)
    supervisor.stop()
    assert (tmp_path / "stopped").read_text().split() == ["second", "first"]
    assert not any(accepts(port) for port in (*first.ports, *second.ports))
    assert "first listens on" in (tmp_path / "logs" / "first.log").read_text()


def test_a_killed_program_is_started_again(supervisor: Supervisor, tmp_path: Path, output: StringIO) -> None:
    (tmp_path / "service.ready").touch()
    supervisor.start([service("service", tmp_path)], {})
    wait_until_ready(supervisor)
    (before,) = supervisor.components()
    assert before.pid is not None
    os.kill(before.pid, signal.SIGKILL)
    wait_until_ready(supervisor, "service")
    wait_until_ready(supervisor)
    (after,) = supervisor.components()
    assert after.pid not in (None, before.pid)
    assert "service (killed by signal 9); restarting it in 0.5 s" in output.getvalue()


def test_a_program_that_keeps_crashing_is_started_ever_more_slowly(
    supervisor: Supervisor, output: StringIO
) -> None:
    """Each crash doubles the pause, and the last line of the log says why it crashes."""
    program = Program("broken", (sys.executable, "-S", "-c", "raise SystemExit('no database')"))
    supervisor.start([program], {})
    eventually(lambda: (supervisor.supervise(), "restarting it in 1 s" in output.getvalue())[1])
    assert output.getvalue().index("in 0.5 s") < output.getvalue().index("in 1 s")
    assert output.getvalue().count("no database") == 2


def test_a_taken_port_is_an_error_before_anything_starts(supervisor: Supervisor, tmp_path: Path) -> None:
    first, second = service("first", tmp_path), service("second", tmp_path)
    with (
        socket.create_server((HOST, next(iter(second.ports)))),
        pytest.raises(PortTaken, match=r"Port \d+ .*PORT_OF_SECOND"),
    ):
        supervisor.start([first, second], {})
    assert supervisor.components() == ()


def test_nothing_is_left_when_the_supervisor_is_killed(tmp_path: Path) -> None:
    """Neither a program of its own nor one that was forked: Linux tells them."""
    one, http, tcp = service("service", tmp_path), free_port(), free_port()
    code = (
        "import sys, time\n"
        "from pathlib import Path\n"
        "from rich.console import Console\n"
        "from cli.local.supervisor import Program, Supervisor\n"
        "demo = Program('demo', ('garant', 'demo', 'serve'))\n"
        "programs = [demo, Program('service', tuple(sys.argv[2:]))]\n"
        "Supervisor(Path(sys.argv[1]), Console()).start(programs, {})\n"
        "time.sleep(600)\n"
    )
    ports = {"GARANT_DEMO_HTTP_PORT": str(http), "GARANT_DEMO_TCP_PORT": str(tcp)}
    starter = subprocess.Popen(
        [sys.executable, "-c", code, str(tmp_path), *one.command],
        env={**os.environ, **ports, "GARANT_HOME": str(tmp_path)},
    )
    listening = (*one.ports, http, tcp)
    try:
        eventually(lambda: all(accepts(port) for port in listening))
    finally:
        starter.kill()
        starter.wait()
    eventually(lambda: not any(accepts(port) for port in listening))


def test_a_folder_has_one_run_and_others_can_read_it(tmp_path: Path) -> None:
    """The kernel holds the lock: what a killed run leaves behind is not taken for a run."""
    run = Run(os.getpid(), "127.0.0.1:9")
    write_run(tmp_path, run)
    assert read_run(tmp_path) is None
    with lock_home(tmp_path):
        write_run(tmp_path, run)
        with pytest.raises(AlreadyRuns, match=f"pid {os.getpid()}.*garant down"), lock_home(tmp_path):
            raise AssertionError("two runs on one folder")
        assert read_run(tmp_path) == run
    assert read_run(tmp_path) is None


def test_ps_asks_each_program_and_down_ends_the_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    code = (
        "import os, sys, time\n"
        "from pathlib import Path\n"
        "from cli.local.run_state import Component, Run, lock_home, write_run\n"
        "home, gone = Path(sys.argv[1]), Component('sla', 1, 'ready', 0, sys.argv[2], (), 'sla.log')\n"
        "with lock_home(home):\n"
        "    write_run(home, Run(os.getpid(), '127.0.0.1:9', (gone,)))\n"
        "    time.sleep(600)\n"
    )
    with subprocess.Popen([sys.executable, "-c", code, tmp_path, f"http://{HOST}:{free_port()}/ready"]) as up:
        try:
            eventually(lambda: read_run(tmp_path))
            shown = run_command("ps")
            assert shown.exit_code == 1
            assert re.search(r"sla +1 +no answer", shown.stdout)
            assert garant("down") == "stopped\n"
            assert up.wait(WITHIN_S) == -signal.SIGTERM
        finally:
            up.kill()
    assert "not running" in run_command("ps").stdout
    assert "not running" in garant("down")


def test_the_last_line_of_a_log_is_the_last_that_is_not_empty(tmp_path: Path) -> None:
    log = tmp_path / "log"
    assert last_line(log) == ""
    log.write_text("Traceback\n  in here\nValueError: no such terms\n\n")
    assert last_line(log) == "ValueError: no such terms"


def test_a_large_log_is_rotated_while_its_program_runs(supervisor: Supervisor, tmp_path: Path) -> None:
    supervisor.start([service("service", tmp_path)], {})
    log = tmp_path / "logs" / "service.log"
    eventually(lambda: log.read_text().endswith("\n"))
    os.truncate(log, 21 * 2**20)
    (tmp_path / "service.ready").touch()
    wait_until_ready(supervisor)
    assert log.with_suffix(".log.1").read_bytes().startswith(b"service listens")
    assert log.read_text().startswith(HOST)  # the request for /ready


def test_a_program_that_waits_for_a_file_starts_once_it_exists_and_fails_alone_on_a_taken_port(
    supervisor: Supervisor, tmp_path: Path, output: StringIO
) -> None:
    late = replace(service("late", tmp_path), after=tmp_path / "wanted")
    (tmp_path / "late.ready").touch()

    def states() -> list[str]:
        supervisor.supervise()
        return [one.state for one in supervisor.components()]

    with socket.socket() as other:
        other.bind((HOST, *late.ports))
        supervisor.start([late], {})
        assert states() == []
        (tmp_path / "wanted").touch()
        eventually(lambda: states() == ["restarting"])
        assert supervisor.waiting() == []
        assert "Address already in use" in output.getvalue()
    eventually(lambda: states() == ["ready"])
