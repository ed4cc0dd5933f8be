"""Runs `garant up` for a test, and `garant` commands beside it."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile

import pytest

from cli.local.child_process import stop_process
from cli.local.empty.installation import own_file
from cli.local.ports import free_port, port_taken
from cli.local.run_state import read_run
from tests.kit.broker import FEW_PARTITIONS
from tests.kit.shifted_clock import movable_clock_variables
from tests.kit.waiting import NO_QUIET_PERIOD, WITHIN_S, eventually
from tests.system.faults.garant_processes import process_starter

GARANT = str(Path(sys.executable).with_name("garant"))
PORTS = (
    *("SLA", "BILLING", "SUPPORT", "STATUS", "STATUS_API", "CONSOLE", "PORTAL", "RECEIVER", "BROKER"),
    *("DEMO_HTTP", "DEMO_TCP", "DEMO_SMTP", "DEMO_IMAP", "PROBE"),
)

Garant = Callable[..., str]
"""Runs `garant ARGUMENTS` and returns what it prints. `status` is the exit status that it must have."""


def new_environment(home: Path, partitions: Mapping[str, str] = FEW_PARTITIONS) -> dict[str, str]:
    """The environment of an installation in `home`, on ports that are free now, without a made-up history
    or hourly backups. With `partitions={}` its topics are as those of a release."""
    ports = {name: free_port() for name in PORTS}
    while any(one in ports.values() or port_taken(one) for one in (ports["PROBE"] + 1, ports["PROBE"] + 2)):
        ports["PROBE"] = free_port()  # each of three agents has one
    own = {"GARANT_HOME": str(home), "GARANT_DEMO_HISTORY": "off", "GARANT_BACKUP_APART": "true"}
    return (
        own
        | NO_QUIET_PERIOD
        | dict(partitions)
        | {f"GARANT_{name}_PORT": str(port) for name, port in ports.items()}
    )


STAFF = "vera"
"""Whom one signs in as in an empty installation; she has every role."""


def empty_environment(home: Path) -> dict[str, str]:
    """The environment in which `running` starts an empty installation in `home`. Its agent, at the location
    `local`, may probe the test's servers on this machine."""
    probes = own_file(home, "probes.yaml")
    probes.write_text(probes.read_text().replace("allow: [private]", "allow: [loopback]"))
    environment = new_environment(home) | {"GARANT_EMPTY": "true", "GARANT_CONSOLE_LOCAL_STAFF": STAFF}
    del environment["GARANT_DEMO_HISTORY"]
    return environment


def garant_in(environment: Mapping[str, str], program: str = GARANT) -> Garant:
    """`garant` in this environment, which is added to the test's own. `program` may be that of another
    installation."""

    def run(*arguments: str, status: int = 0) -> str:
        ended, output = _run(program, arguments, {**os.environ, **environment})
        assert ended == status, output
        assert "Traceback" not in output
        return output

    return run


def _run(program: str, arguments: Sequence[str], environment: Mapping[str, str]) -> tuple[int, str]:
    """The exit status and the output. Our own `garant` is forked, which spares it the imports."""
    if program != GARANT:
        command = [program, *arguments]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=4 * WITHIN_S)
        return done.returncode, done.stdout + done.stderr
    starter = process_starter(**movable_clock_variables(environment))
    with NamedTemporaryFile("r") as output, NamedTemporaryFile("r") as errors:
        process = starter.start(arguments, environment, Path(output.name), Path(errors.name))
        try:
            return process.wait(4 * WITHIN_S), output.read() + errors.read()
        finally:
            process.kill()


@contextmanager
def running(
    environment: Mapping[str, str],
    program: str = GARANT,
    options: Sequence[str] = (),
    *,
    check_pages: bool = False,
) -> Iterator[Garant]:
    """`garant up` while the block runs: everything is ready at its start, and stopped in order at its end.
    With `check_pages` a page fails if it gets other types than its template declares."""
    command = (
        [sys.executable, "-m", "tests.repository.template_types.passed_values"] if check_pages else [program]
    )
    home, run = Path(environment["GARANT_HOME"]), garant_in(environment, program)
    output = home.with_name(f"{home.name}.output")
    with output.open("wb") as file:
        up = subprocess.Popen(
            [*command, "up", *options],
            env={**os.environ, **environment},
            stdout=file,
            stderr=subprocess.STDOUT,
        )
    try:
        eventually(lambda: "stops everything" in output.read_text() or up.poll() is not None, 4 * WITHIN_S)
        assert up.poll() is None, output.read_text()
        assert "not declared" not in output.read_text()
        yield run
        run("down")
        assert up.wait(60) == 0
    finally:
        stop_process(up, WITHIN_S)  # after a failure, too: it would outlive the tests
    assert "Traceback" not in output.read_text()
    assert read_run(home) is None


@contextmanager
def running_with_history(home: Path) -> Iterator[dict[str, str]]:
    """A new installation in `home` with its made-up customers. Yields its environment, which this process
    has, too."""
    environment = new_environment(home) | {"GARANT_DEMO_HISTORY": "on"}
    with pytest.MonkeyPatch.context() as patch:
        for name, value in environment.items():
            patch.setenv(name, value)
        with running(environment, check_pages=True):
            assert "days of" in (home / "logs" / "history.log").read_text()
            yield environment
