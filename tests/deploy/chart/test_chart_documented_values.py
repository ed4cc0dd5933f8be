"""The values that the docs show can be installed as they stand."""

from __future__ import annotations

import yaml

from services.probe.configuration.agents_file import load as load_agents
from services.status.page.content.config import load as load_page
from tests.deploy.chart.rendering import CHART, named, refusal, run, write_example


def test_the_values_of_the_installation_guide_are_complete(tmp_path):
    answer = run(
        "template", "garant", str(CHART), "-f", write_example("operations/install.md", tmp_path / "v")
    )
    assert answer.returncode == 0, answer.stderr
    files = named(tuple(filter(None, yaml.safe_load_all(answer.stdout))), "ConfigMap", "garant-preflight")[
        "data"
    ]
    for name, load in (("agent.yaml", load_agents), ("status.yaml", load_page)):
        (tmp_path / name).write_text(files[name])
        assert load(tmp_path / name)


def test_the_values_for_oauth_at_a_provider_are_accepted(tmp_path):
    assert refusal("production", "-f", write_example("operations/kafka.md", tmp_path / "v", index=-1)) == ""


def test_the_values_for_openshift_are_accepted(tmp_path):
    assert refusal("production", "-f", write_example("reference/chart.md", tmp_path / "v")) == ""
