"""An agent whose location is a Prometheus."""

import json

import pytest

from services.probe.configuration.agents_file import parse
from tests.deploy.chart.rendering import named, render
from tests.services.probe.kit.prometheus_answers import QUERIES

TOKEN_FILE = "/etc/garant/prometheus/token"  # noqa: S105


def test_that_agent_alone_has_the_credentials_and_the_policy_lets_it_reach_prometheus():
    source = {"location": "prom", "url": "http://prometheus.monitoring:9090"}
    peer = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "monitoring"}}}
    rule = {"to": [peer], "ports": [{"protocol": "TCP", "port": 9090}]}
    values = {
        "probe.agents": [
            {"location": "zurich"},
            {"location": "prom", "prometheusSecret": "prometheus-login"},
        ],
        "probe.config.locations": ["zurich", "prom"],
        "probe.config.prometheus": [
            {**source, "bearer_token": {"file": TOKEN_FILE}, "scrape_interval_s": 30}
        ],
        "probe.extraEgress": [rule],
    }
    objects = render("production", *(f"--set-json={name}={json.dumps(one)}" for name, one in values.items()))

    pod = named(objects, "StatefulSet", "garant-probe-prom")["spec"]["template"]["spec"]
    mount = next(one for one in pod["containers"][0]["volumeMounts"] if one["name"] == "prometheus")
    volume = next(one for one in pod["volumes"] if one["name"] == "prometheus")
    read = parse(named(objects, "ConfigMap", "garant-probe")["data"]["agent.yaml"], "agent.yaml")
    assert read.prometheus_at("prom").bearer_token.file == f"{mount['mountPath']}/token"
    assert volume["secret"]["secretName"] == "prometheus-login"
    assert "prometheus-login" not in json.dumps(named(objects, "StatefulSet", "garant-probe-zurich"))
    assert rule in named(objects, "NetworkPolicy", "garant-probe")["spec"]["egress"]


def test_only_the_agent_that_counts_requests_logs_in_as_the_user_who_may():
    def render_with(**agent):
        values = {
            "probe.agents": [{"location": "zurich"}, {"location": "prom", **agent}],
            "probe.config.locations": ["zurich", "prom"],
            "probe.config.prometheus": [{"location": "prom", "url": "http://prom", "requests": QUERIES}],
        }
        return render("production", *(f"--set-json={name}={json.dumps(one)}" for name, one in values.items()))

    with pytest.raises(AssertionError, match="prom, which counts requests: set its kafkaSecret"):
        render_with()
    objects = render_with(kafkaSecret="counting")
    counting, other = (
        json.dumps(named(objects, "StatefulSet", f"garant-probe-{one}"), sort_keys=True)
        for one in ("prom", "zurich")
    )
    for text in (
        'garant-requests"',
        '"secretName": "counting"',
        '"key": "kafka-username", "name": "counting"',
    ):
        assert text in counting
        assert text not in other
