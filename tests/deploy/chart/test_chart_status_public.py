"""Whoever asks for the status page reaches a container without secrets."""

from __future__ import annotations

import json

import pytest

from tests.deploy.chart.rendering import EVERY_VALUES, Object, named, pods, render
from tests.deploy.kit.rendered_chart import policies, reached, said


@pytest.mark.parametrize("service", ["garant-status", "garant-status-public"])
@pytest.mark.parametrize("values", EVERY_VALUES)
def test_the_page_s_port_ends_in_a_container_without_secrets(values: str, service: str) -> None:
    extra = [
        {"name": "PGPASSWORD", "value": "secret"},
        {"name": "FORWARDED_ALLOW_IPS", "value": "10.9.0.0/16"},
    ]
    objects = render(values, f"--set-json=status.extraEnv={json.dumps(extra)}")
    ((container, pod),) = reached(objects, service, 28087).values()
    assert container["args"][:2] == ["run", "status-public"]
    env = {one["name"]: one["value"] for one in container["env"]}
    assert env.pop("FORWARDED_ALLOW_IPS") == "10.9.0.0/16"
    assert set(env) <= {
        "GARANT_LOG_LEVEL",
        *(f"GARANT_STATUS_{name}" for name in ("HOST", "HEALTH_HOST", "PUBLIC_URL")),
    }
    empty = {one["name"] for one in pod["spec"]["volumes"] if "emptyDir" in one}
    assert {one["name"] for one in container["volumeMounts"]} <= empty
    assert not pod["spec"].get("shareProcessNamespace")


def test_beside_the_service_it_reads_the_pages_and_no_other_file() -> None:
    service, public = named(render(), "Deployment", "garant-status")["spec"]["template"]["spec"]["containers"]
    env = {one["name"]: one.get("value") for one in service["env"]}
    mount = {"name": "pages", "mountPath": env["GARANT_STATUS_FOLDER"]}
    assert mount in service["volumeMounts"]
    assert public["volumeMounts"] == [{**mount, "readOnly": True}]
    origin = f"--origin=http://127.0.0.1:{env['GARANT_STATUS_ORIGIN_PORT']}"
    assert public["args"][2:] == [origin, f"--folder={mount['mountPath']}"]


@pytest.mark.parametrize("values", EVERY_VALUES)
def test_the_public_pods_call_the_origin_and_nothing_else(values: str) -> None:
    policy = policies(values)["status-public"]
    assert (len(policy["egress"]), list(said(policy, "egress", "to"))) == (1, [("status", (28089,))])
    assert list(reached(render(values), "garant-status", 28089)) == ["status"]


def test_the_gateway_reaches_the_public_pods() -> None:
    objects = render("everything")
    (backend,) = named(objects, "HTTPRoute", "garant-status")["spec"]["rules"][0]["backendRefs"]
    assert set(reached(objects, backend["name"], backend["port"])) == {"status-public"}
    assert set(reached(objects, "garant-status", 28087)) == {"public"}
    assert set(reached(objects, "garant-status", 28088)) == {"status"}
    selector = named(objects, "Deployment", "garant-status")["spec"]["selector"]
    released = {"name": "garant", "instance": "garant", "component": "status"}
    labels = {f"app.kubernetes.io/{key}": value for key, value in released.items()}
    assert selector == {"matchLabels": labels}, "it cannot be changed"


def test_the_public_pods_are_placed_like_the_service_s_unless_they_have_values_of_their_own() -> None:
    def deployment(*options: str) -> Object:
        return named(render("everything", *options), "Deployment", "garant-status-public")["spec"]

    usual = deployment("--set=status.nodeSelector.pool=web")
    assert (usual["replicas"], usual["template"]["spec"]["nodeSelector"]) == (2, {"pool": "web"})
    assert "example.ch/owner" not in usual["template"]["metadata"]["annotations"], "they may inject secrets"
    assert deployment("--set=status.public.replicas=5")["replicas"] == 5


def test_another_proxy_can_be_let_in() -> None:
    rule = {"from": [{"ipBlock": {"cidr": "10.9.0.0/16"}}], "ports": [{"protocol": "TCP", "port": 28087}]}
    objects = render("production", f"--set-json=status.public.extraIngress={json.dumps([rule])}")
    assert named(objects, "NetworkPolicy", "garant-status-public")["spec"]["ingress"][1:] == [rule]


def test_only_the_status_service_gets_the_signing_key() -> None:
    holders = [
        (container["name"], mount["mountPath"], container["env"])
        for _, pod in pods(render("trial", "--set", "status.signingKeySecret=our-key"))
        for container in pod["spec"]["containers"]
        for mount in container.get("volumeMounts", ())
        for volume in pod["spec"].get("volumes", ())
        if volume["name"] == mount["name"] and "our-key" in json.dumps(volume)
    ]
    [(name, folder, env)] = holders
    assert name == "status"
    assert {"name": "GARANT_STATUS_SIGNING_KEY_FILE", "value": f"{folder}/key.pem"} in env
