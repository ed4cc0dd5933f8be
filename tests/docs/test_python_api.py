"""The examples of the page "Python API" print what the page says."""

import re
import shutil
import subprocess
import sys
from textwrap import dedent

import pytest

from tests.billing.helper import Billing, billing_database, credit
from tests.commands.helper import TOKEN, serve_api
from tests.databases import SetClock
from tests.shared.apis import build_billing_api
from tests.source_files import ROOT

PAGE = (ROOT / "docs/how-to/python-api.md").read_text()
EXAMPLES = re.findall(r"```python\n((?s:.*?))```\n\n((?:    .*\n)+)", PAGE)


@pytest.mark.slow
def test_each_example_prints_what_stands_below_it(tmp_path):
    assert len(EXAMPLES) == PAGE.count("```python") > 0
    shutil.copy(ROOT / "tests/audit/golden/states.history.jsonl", tmp_path / "history.jsonl")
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
