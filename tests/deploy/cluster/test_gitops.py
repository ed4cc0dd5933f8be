"""The guide's Application, rendered without a cluster, applied in Argo CD's order, and upgraded.

kubectl stands in for Argo CD, and applies on the server as Helm 4 does. The user id is like OpenShift's.
"""

import json

import pytest
import yaml

from services.sla.projections.rules_version import RULES_VERSION
from tests.deploy.chart.argo import copy_chart, documented, is_hook, waves
from tests.deploy.chart.rendering import objects_of, of_kind, run
from tests.deploy.cluster.images import RULES
from tests.deploy.cluster.installed import COMPONENTS, HelmRelease
from tests.deploy.cluster.other_charts import OTHER_RULES, with_other_rules

USER_ID = 1_000_680_000
OWN_VALUES = {"userId": USER_ID, "billing": {"extraEnv": [{"name": "GARANT_LOG_LEVEL", "value": "warning"}]}}


@pytest.fixture(scope="module")
def synced(images, tmp_path_factory):
    trial = HelmRelease("gitops", images)
    trial.chart = copy_chart(tmp_path_factory.mktemp("git"))
    trial.kube.remove()
    trial.kube.make()
    sync(trial, trial.chart)
    yield trial
    trial.remove()


def test_the_first_sync_brings_up_a_trial_under_any_user_id(synced):
    assert {pod.component for pod in synced.kube.pods()} == set(COMPONENTS)
    synced.until(lambda: synced.shown() == "operational", "the page says that the demonstration is up")
    synced.check_that_all_are_well()
    asked = "import os; print(os.getuid(), os.environ['GARANT_LOG_LEVEL'])"
    assert synced.kube.python("deployment/garant-billing", asked).split() == [str(USER_ID), "warning"]


def test_a_sync_to_new_rules_replaces_the_sla_service_and_loses_nothing(synced):
    assert [pod.name for pod in synced.kube.pods("sla")] == [f"garant-sla-r{RULES_VERSION}-0"]
    synced.witness.start()
    synced.witness.ask("prepare", fault="sync", stories=3, seed=1)
    synced.witness.ask("begin", fault="sync", results=100, events=10, targets=40)
    sync(synced, with_other_rules(synced.chart), RULES)
    synced.witness.ask("end")
    verdict = synced.witness.ask("verify")
    assert verdict["errors"] == []
    assert verdict["counts"]["credits"] > 0
    assert [pod.name for pod in synced.kube.pods("sla")] == [f"garant-sla-r{OTHER_RULES}-0"]


def sync(trial, chart, version=""):
    kube, values = trial.kube, chart.parent / "values.yaml"
    values.write_text(
        yaml.safe_dump(documented("Application")["source"]["helm"]["valuesObject"] | OWN_VALUES)
    )
    images = (*trial.images.values(), *trial.images.version(version))
    objects = objects_of(
        run("template", "garant", str(chart), "-n", kube.namespace, "-f", str(values), *images)
    )
    wanted = {manifest["metadata"]["name"] for manifest in of_kind(objects, "StatefulSet")}
    outdated = [
        found
        for found in kube.json("get", "statefulsets")["items"]
        if found["metadata"]["name"] not in wanted
    ]
    for wave in waves((*objects, *outdated)):
        if pruned := [manifest for manifest in wave if manifest in outdated]:
            kube("delete", "--filename=-", text=as_list(pruned))
        kube("apply", "--server-side", "--filename=-", text=as_list(new for new in wave if new not in pruned))
        for job in of_kind(wave, "Job"):
            wait_for_success(kube, f"job/{job['metadata']['name']}")
        kube.wait_ready()
    kube("delete", "--ignore-not-found", "--filename=-", text=as_list(filter(is_hook, objects)))


def as_list(manifests):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": list(manifests)})


def wait_for_success(kube, job):
    kube.wait(lambda: kube.json("get", job)["status"].get("conditions"), f"{job} has ended")
    assert kube.json("get", job)["status"].get("succeeded"), kube("logs", job)
