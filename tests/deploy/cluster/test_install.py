"""`helm install` with nothing else: everything gets ready, and needs little."""

from __future__ import annotations

import json
import re

from tests.deploy.cluster.installed import COMPONENTS, FETCH, HelmRelease
from tests.deploy.cluster.other_charts import ROOT
from tests.deploy.cluster.portal_pod import ASK, CONFINED
from tests.deploy.cluster.table import Found

MB = 1_000_000
BENCHMARKS = ROOT / "docs/reference/benchmarks.md"
COLUMNS = ("sla", "probe", "billing", "support", "status", "status-public", "console", "portal")
TOLERANCE = 1.2
AGENTS = 3


def test_everything_of_a_trial_gets_ready(trial: HelmRelease, found: Found) -> None:
    found.figures["helm install to ready, s"] = trial.seconds
    found.figures["restarts meanwhile"] = {
        pod.name: pod.restarts for pod in trial.kube.pods() if pod.restarts
    }
    assert not trial.kube.waiting_for()
    assert {pod.component for pod in trial.kube.pods()} == set(COMPONENTS)
    assert len(trial.kube.pods("probe")) == AGENTS


def test_a_trial_says_that_it_is_one_and_what_to_try(trial: HelmRelease) -> None:
    assert "trial" in trial.notes.lower()
    assert "garant demo break" in trial.notes


def test_what_a_trial_brings_along_is_marked(trial: HelmRelease) -> None:
    for pod in trial.kube.pods(selector="garant.ch/trial=true"):
        assert pod.component.startswith("trial-")
        assert "-trial-" in pod.name


def test_helm_s_own_test_passes(trial: HelmRelease) -> None:
    assert "Succeeded" in trial.helm("test", "garant")


def test_a_service_s_own_pod_tries_its_outside_systems(trial: HelmRelease) -> None:
    said = trial.kube.exec("deployment/garant-support", "garant", "platform", "check", "support")
    assert "ok: support: mail: IMAP: opened INBOX" in said.out
    assert "ok: support: mail: SMTP: " in said.out


def test_the_portal_answers_and_its_pod_cannot_use_staff_s_routes(trial: HelmRelease) -> None:
    assert "<form" in trial.kube.python("deployment/garant-portal", FETCH, "http://127.0.0.1:28086/sign-in")
    assert json.loads(trial.kube.python("deployment/garant-portal", ASK)) == CONFINED


def test_every_service_at_rest_needs_what_the_manual_says(trial: HelmRelease, found: Found) -> None:
    measured = trial.kube.memory()
    of_pods = {pod.name: measured[pod.name] for pod in trial.kube.pods()}
    found.figures["memory at rest, MB"] = {name: round(used / MB) for name, used in of_pods.items()}
    (row,) = re.findall(r"^\| at rest, without shared libraries .*", BENCHMARKS.read_text(), re.M)
    for service, stated in zip(COLUMNS, re.findall(r"\d+", row), strict=True):
        used = [of_pods[pod.name] / MB for pod in trial.kube.pods(service)]
        assert 0 < min(used) <= max(used) <= int(stated) * TOLERANCE, f"{service}: update {BENCHMARKS.name}"


def test_the_status_service_finds_every_service_well(trial: HelmRelease) -> None:
    trial.check_that_all_are_well()


def test_the_receiver_can_be_added_later(trial: HelmRelease) -> None:
    trial.helm.upgrade(trial.chart, "--set", "receiver.enabled=true")
    try:
        assert trial.kube.python("deployment/garant-status", FETCH, "http://garant-receiver:28079/ready")
    finally:
        trial.helm.rollback()  # the other tests expect a trial as it is installed
        trial.until(lambda: not trial.kube.pods("receiver"), "the receiver is gone")
        trial.kube.wait_ready()
