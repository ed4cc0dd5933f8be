"""Reads variables, network policies and mistakes from the rendered chart."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from jsonschema import Draft7Validator

from tests.deploy.chart.rendering import Object, named, of_kind, pods, render


def read_variables(objects: tuple[Object, ...], name: str = "status") -> dict[str, Object]:
    container = named(objects, "Deployment", f"garant-{name}")["spec"]["template"]["spec"]["containers"][0]
    return {one["name"]: one for one in container["env"]}


def policies(values: str) -> dict[str, Object]:
    """Of each component, its policy's spec."""
    found = {}
    for one in of_kind(render(values), "NetworkPolicy"):
        selector = one["spec"]["podSelector"]["matchLabels"]
        found[selector.get("app.kubernetes.io/component", "any")] = one["spec"]
    return found


def said(policy: Object, way: str, peers: str) -> Iterator[tuple[str, tuple[int, ...]]]:
    """The components that a policy lets in or reaches, each with its ports."""
    for rule in policy.get(way, ()):
        for peer in rule.get(peers, ()):
            labels = peer.get("podSelector", {}).get("matchLabels", {})
            if "app.kubernetes.io/component" in labels:
                assert labels["app.kubernetes.io/instance"] == "garant"
                ports = tuple(port["port"] for port in rule.get("ports", ()))
                yield labels["app.kubernetes.io/component"], ports


SCHEMAS = Path(__file__).parents[1] / "schemas" / "kubernetes"


@cache
def schemas(version: str) -> dict[str, Draft7Validator]:
    found: dict[str, Draft7Validator] = {}
    for name in (f"kubernetes-{version}", "custom"):
        document = json.loads((SCHEMAS / f"{name}.json").read_text())
        for kind, schema in document["kinds"].items():
            found[kind] = Draft7Validator({**schema, "definitions": document["definitions"]})
    return found


def mistakes(version: str, one: Object) -> list[str]:
    kind = f"{one['apiVersion']}/{one['kind']}"
    if kind not in schemas(version):
        return [f"{kind} is not a kind the chart should make"]
    name = one["metadata"]["name"]
    return [f"{kind} {name} {e.json_path}: {e.message}" for e in schemas(version)[kind].iter_errors(one)]


def reached(objects: tuple[Object, ...], service: str, port: int) -> dict[str, tuple[Object, Object]]:
    """The containers behind a port of a Service, by name, each with its pod."""
    spec = named(objects, "Service", service)["spec"]
    (target,) = (one["targetPort"] for one in spec["ports"] if one["port"] == port)
    return {
        container["name"]: (container, pod)
        for pod in dict(pods(objects)).values()
        if spec["selector"].items() <= pod["metadata"]["labels"].items()
        for container in pod["spec"]["containers"]
        if any(target in (one["name"], one["containerPort"]) for one in container.get("ports", ()))
    }
