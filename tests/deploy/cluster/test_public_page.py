"""The public page is served through its Service while Kafka, PostgreSQL or the status service is stopped."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tests.deploy.cluster.answers import Pod
from tests.deploy.cluster.connections import PORTS, TRY, asked, places
from tests.deploy.cluster.installed import DEMO, HelmRelease

STATUS = "deployment/garant-status"
ASK = """
import sys, urllib.error, urllib.request
try:
    print(urllib.request.urlopen(sys.argv[1], timeout=10).read().decode())
except urllib.error.HTTPError as refusal:
    print(refusal.read().decode())
"""
"""Prints the answer, whatever its status."""
STOP = "import os, signal; os.kill(1, signal.SIGTERM)"
FORM = "/en/unsubscribe/contact" + "0" * 40
TITLE = "Logins are slow"


@contextmanager
def stopped(trial: HelmRelease, component: str, kind: str = "statefulset") -> Iterator[None]:
    workload = f"{kind}/garant-{component}"
    trial.kube("scale", workload, "--replicas=0")
    try:
        yield
    finally:
        trial.kube("scale", workload, "--replicas=1")


def ask(trial: HelmRelease, pod: Pod, path: str) -> str:
    """What a pod itself answers on the staff's port."""
    return trial.kube.python(DEMO, ASK, f"http://{pod.ip}:28088{path}")


def is_served(trial: HelmRelease) -> bool:
    """Whether both Services have the page, with what was measured and what staff wrote."""
    for service in ("status", "status-public"):
        (component,) = json.loads(trial.fetch("/api/uptime.json", service))["components"]
        if component["as_of"] is None or TITLE not in trial.fetch("/en/", service):
            return False
    return True


def serves_on(trial: HelmRelease, pod: Pod, metric: str) -> None:
    """The pod stays in the Service for longer than its readiness probe takes to fail, says what is away, and
    is back in the Service after a restart."""
    trial.until(lambda: f"{metric} 1.0" in ask(trial, pod, "/metrics"), f"{metric} alerts")
    assert not json.loads(ask(trial, pod, "/ready"))["ok"]
    for _ in range(8):
        assert is_served(trial)
        time.sleep(1)
    (before,) = trial.kube.pods("status")
    assert (before.uid, before.ready, before.restarts) == (pod.uid, True, pod.restarts)

    trial.kube.exec(pod.name, "python", "-c", STOP, check=False)
    trial.until(
        lambda: [one for one in trial.kube.pods("status") if one.restarts > pod.restarts and one.ready],
        "the status page has restarted",
    )
    trial.until(lambda: is_served(trial), "the page is served after the restart", 30)


def test_the_public_pod_reaches_only_the_origin_and_serves_without_it(trial: HelmRelease) -> None:
    trial.kube.wait_ready()
    (public,) = trial.kube.pods("status-public")
    others = [
        one for one in places({name: trial.kube.pods(name)[0].ip for name in PORTS}) if one[2] != public.ip
    ]
    answers = json.loads(trial.kube.python(public.name, TRY, asked(others)))
    assert [one[:2] for one, how in zip(others, answers, strict=True) if how == "open"] == [("status", 28089)]
    for service in ("status", "status-public"):
        assert "<form" in trial.fetch(FORM, service)

    with stopped(trial, "status", "deployment"):
        form = f"http://garant-status-public:28087{FORM}"
        trial.until(lambda: "try again" in trial.kube.python(DEMO, ASK, form), "the status service is away")
        assert "<html" in trial.fetch("/en/")


def test_the_page_is_served_while_kafka_or_postgresql_is_stopped(trial: HelmRelease) -> None:
    trial.kube.wait_ready()
    (pod,) = trial.kube.pods("status")
    opened = ("incident", "open", "--title", TITLE, "--text", "We look into it.", "--impact", "minor")
    trial.kube.exec(pod.name, "garant", *opened)
    trial.until(lambda: is_served(trial), "the page shows a state and the incident")

    with stopped(trial, "trial-kafka"):
        serves_on(trial, pod, "garant_status_kafka_away")
        refused = trial.kube.exec(pod.name, "garant", "target", "list", check=False)
        assert (refused.status, "not up to date" in refused.err) == (1, True), refused

        trial.kube("rollout", "restart", STATUS)
        trial.until(lambda: [one for one in trial.kube.pods("status") if one.uid != pod.uid], "a new pod")

        def has_written() -> bool:
            """Whether the new pod has its page, which says that nothing is known."""
            (new,) = (one for one in trial.kube.pods("status") if one.uid != pod.uid)
            return TITLE in trial.kube.python(DEMO, ASK, f"http://{new.ip}:28087/en/")

        trial.until(has_written, "the new pod has written a page")
        for _ in range(5):
            assert is_served(trial)
            time.sleep(1)
        assert [one.uid for one in trial.kube.pods("status") if one.ready] == [pod.uid]

    trial.until(
        lambda: [(one.uid != pod.uid, one.ready) for one in trial.kube.pods("status")] == [(True, True)],
        "the new pod has taken over",
        300,
    )
    (pod,) = trial.kube.pods("status")
    with stopped(trial, "trial-postgres"):
        serves_on(trial, pod, "garant_status_database_away")
