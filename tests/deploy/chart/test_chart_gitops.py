"""A copy of the chart's folder, rendered without a cluster and with the values of the GitOps guide."""

import json

import pytest
import yaml

from tests.deploy.chart.argo import GUIDE, copy_chart, documented, is_hook, waves
from tests.deploy.chart.rendering import (
    CHART,
    ROOT,
    VALUES,
    examples,
    named,
    objects_of,
    of_kind,
    pods,
    refusal,
    run,
)

ARGO = documented("Application")["source"]
FLUX = documented("HelmRelease")
INSTALL = examples("operations/install.md")[:2]
CASES = {
    "trial": [yaml.safe_dump(ARGO["helm"]["valuesObject"])],
    "own secrets": INSTALL,
    "external secrets": [*INSTALL, examples(GUIDE)[-1]],
    "everything": [(VALUES / "everything.yaml").read_text()],
}


@pytest.fixture
def template(tmp_path):
    chart = copy_chart(tmp_path)

    def render_copy(*values):
        files = [tmp_path / f"{index}.yaml" for index in range(len(values))]
        for file, text in zip(files, values, strict=True):
            file.write_text(text)
        options = (f"--values={file}" for file in files)
        return objects_of(run("template", "garant", str(chart), "--namespace=garant", *options))

    return render_copy


def provided(manifest):
    """The kind and name of what exists once the object is healthy."""
    if manifest["kind"] == "ExternalSecret":
        return "Secret", manifest["spec"]["target"]["name"]
    if manifest["kind"] == "Certificate":
        return "Secret", manifest["spec"]["secretName"]
    return manifest["kind"], manifest["metadata"]["name"]


def needed(part):
    """The Secrets, ConfigMaps and account that a pod names, even as optional: the check needs those."""
    for key, value in part.items() if isinstance(part, dict) else enumerate(part):
        if key in ("secret", "secretRef", "secretKeyRef"):
            yield "Secret", value.get("secretName") or value["name"]
        elif key == "configMap":
            yield "ConfigMap", value["name"]
        elif key == "serviceAccountName":
            yield "ServiceAccount", value
        elif isinstance(value, dict | list):
            yield from needed(value)


def test_the_examples_name_the_chart_and_prune():
    assert ROOT / ARGO["path"] == ROOT / FLUX["chart"]["spec"]["chart"] == CHART
    assert documented("Application")["syncPolicy"]["automated"] == {"prune": True}


@pytest.mark.parametrize("case", CASES)
def test_two_renders_are_the_same(template, case):
    assert template(*CASES[case]) == template(*CASES[case])


def test_the_folder_alone_has_the_rules_and_dashboards(template):
    monitoring = "monitoring: {rules: {enabled: true}, dashboards: {enabled: true}}"
    objects = template(yaml.safe_dump(FLUX["values"]), monitoring)
    assert named(objects, "PrometheusRule", "garant")["spec"]["groups"]
    dashboard = named(objects, "ConfigMap", "garant-dashboard-promises")["data"]["promises.json"]
    assert json.loads(dashboard)["panels"]


@pytest.mark.parametrize("case", CASES)
def test_nothing_runs_before_what_it_needs(template, case):
    order = waves(template(*CASES[case]))
    wave_of = {provided(manifest): index for index, wave in enumerate(order) for manifest in wave}
    servers = [
        (kind, f"garant-trial-{name}")
        for kind in ("StatefulSet", "Service")
        for name in ("kafka", "postgres")
    ]
    for index, wave in enumerate(order):
        for manifest in wave:
            for name, pod in pods((manifest,)):
                policy = "NetworkPolicy", "garant-" + pod["metadata"]["labels"]["app.kubernetes.io/component"]
                assert policy in wave_of
                # A service's pod waits for the others of its wave, but a hook has only one try.
                latest = index - is_hook(manifest)
                late = [need for need in (*needed(pod), policy, *servers) if wave_of.get(need, -1) > latest]
                assert late == [], name


def test_the_check_comes_before_the_topics_and_before_any_service_changes(template):
    first, *hooks, last = waves(template(*CASES["everything"]))
    assert {manifest["kind"] for manifest in first} == {"ServiceAccount", "ExternalSecret", "Certificate"}
    assert all(is_hook(manifest) for wave in hooks for manifest in wave)
    jobs = [[job["metadata"]["name"] for job in of_kind(wave, "Job")] for wave in (*hooks, last)]
    assert jobs == [[], ["garant-preflight"], ["garant-topics"], []]


def test_argo_checks_the_front_ends_although_an_operator_brings_their_secrets(template):
    job = named(template(*CASES["everything"]), "Job", "garant-preflight")
    assert {"console", "portal", "receiver"} <= set(job["spec"]["template"]["spec"]["containers"][0]["args"])


@pytest.mark.parametrize("case", ["trial", "everything"])
def test_no_hook_asks_flux_to_print_its_log(template, tmp_path, case):
    assert json.dumps(template(*CASES[case])).count("hook-output-log-policy") == 3
    # No option of Helm hides its git commit, which is empty in Flux.
    hooks = tmp_path / "chart/templates/_hooks.tpl"
    hooks.write_text(hooks.read_text().replace("(first .).Capabilities.HelmVersion.GitCommit", '""'))
    assert "hook-output-log-policy" not in json.dumps(template(*CASES[case]))


def test_trials_share_no_password_unless_they_share_a_seed(template):
    seeds = ("", "", "a" * 32, "b" * 32)
    trials = [template(f"trial: {{passwordSeed: '{seed}'}}") for seed in seeds]
    passwords = [
        value
        for objects in trials
        for secret in of_kind(objects, "Secret")
        for key, value in secret["stringData"].items()
        if key in ("token", "session-key", "postgres-password", "mail-password")
    ]
    assert len(set(passwords)) == len(passwords) == 7 * len(seeds)


def test_the_placeholder_for_the_seed_is_refused():
    assert "passwordSeed" in refusal("trial", "--set=trial.passwordSeed=...")
