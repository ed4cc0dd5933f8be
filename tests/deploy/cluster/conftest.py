"""One trial for everything that does not need its own, told nothing but its images; what was found.

Collected only where GARANT_TEST_CLUSTER is set (`make test-cluster`): these tests need a cluster.

KUBECONFIG           the cluster; it gets namespaces garant-test-*, which are removed again
CLUSTER_IMAGES, CLUSTER_LOAD   see images.py
CLUSTER_REPORT   a file for what was found, as JSON
CLUSTER_KEEP     anything: leaves the namespaces for looking at, and uses a trial that is there again
"""

from __future__ import annotations

import io
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from rich.console import Console

from tests.deploy.cluster.images import Images
from tests.deploy.cluster.images import images as images_to_try
from tests.deploy.cluster.installed import HelmRelease
from tests.deploy.cluster.kube import find_tool
from tests.deploy.cluster.table import Found

collect_ignore_glob = [] if os.environ.get("GARANT_TEST_CLUSTER") else ["test_*.py"]
ORDER = (
    "production",
    "gitops",
    "upgrade",
    "backup",
    "install",
    "stories",
    "policies",
    "mistakes",
    "faults",
    "public_page",
)
"""Tests with their own installation run before the shared trial exists, because two cores have no room for an
upgrade beside it. The tests that break the shared trial run last."""
FOUND = Found()


def pytest_itemcollected(item: pytest.Item) -> None:
    builds = () if os.environ.get("CLUSTER_IMAGES") else ("docker",)
    item.add_marker(pytest.mark.needs(find_tool("kubectl"), find_tool("helm"), *builds))
    item.add_marker(pytest.mark.deadline(1_800))  # whichever runs first builds the images


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    def place(item: pytest.Item) -> int:
        name = item.path.stem.removeprefix("test_")
        return ORDER.index(name) if name in ORDER else len(ORDER)

    items.sort(key=place)


@pytest.fixture(scope="session")
def images() -> Images:
    """In the cluster."""
    return images_to_try()


@pytest.fixture(scope="session")
def found() -> Found:
    """What the tests measured and broke; shown at the end, and written where it is asked for."""
    return FOUND


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    shown = io.StringIO()
    FOUND.show(Console(file=shown, width=150))
    terminalreporter.write(shown.getvalue())
    if path := os.environ.get("CLUSTER_REPORT"):
        FOUND.write(Path(path))


@pytest.fixture(scope="session")
def trial(images: Images) -> Iterator[HelmRelease]:
    """`helm install` with nothing else told than the images."""
    made = HelmRelease("main", images)
    made.install(*images.values())
    yield made
    made.remove()
