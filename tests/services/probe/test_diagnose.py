"""What `garant platform check` says about an agent. A real Prometheus is in
tests/services/probe/prometheus."""

from __future__ import annotations

import asyncio
import socket

import pytest

from services.probe import diagnose as module
from services.probe.checks.icmp import PingNotPermitted
from services.probe.checks.name_servers import query
from services.probe.configuration.agents_file import Configuration
from services.probe.diagnose import diagnose
from tests.services.probe.kit.prometheus_answers import HIDDEN, configuration, serving


def probing(*hosts, kind="icmp"):
    targets = [
        {"target": f"t{n}", "name": "App", "host": host, "checks": [{"kind": kind}]}
        for n, host in enumerate(hosts)
    ]
    return Configuration.model_validate({"locations": ["geneva"], "allow": ["loopback"], "targets": targets})


@pytest.fixture(autouse=True)
def ping_is_permitted(monkeypatch):
    monkeypatch.setattr(module, "open_socket", lambda _: (socket.socket(), False))


def problems(wanted, location=None):
    return [line for line in diagnose(wanted, location) if line.level != "ok"]


def test_a_machine_that_has_everything_is_ok(name_server):
    name_server.records = {"app.example.": {"A": ["127.0.0.1"]}}
    assert diagnose(probing("app.example")) == [
        ("ok", "the resolver 127.0.0.1 looks up names on the internet"),
        ("ok", "host names looked up: 1"),
        ("ok", "ping is permitted"),
    ]


def test_a_resolver_that_fails_or_is_missing_is_named_unless_none_is_needed(name_server, monkeypatch):
    name_server.fault = "REFUSED"
    assert (problems(probing("127.0.0.1")), name_server.asked) == ([], [])
    (line,) = problems(probing())
    assert line.text.startswith("the resolver 127.0.0.1 does not look up")
    monkeypatch.setattr(query, "read_configuration", lambda: query.ResolverConfiguration(()))
    assert "add a `nameserver` to /etc/resolv.conf" in problems(probing())[0].text


def test_names_that_cannot_be_probed_are_named(name_server):
    name_server.records = {"inside.example.": {"A": ["10.0.0.1"]}}
    typo, inside = problems(probing("typo.example", "inside.example"))
    assert typo.text == "typo.example is down (dns: no such name); check `host` and its DNS"
    assert "need `allow: [private]`" in inside.text


def test_a_ping_that_is_not_permitted_is_an_error_only_for_the_agent_that_needs_it(monkeypatch):
    def refuse(_):
        raise PingNotPermitted("set ping_group_range")

    monkeypatch.setattr(module, "open_socket", refuse)
    assert problems(probing("127.0.0.1"), "geneva") == [("error", "set ping_group_range")]
    assert problems(probing("127.0.0.1")) == [("warning", "set ping_group_range")]
    assert problems(probing("127.0.0.1", kind="http"), "geneva") == []


def test_a_location_that_is_not_in_the_file_is_an_error():
    assert diagnose(probing(), "bern") == [
        ("error", "the agents' file has no location 'bern'; use one of geneva")
    ]


async def test_a_prometheus_is_asked_with_its_credentials_which_no_line_shows(monkeypatch):
    async with serving(lambda _: (401, HIDDEN)) as (port, heads):
        wanted = configuration(f"http://127.0.0.1:{port}", bearer_token={"env": "PROMETHEUS_TOKEN"})
        (elsewhere,), (here,) = [await asyncio.to_thread(diagnose, wanted, one) for one in (None, "geneva")]
        assert (elsewhere.level, here.level) == ("warning", "error")
        assert "bearer_token: its variable is not set" in here.text
        monkeypatch.setenv("PROMETHEUS_TOKEN", HIDDEN)
        lines = await asyncio.to_thread(diagnose, wanted)
    assert lines == [("error", "Prometheus of geneva: HTTP 401; check the credentials")]
    assert f"Bearer {HIDDEN}" in heads[0]
