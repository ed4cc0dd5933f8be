"""A pytest plugin that keeps a slow machine from changing what a test sees.

Rather than keep a person waiting, the product gives up after a few seconds: a page leaves out a part, an
alert goes out without names, a request is refused. In tests it waits as long as `eventually` does. A test
about such a limit shortens it with `monkeypatch`, or is marked `real_timeouts`.

PYTEST_DONT_REWRITE, because other modules import it before pytest loads it.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Iterator
from http.client import HTTPConnection

import pytest

from tests.kit.waiting import WITHIN_S

_LIMITS = {
    "services.audit.explanations.credit_explanations": ["_WAIT_S"],
    "services.audit.what_if.api": ["_WAIT_S"],
    "services.console.staff.conditions": ["_WAIT_S"],
    "services.audit.reports.api": ["_REFRESH_S"],
    "services.audit.reports.past_reports": ["_WAIT_S"],
    "services.status.alerts.dispatch": ["_NAMES_WAIT_S", "_PATIENCE_S"],
    "services.audit.evidence.builder": ["_WAIT_S"],
    "services.audit.figures.expected_api": ["_PATIENCE_S"],
    "services.status.page.history.consumer": ["_ENDS_TIMEOUT_S"],
    "services.status.page.incidents.customers": ["_PATIENCE_S"],
    "services.status.page.subscribers.audience": ["_PATIENCE_S"],
    "services.audit.previews.on_replica": ["_PATIENCE_S"],
    "services.status.registry.corrections.api": ["_PATIENCE_S"],
    "services.support.installation.profile.svg_drawing": ["_TIMEOUT_S"],
    "shared.activity.requests": ["_LONGEST_WAIT_S"],
}
"""The constants, by module, that say after how many seconds the product stops waiting for its own work.
Requests to other services need no entry."""


def lengthen_timeouts(patch: pytest.MonkeyPatch, *, only_imported: bool = False) -> None:
    """Lengthens the timeouts in this process, and in those that it forks. With `only_imported`, a service
    that nothing has imported stays unimported."""
    connect = HTTPConnection.connect

    def connect_patiently(connection: HTTPConnection) -> None:
        if isinstance(connection.timeout, int | float):
            connection.timeout = max(connection.timeout, WITHIN_S)
        connect(connection)

    patch.setattr(HTTPConnection, "connect", connect_patiently)
    for name, constants in _LIMITS.items():
        if not only_imported or ".".join(name.split(".")[:2]) in sys.modules:
            for constant in constants:
                patch.setattr(importlib.import_module(name), constant, WITHIN_S)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "real_timeouts: is about what happens when something takes too long")


@pytest.fixture(autouse=True)
def long_timeouts(request: pytest.FixtureRequest) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        if not request.node.get_closest_marker("real_timeouts"):
            lengthen_timeouts(patch, only_imported=True)
        yield
