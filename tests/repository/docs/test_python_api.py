"""The examples of the page "Python API" print what the page says."""

import re
import shutil
import subprocess
import sys
from textwrap import dedent

import pytest

from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.source_files import ROOT
from tests.services.billing.kit.basics import Billing, billing_database, credit
from tests.shared.kit.apis import build_billing_api

PAGE = (ROOT / "docs/how-to/python-api.md").read_text()
EXAMPLES = re.findall(r"```python\n([^`]*)```\n\n((?:    .*\n)+)", PAGE)
TEAM_FILES = dict(re.findall(r"```python\n# (\S+\.py)\n([^`]*)```", PAGE))
"""The billing team's program, which tests/system/installed runs."""


def write_team_project(folder):
    """Writes the files of a project that has packages with the names of Garant's."""
    for name, text in TEAM_FILES.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).with_name("__init__.py").touch()
    shutil.copy(ROOT / "tests/services/audit/golden/states.history.jsonl", folder / "history.jsonl")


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
