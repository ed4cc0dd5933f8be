"""What every test of a page needs, in the console and in the portal."""

from __future__ import annotations

import os
from collections.abc import Generator
from hashlib import sha256
from pathlib import Path

import jinja2
import pytest
from playwright.sync_api import Page

from garant.client import BILLING, SLA, STATUS, SUPPORT
from services.console.rendering import RENDERER
from services.portal.customer_request import CustomerContext
from shared.pages import renderer
from tests.repository.template_types.passed_values import render_checked_page
from tests.services.console.kit.console import CLOSED_PORT


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Adds to a failure what the browser showed."""
    report = yield
    if report.when == "call" and report.failed:
        pages = [value for value in item.funcargs.values() if isinstance(value, Page)]
        report.sections += [(page.url, page.locator("main").inner_text()) for page in pages]
    return report


@pytest.fixture(scope="session", autouse=True)
def share_compiled_templates(pytestconfig: pytest.Config) -> None:
    """Each worker would compile each template. Jinja notices a change of a template, but not of the
    renderer's options or of its own version, so these name the folder."""
    compiler = sha256(Path(renderer.__file__).read_bytes() + jinja2.__version__.encode()).hexdigest()
    folder = pytestconfig.cache.mkdir(f"templates-{compiler[:10]}")
    for one in (RENDERER, CustomerContext.renderer):
        one.environment.bytecode_cache = jinja2.FileSystemBytecodeCache(str(folder))


@pytest.fixture(autouse=True)
def check_declared_types(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shared.pages.context.render_page", render_checked_page)


def avoid_default_ports(environment: pytest.MonkeyPatch) -> None:
    """Has a service that the test does not start refuse at once. At its default port, a developer's own
    installation might answer."""
    for client in (BILLING, SLA, STATUS, SUPPORT):
        if client.port_setting not in os.environ:
            environment.setenv(client.port_setting, str(CLOSED_PORT))


@pytest.fixture(autouse=True)
def closed_ports(monkeypatch: pytest.MonkeyPatch) -> None:
    avoid_default_ports(monkeypatch)


@pytest.fixture
def clean_environment(clean_environment: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """The fixture of all folders, but with closed ports for the services."""
    avoid_default_ports(clean_environment)
    return clean_environment
