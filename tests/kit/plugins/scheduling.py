"""A pytest plugin that decides which worker of `--dist loadfile` runs a file, and when.

A file's tests stay together and in their order. Files that share a costly fixture go to one worker, so that
it is set up once. The longest files begin first and those without servers last, so that workers end together.

Only workers know the fixtures of a test, so the first one writes the groups to a file for the scheduler.
The mark `xdist_group` of pytest-xdist 3.8 has no effect with pytest 9.2.
"""

from __future__ import annotations

import json
import tempfile
from collections import defaultdict
from functools import cached_property
from pathlib import Path

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadFileScheduling
from xdist.workermanage import WorkerController

from tests.kit.plugins.selection import SERVER_FIXTURES

_SET_UP_ONCE = ("shared_installation", "secure_broker", "written")
_SERVERS = {"browser", *SERVER_FIXTURES}
_GROUPS_FILE = pytest.StashKey[Path]()


class _ByGroupOrFile(LoadFileScheduling):
    @cached_property
    def _groups(self) -> dict[str, str]:
        return dict(json.loads(self.config.stash[_GROUPS_FILE].read_text()))

    def _split_scope(self, nodeid: str) -> str:
        return self._groups.get(_file(nodeid), _file(nodeid))


def pytest_configure_node(node: WorkerController) -> None:
    if _GROUPS_FILE not in node.config.stash:
        folder = tempfile.TemporaryDirectory(prefix="garant-tests-")
        node.config.add_cleanup(folder.cleanup)
        node.config.stash[_GROUPS_FILE] = file = Path(folder.name) / "groups.json"
        file.write_text("{}")
        node.workerinput["groups_file"] = str(file)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> LoadFileScheduling | None:
    if config.getoption("dist") != "loadfile":
        return None
    config.option.loadscopereorder = False
    return _ByGroupOrFile(config, log)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if (worker := getattr(config, "workerinput", None)) is None:
        return
    fixtures: dict[str, set[str]] = defaultdict(set)
    for item in items:
        fixtures[_file(item.nodeid)].update(getattr(item, "fixturenames", ()))
    groups = {file: name for file, used in fixtures.items() for name in _SET_UP_ONCE if name in used}
    scenarios = {_file(item.nodeid) for item in items if item.get_closest_marker("scenario")}
    ranks = {
        file: (file not in groups, file not in scenarios, not used & _SERVERS, file)
        for file, used in fixtures.items()
    }
    items.sort(key=lambda item: ranks[_file(item.nodeid)])
    if "groups_file" in worker:
        Path(worker["groups_file"]).write_text(json.dumps(groups))


def _file(nodeid: str) -> str:
    return nodeid.partition("::")[0]
