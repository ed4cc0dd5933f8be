"""What the tests on a cluster read and make, tried without one."""

from __future__ import annotations

from typing import Any

import pytest
import yaml

from tests.deploy.cluster.answers import pods_of, unready
from tests.deploy.cluster.connections import PORTS, Way, allowed_ways, differences
from tests.deploy.cluster.installed import CHART

CONNECTIONS: list[dict[str, Any]] = yaml.safe_load((CHART / "connections.yaml").read_text())["connections"]


def a_pod(name: str = "p", ready: str = "True", phase: str = "Running", **metadata: str) -> dict[str, Any]:
    return {
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app.kubernetes.io/component": "sla"}, **metadata},
        "status": {"phase": phase, "podIP": "10.0.0.1", "conditions": [{"type": "Ready", "status": ready}]},
    }


def a_set(**status: Any) -> dict[str, Any]:
    whole = {"observedGeneration": 2, "updatedReplicas": 2, "readyReplicas": 2, "replicas": 2}
    return {
        "kind": "StatefulSet",
        "metadata": {"name": "s", "generation": 2},
        "spec": {"replicas": 2},
        "status": {**whole, "currentRevision": "a", "updateRevision": "a", **status},
    }


def test_a_pod_that_is_being_removed_or_has_ended_is_over() -> None:
    items = [a_pod("a"), a_pod("b", deletionTimestamp="2026-11-01T00:00:00Z"), a_pod("c", phase="Failed")]
    assert [one.over for one in pods_of({"items": items})] == [False, True, True]


@pytest.mark.parametrize(
    ("one", "said"),
    [
        (a_pod(), []),
        (a_pod(ready="False"), ["pod p: not ready"]),
        (a_pod(phase="Succeeded", ready="False"), []),
        (a_pod(deletionTimestamp="2026-11-01T00:00:00Z"), ["pod p: leaving"]),
        (a_set(), []),
        (a_set(observedGeneration=1), ["statefulset s: not yet looked at"]),
        (a_set(updatedReplicas=1), ["statefulset s: updatedReplicas 1 of 2"]),
        (a_set(readyReplicas=0), ["statefulset s: readyReplicas 0 of 2"]),
        (a_set(replicas=3), ["statefulset s: replicas 3 of 2"]),
        (a_set(updateRevision="b"), ["statefulset s: of two revisions"]),
    ],
)
def test_what_is_not_ready_is_named_with_the_reason(one: dict[str, Any], said: list[str]) -> None:
    assert unready([one]) == said


def test_every_connection_within_a_trial_leads_to_a_port_that_is_tried() -> None:
    ways = allowed_ways(CONNECTIONS)
    assert Way("billing", "trial-postgres", 5432) in ways
    assert Way("sla", "trial-kafka", 9092) in ways
    assert Way("support", "trial-mail", 28025) in ways
    assert not [way for way in ways if way.to not in PORTS or way.port not in PORTS[way.to]]
    assert not [way for way in ways if way.to == "trial-postgres" and way.origin in ("sla", "probe")]


def test_a_way_that_is_open_and_no_connection_and_an_connection_that_is_not_open_are_named() -> None:
    allowed = {Way("a", "b", 1), Way("a", "c", 1), Way("x", "b", 1)}
    found = {Way("a", "b", 1): "open", Way("a", "c", 1): "TimeoutError", Way("c", "b", 1): "open"}
    assert differences(found, allowed) == [
        "a -> c:1 is a connection, and: TimeoutError",
        "c -> b:1 is no connection, and open",
        "x -> b:1 was not tried",
    ]
