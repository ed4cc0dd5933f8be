"""Consoles that run, with and without the other services."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page

from cli.local.ports import free_port
from cli.local.programs import DEMO_SELLER
from tests.kit.garant_up import new_environment, running
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.pages import (
    check_declared_types,
    clean_environment,
    closed_ports,
    pytest_runtest_makereport,
    share_compiled_templates,
)
from tests.services.console.kit.running import (
    StartConsole,
    console_address,
    is_ready,
    signed_in,
)
from tests.system.faults.garant_processes import GarantProcess, process_starter

__all__ = [
    "check_declared_types",
    "clean_environment",
    "closed_ports",
    "pytest_runtest_makereport",
    "share_compiled_templates",
]


@pytest.fixture
def start_console(tmp_path: Path, clean_environment: pytest.MonkeyPatch) -> Iterator[StartConsole]:
    """`start_console(port, GARANT_...="...")`: a console that runs beside the test, without other services.
    Returns its address."""
    started: list[GarantProcess] = []
    log = tmp_path / "console.log"

    def start(port: int | None = None, **settings: str) -> str:
        port = port or free_port()
        services = ("SLA", "BILLING", "SUPPORT", "STATUS")
        away = {f"GARANT_{name}_URL": "http://127.0.0.1:1" for name in services}
        home = {"GARANT_HOME": str(tmp_path / "home"), "GARANT_CONSOLE_PORT": str(port)}
        environment = {**away, **os.environ, **home, **settings}
        started.append(process_starter().start(["run", "console"], environment, log))
        address = f"http://127.0.0.1:{port}"
        eventually(lambda: is_ready(f"{address}/ready"))
        return address

    yield start
    for process in started:
        process.terminate()
        assert process.wait(WITHIN_S) == 0, log.read_text()


@pytest.fixture(scope="session")
def shared_installation(
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[tuple[dict[str, str], ExitStack]]:
    """The environment of `installation`, and what stops it."""
    environment = new_environment(tmp_path_factory.mktemp("up") / "home")
    environment["GARANT_BILLING_SELLER_FILE"] = str(DEMO_SELLER)
    with ExitStack() as stack:
        stack.enter_context(running(environment, check_pages=True))
        yield environment, stack


@pytest.fixture(scope="module")
def installation(
    shared_installation: tuple[dict[str, str], ExitStack], request: pytest.FixtureRequest
) -> Iterator[dict[str, str]]:
    """The environment of a `garant up` that runs, with its demonstration, for the tests of all screens. Its
    console is at `console_address`. It stops after the last of them, because its probes keep it busy."""
    environment, stack = shared_installation
    yield environment
    tests = [
        one for one in request.session.items if "shared_installation" in getattr(one, "fixturenames", ())
    ]
    if tests and tests[-1].path == request.path:
        stack.close()


@pytest.fixture
def address(installation: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> str:
    """The console of the installation; the test calls its services, too."""
    for name, value in installation.items():
        monkeypatch.setenv(name, value)
    return console_address(installation)


@pytest.fixture
def olga(browser: Browser, address: str) -> Iterator[Page]:
    """The browser of somebody of operations."""
    with signed_in(browser, address, "Olga", timezone_id="Europe/Zurich") as page:
        yield page
