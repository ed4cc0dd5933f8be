"""The examples of the page "Python API" print what the page says."""

import subprocess
import sys
from textwrap import dedent

import pytest

from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.repository.kit.team_project import EXAMPLES, PAGE, TEAM_FILES, write_team_project
from tests.services.billing.kit.basics import Billing, billing_database, credit
from tests.shared.kit.apis import build_billing_api


@pytest.mark.slow
def test_each_example_prints_what_stands_below_it(tmp_path):
    assert len(EXAMPLES) == PAGE.count("```python") - len(TEAM_FILES) > 0
    write_team_project(tmp_path)
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_billing_api(engine, TOKEN), "billing"),
    ):
        billing = Billing(engine, SetClock())
        billing.start()
        billing.book(credit("33.27"))
        for program, output in EXAMPLES:
            assert subprocess.check_output(
                [sys.executable, "-c", program], text=True, cwd=tmp_path
            ) == dedent(output)
