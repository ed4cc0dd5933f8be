"""The real Gatus, set up with the texts that staff paste."""

import os
import subprocess

import pytest
import yaml

from cli.local.ports import free_port
from shared.locations.monitors import Report
from tests.kit.monitor_calls import receiving_calls
from tests.kit.plugins.selection import find_program
from tests.kit.waiting import eventually

pytestmark = pytest.mark.needs("gatus")
NAME = "L'épicerie: [shop]"


@pytest.fixture
def calls(tmp_path):
    """The calls of a Gatus that watches a target which answers `calls.other_status`."""
    with receiving_calls("gatus") as calls:
        endpoint = {
            "name": NAME,
            "group": "eu",
            "url": f"{calls.origin}/shop",
            "interval": "200ms",
            "conditions": ["[STATUS] == 200"],
            "alerts": [{"type": "custom"}],
        }
        own = {"web": {"address": "127.0.0.1", "port": free_port()}, "endpoints": [endpoint]}
        for number, document in enumerate([own, *calls.pasted()]):  # Gatus merges the files of a folder
            (tmp_path / f"{number}.yaml").write_text(yaml.safe_dump(document))
        environment = {"GATUS_CONFIG_PATH": os.fspath(tmp_path)}
        with subprocess.Popen([find_program("gatus")], env=environment) as gatus:
            try:
                eventually(lambda: calls.signs_of_life or gatus.poll() is not None)
                assert gatus.poll() is None
                yield calls
            finally:
                gatus.kill()


def test_gatus_reports_an_outage_until_the_call_is_accepted_and_then_its_end(calls):
    calls.status, calls.other_status = 503, 500
    eventually(lambda: calls.refused)
    calls.status = 200
    eventually(lambda: calls.accepted)
    calls.other_status = 200
    eventually(lambda: len(calls.accepted) == 2)
    assert calls.accepted == [Report(NAME, "down", None, "eu"), Report(NAME, "up", None, "eu")]
