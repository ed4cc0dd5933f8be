"""Consoles that run, with and without the other services."""

from __future__ import annotations

import os
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack, contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import jinja2
import pytest
from playwright.sync_api import Browser, ConsoleMessage, Error, Page, expect

from cli.local.ports import free_port
from cli.local.programs import DEMO_SELLER
from garant.client import BILLING, SLA, STATUS, SUPPORT, send_request
from services.console.pages import renderer
from tests.kit.accessibility import find_violations
from tests.kit.garant_up import new_environment, running
from tests.kit.waiting import WITHIN_S, eventually
from tests.repository.template_types.passed_values import render_checked_page
from tests.services.console.kit.console import CLOSED_PORT
from tests.system.faults.garant_processes import GarantProcess, process_starter

_ACCESSIBILITY_RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"]

_HARMLESS = (
    "422",  # a form came back with a mistake
    "503",  # a service was away
    "Transition was",  # the next page came before the last one had appeared
    "htmx:afterRequest",
    "htmx:send",  # the person left while a request was on its way
    "net::ERR_",
)
"""What browsers log although nothing is wrong."""

StartConsole = Callable[..., str]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Adds to a failure what the browser showed."""
    report = yield
    if report.when == "call" and report.failed:
        pages = [value for value in item.funcargs.values() if isinstance(value, Page)]
        report.sections += [(page.url, page.locator("main").inner_text()) for page in pages]
    return report


@pytest.fixture(scope="session", autouse=True)
def _share_compiled_templates(pytestconfig: pytest.Config) -> None:
    """Each worker would compile each template. Jinja notices a change of a template, but not of the
    renderer's options or of its own version, so these name the folder."""
    compiler = sha256(Path(renderer.__file__).read_bytes() + jinja2.__version__.encode()).hexdigest()
    folder = pytestconfig.cache.mkdir(f"templates-{compiler[:10]}")
    renderer._environment().bytecode_cache = jinja2.FileSystemBytecodeCache(str(folder))


@pytest.fixture(autouse=True)
def _check_declared_types(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("services.console.pages.context.render_page", render_checked_page)


def _avoid_default_ports(environment: pytest.MonkeyPatch) -> None:
    """Has a service that the test does not start refuse at once. At its default port, a developer's own
    installation might answer."""
    for client in (BILLING, SLA, STATUS, SUPPORT):
        if client.port_setting not in os.environ:
            environment.setenv(client.port_setting, str(CLOSED_PORT))


@pytest.fixture(autouse=True)
def _closed_ports(monkeypatch: pytest.MonkeyPatch) -> None:
    _avoid_default_ports(monkeypatch)


@pytest.fixture
def clean_environment(clean_environment: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """The fixture of all folders, but with closed ports for the services."""
    _avoid_default_ports(clean_environment)
    return clean_environment


def is_ready(url: str) -> bool:
    """Whether a server answers at `url`."""
    try:
        return send_request("GET", url, timeout_s=WITHIN_S).status == 200
    except OSError:
        return False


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


def console_address(environment: dict[str, str]) -> str:
    """Where the console of an installation is."""
    return f"http://127.0.0.1:{environment['GARANT_CONSOLE_PORT']}"


@contextmanager
def signed_in(browser: Browser, address: str, person: str = "Anna", **options: Any) -> Iterator[Page]:
    """The page of somebody who has signed in. Fails where the browser complains: of a script that failed, or
    of something that the policy forbids."""
    complaints: list[str] = []
    # Without a graphics card, the fade from one page to the next takes a third of the browser's time.
    usual = {"locale": "en-GB", "base_url": address, "reduced_motion": "reduce"}
    context = browser.new_context(**{**usual, **options})
    page = context.new_page()

    def note_complaint(text: str) -> None:
        if not any(harmless in text for harmless in _HARMLESS):
            complaints.append(text)

    def read_message(message: ConsoleMessage) -> None:
        if message.type == "error":
            note_complaint(message.text)

    page.on("pageerror", lambda error: note_complaint(str(error)))
    page.on("console", read_message)
    page.goto("/")
    page.get_by_role("button", name=person).click()
    page.wait_for_url("**/today")
    try:
        yield page
    except Exception as error:
        with suppress(Error):
            error.add_note(f"{page.url} showed:\n{page.locator('main').inner_text(timeout=5_000)}")
        raise
    context.close()
    assert complaints == []


def follow_main_action(page: Page, name: str) -> None:
    """Clicks the link `name`, which must be on the first screen of a phone."""
    size = page.viewport_size
    page.set_viewport_size({"width": 390, "height": 844})
    page.evaluate("scrollTo(0, 0)")
    action = page.locator("main > :is(.head, .outage)").get_by_role("link", name=name)
    expect(action).to_be_in_viewport(ratio=0.99)
    action.click()
    page.set_viewport_size(size)


def pick(page: Page, label: str, name: str) -> None:
    """Chooses `name` in the `ui.picker` with this label."""
    page.get_by_role("combobox", name=label).fill(name)
    page.locator(".picker").get_by_role("option", name=name).first.click()


def find_accessibility_problems(page: Page) -> list[tuple[str, list[str]]]:
    """What axe finds on the page: the rule, and some of the elements."""
    return find_violations(page, {"type": "tag", "values": _ACCESSIBILITY_RULES})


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


def public_page(installation: dict[str, str]) -> str:
    """The front page that visitors see, in English."""
    with urlopen(f"http://127.0.0.1:{installation['GARANT_STATUS_PORT']}/en/") as response:
        return str(response.read().decode())
