"""A pytest plugin that chooses the tests of a suite, and ends a run by saying what it left out.

The quick suite is `make test`. A test is in it unless it needs something that `make up` does not, is marked
`slow`, or is a scenario or uses a server without being marked `smoke`.

PYTEST_DONT_REWRITE, because other modules import it before pytest loads it.
"""

from __future__ import annotations

import os
import shutil
import sys
from collections import Counter
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from cli.local.trial import find_postgres

SERVER_FIXTURES = {
    "kafka_broker",
    "start_kafka",
    "mail",
    "start_mail",
    "secure_broker",
    "shared_installation",
}
_MARKERS = (
    "needs(*names): is skipped without these programs, or a browser, root, postgresql (any server) or initdb "
    "(PostgreSQL installed here, to kill it)",
    "slow: takes seconds of processor time, so it is left to make test-all",
    "scenario: takes a whole installation through a long story: make test-scenarios",
    "smoke: runs in make test, although it is a scenario or uses Kafka or a mail server",
    "default_partitions: its topics have as many partitions as a real installation's, not just a few",
    "mail: uses a mail server; set from its fixtures",
)
_BROWSERS = (
    "chromium-headless-shell",
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
)
_MISSING = "this machine lacks "
_NAMES = {"browser": "Chromium", "postgresql": "PostgreSQL", "initdb": "an installed PostgreSQL"}
_run = {"suite": "all"}
_left_out: Counter[str] = Counter()
_not_run: Counter[str] = Counter()


def find_program(*names: str) -> str | None:
    """The path of the first of these programs that is installed."""
    path = os.pathsep.join([os.environ.get("PATH", ""), str(Path(sys.executable).parent), "/usr/sbin"])
    return next((found for name in names if (found := shutil.which(name, path=path))), None)


def find_browser() -> str | None:
    """The path of Chromium or Chrome."""
    return find_program(*_BROWSERS)


def refuse_in_quick_suite(need: str) -> None:
    """Fails a test that takes what it has not declared, and so would pass only on a machine that has it."""
    assert _run["suite"] != "quick", f'`make test` runs without it: mark the test needs("{need}")'


@cache
def _is_here(need: str) -> bool:
    match need:
        case "browser":
            return find_browser() is not None
        case "postgresql":
            from tests.kit.containers import POSTGRES_IMAGE, choose_image

            named = os.environ.get("GARANT_TEST_POSTGRES")
            return bool(
                named or find_postgres() or choose_image("GARANT_TEST_POSTGRES_IMAGE", POSTGRES_IMAGE)
            )
        case "initdb":
            return find_postgres() is not None
        case "root":
            return os.geteuid() == 0
    return find_program(need) is not None


def _needs(item: pytest.Item) -> list[str]:
    """What its marks name, and what the fixture `browser` and the parameter "postgresql" imply."""
    needs = {name for mark in item.iter_markers("needs") for name in mark.args}
    if "browser" in _fixtures(item):
        needs.add("browser")
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    if any(isinstance(value, str) and value == "postgresql" for value in parameters):
        needs.add("postgresql")
    return sorted(needs)


def _fixtures(item: pytest.Item) -> set[str]:
    return set(getattr(item, "fixturenames", ()))


def _why_not_quick(item: pytest.Item) -> str | None:
    is_smoke = item.get_closest_marker("smoke")
    if item.get_closest_marker("scenario") and not is_smoke:
        return "scenarios"
    if needs := set(_needs(item)):
        if "browser" in needs:
            return "in a browser"
        return "on PostgreSQL" if needs & {"postgresql", "initdb"} else "with other programs"
    if _fixtures(item) & SERVER_FIXTURES and not is_smoke:
        return "more on Kafka or a mail server"
    return "slow ones" if item.get_closest_marker("slow") else None


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--suite",
        choices=("quick", "rest", "all"),
        default="all",
        help="quick: the tests of make test; rest: the others",
    )


def pytest_configure(config: pytest.Config) -> None:
    _run["suite"] = config.getoption("suite")
    for marker in _MARKERS:
        config.addinivalue_line("markers", marker)


def pytest_itemcollected(item: pytest.Item) -> None:
    """`-m mail` chooses the tests that use a mail server, to run them again with the other kind."""
    if _fixtures(item) & {"mail", "start_mail"}:
        item.add_marker("mail")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if (suite := config.getoption("suite")) != "all":
        others = {item: why for item in items if bool(why := _why_not_quick(item)) == (suite == "quick")}
        items[:] = [item for item in items if item not in others]
        config.hook.pytest_deselected(items=list(others))
        _left_out.update(why for why in others.values() if why)
        getattr(config, "workeroutput", {})["left_out"] = dict(_left_out)
    for item in items:
        if missing := [need for need in _needs(item) if not _is_here(need)]:
            item.add_marker(
                pytest.mark.skip(reason=_MISSING + ", ".join(_NAMES.get(one, one) for one in missing))
            )


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """Each worker has collected, and left out, the same tests."""
    if not _left_out:
        _left_out.update(getattr(node, "workeroutput", {}).get("left_out", {}))


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if report.skipped and not hasattr(report, "wasxfail"):
        _not_run[report.longrepr[2].removeprefix("Skipped: ")] += 1
    if report.failed and "CI" in os.environ and "PYTEST_XDIST_WORKER" not in os.environ:
        # At once, because a run that its time limit ends has no summary.
        print(f"\nFAILED {report.nodeid}\n{report.longreprtext}", file=sys.__stderr__)


def pytest_sessionfinish(session: pytest.Session) -> None:
    if _not_run and "CI" in os.environ and session.exitstatus == pytest.ExitCode.OK:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_unconfigure(config: pytest.Config) -> None:
    """Writes the last lines, after pytest's own summary."""
    if hasattr(config, "workerinput"):
        return
    if _left_out:
        kinds = ", ".join(f"{count} {why}" for why, count in _left_out.most_common())
        print(f"Left out: {kinds}.\nTo run them too: make test-all")
    for reason, count in _not_run.most_common():
        print(f"NOT RUN, {count} {'test' if count == 1 else 'tests'}: {reason}")
    if _not_run:
        verdict = "In CI that is a failure. " if "CI" in os.environ else ""
        print(f'{verdict}CONTRIBUTING.md says what to install, under "What the tests need".')
