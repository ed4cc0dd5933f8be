"""The receiver faces the public: it runs only where it is enabled, and only `/receiver` leads to it."""

from __future__ import annotations

import pytest

from tests.deploy.chart.rendering import component, named, of_kind, render
from tests.deploy.kit.rendered_chart import read_variables

OWN_NAME = "--set=receiver.publicUrl=https://probes.example.ch"


@pytest.mark.parametrize("values", ["trial", "production"])
def test_there_is_none_unless_it_is_enabled(values: str) -> None:
    objects = render(values)
    assert not [one for one in objects if "receiver" in one["metadata"]["name"]]
    assert "GARANT_STATUS_RECEIVER_URL" not in read_variables(objects, "status")


@pytest.mark.parametrize(
    ("options", "host"),
    [
        ((), "status.example.ch"),
        (("--set=status.publicUrl=https://status.example.ch/page/",), "status.example.ch"),
        ((OWN_NAME,), "probes.example.ch"),
    ],
)
def test_the_address_that_locations_get_is_routed_to_it(options: tuple[str, ...], host: str) -> None:
    objects = render("everything", *options)
    address = read_variables(objects, "status")["GARANT_STATUS_RECEIVER_URL"]["value"]
    assert address == f"https://{host}/receiver"
    route = named(objects, "HTTPRoute", "garant-receiver")["spec"]
    assert route["hostnames"] == [host]
    assert route["rules"] == [
        {
            "matches": [{"path": {"type": "PathPrefix", "value": "/receiver"}}],
            "backendRefs": [{"name": "garant-receiver", "port": 28079}],
        }
    ]
    assert host in named(objects, "Certificate", "garant-gateway")["spec"]["dnsNames"]


def test_a_trial_s_is_reached_by_a_forwarded_port() -> None:
    variables = read_variables(render("trial", "--set=receiver.enabled=true"), "status")
    assert variables["GARANT_STATUS_RECEIVER_URL"]["value"] == "http://127.0.0.1:28079/receiver"


def test_it_has_only_its_own_login_and_calls_only_kafka() -> None:
    objects = render("everything")
    assert not [one for one in read_variables(objects, "receiver").values() if "valueFrom" in one]
    (login,) = [one["spec"] for one in of_kind(objects, "Certificate") if component(one) == "receiver"]
    assert login["commonName"].endswith("garant-receiver")
    (rule,) = named(objects, "NetworkPolicy", "garant-receiver")["spec"]["egress"]
    assert rule["to"] == [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kafka"}}}]
