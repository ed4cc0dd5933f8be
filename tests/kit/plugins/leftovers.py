"""A pytest plugin that ends the processes which a run has left behind, and fails the run for them."""

from __future__ import annotations

import os
import re
import uuid
from contextlib import suppress

import psutil
import pytest

from tests.kit.plugins.shared_servers import until_the_end

_RUN = "PYTEST_GARANT_RUN"
"""Processes inherit this variable, so it finds also those whose parent has ended."""
_HELPER = re.compile(r"multiprocessing\.(resource_tracker|forkserver)")
_ENDS_WITHIN_S = 5
_left: list[str] = []


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):
        os.environ[_RUN] = uuid.uuid4().hex


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    until_the_end.close()
    if hasattr(session.config, "workerinput"):
        return
    _, alive = psutil.wait_procs(_processes_of_run(), _ENDS_WITHIN_S)
    for process in alive:
        with suppress(psutil.Error):
            test = process.environ().get("PYTEST_CURRENT_TEST", "an unknown test")
            _left.append(f"{' '.join(process.cmdline())[:200]}, started by {test}")
            process.kill()
    if _left and session.exitstatus == pytest.ExitCode.OK:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for process in _left:
        terminalreporter.line(f"FAILED: left running, and now killed: {process}", red=True)


def _processes_of_run() -> list[psutil.Process]:
    return [
        process
        for process in psutil.process_iter(["environ", "cmdline"])
        if (process.info["environ"] or {}).get(_RUN) == os.environ[_RUN]
        # Python's own helpers of `multiprocessing` end with this process.
        and not _HELPER.search(" ".join(process.info["cmdline"] or ()))
    ]
