"""The examples of the page "Python API" print what the page says."""

import subprocess
import sys
from textwrap import dedent

import pytest

from services.audit.explanations import credit_explanations
from shared.web.api import new_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.repository.kit.team_project import EXAMPLES, PAGE, TEAM_FILES, write_team_project
from tests.services.audit.kit.example_journal import UPTIME, explanation, october_with_outages
from tests.services.audit.kit.routes import add_explanation_routes
from tests.services.billing.kit.basics import Billing, billing_database, credit
from tests.shared.kit.apis import build_billing_api


@pytest.mark.slow
def test_each_example_prints_what_stands_below_it(tmp_path, monkeypatch):
    found = explanation(october_with_outages(), UPTIME)
    monkeypatch.setattr(credit_explanations, "explain_progressively", lambda *_: [found])
    assert len(EXAMPLES) == PAGE.count("```python") - len(TEAM_FILES) > 0
    write_team_project(tmp_path)
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_billing_api(engine, TOKEN), "billing"),
        serve_api(add_explanation_routes(new_api("status")), "status"),
    ):
        billing = Billing(engine, SetClock())
        billing.start()
        billing.book(credit("33.27"))
        for program, output in EXAMPLES:
            assert subprocess.check_output(
                [sys.executable, "-c", program], text=True, cwd=tmp_path
            ) == dedent(output)
