"""Which requests count as proxied, and what routes without a token answer them."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from fastapi.testclient import TestClient
from prometheus_client import CollectorRegistry
from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse
from starlette.types import Receive, Scope, Send

from garant.client import send_request
from services.sla.app import build_app
from services.sla.settings import SlaSettings
from services.status.page.origin import PageFeed, serve_origin
from services.status.page.server.listening import listen
from services.status.page.server.protocol import VISITOR_HEADER
from shared.security.proxies import is_from_this_machine, is_proxied
from shared.settings import KafkaSettings
from shared.web.api import add_health, new_api

FORWARDED = {"X-Forwarded-For": "203.0.113.7"}


def request(headers: dict[str, str], at: str = "127.0.0.1", version: str = "1.1") -> Scope:
    sent = Headers({"Host": "127.0.0.1:28085", **headers})
    return {"headers": sent.raw, "server": (at, 28085), "http_version": version}


@pytest.mark.parametrize("host", ["127.0.0.1:28085", "LOCALHOST:9000", "[::1]:9000", "garant.localhost"])
def test_a_tunnel_at_any_port_is_this_machine(host: str) -> None:
    assert is_from_this_machine(request({"Host": host, "Origin": f"http://{host}"}))


@pytest.mark.parametrize("name", ["Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-IP"])
@pytest.mark.parametrize("at", ["127.0.0.1", "192.0.2.1"])
def test_a_forwarding_header_shows_a_proxy_whatever_it_says(name: str, at: str) -> None:
    assert is_proxied(request({name: "127.0.0.1"}, at))


@pytest.mark.parametrize(
    ("headers", "version"),
    [
        ({"Host": "localhost.example"}, "1.1"),
        ({"Host": "[broken"}, "1.1"),
        ({"Origin": "https://console.example"}, "1.1"),
        ({"X-Forwarded-Proto": "https"}, "1.1"),
        ({}, "1.0"),
    ],
)
def test_fainter_traces_count_on_loopback_only(headers: dict[str, str], version: str) -> None:
    assert not is_from_this_machine(request(headers, "127.0.0.1", version))
    assert not is_proxied(request(headers, "192.0.2.1", version))


def test_prometheus_may_call_loopback_by_the_machine_s_name() -> None:
    assert not is_proxied(request({"Host": "server-1:28083"}, "127.0.1.1"))


def test_metrics_pass_only_a_private_proxy(clean_environment: pytest.MonkeyPatch) -> None:
    api = new_api("test")
    add_health(api, list, list, CollectorRegistry())
    client = TestClient(api, headers=FORWARDED)

    assert [client.get(path).status_code for path in ("/live", "/ready", "/metrics")] == [200, 200, 403]
    assert "GARANT_PRIVATE_PROXY=true" in client.get("/metrics").text
    clean_environment.setenv("GARANT_PRIVATE_PROXY", "true")
    assert client.get("/metrics").status_code == 200


async def test_the_sla_service_names_no_target_through_a_proxy() -> None:
    client = TestClient(build_app(SlaSettings(), KafkaSettings()), headers=FORWARDED)
    assert [client.get(path).status_code for path in ("/targets", "/metrics")] == [403, 403]


async def test_the_origin_believes_no_visitor_s_address_through_a_proxy(tmp_path: Path) -> None:
    async def name_visitor(scope: Scope, receive: Receive, send: Send) -> None:
        await PlainTextResponse(scope["client"][0])(scope, receive, send)

    listener = listen("127.0.0.1", 0)
    url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
    serving = asyncio.create_task(serve_origin(listener, PageFeed(tmp_path, bool), name_visitor))
    try:
        for added, counted in (({}, "192.0.2.1"), (FORWARDED, "203.0.113.7")):
            headers = {VISITOR_HEADER: "192.0.2.1", **added}
            assert (await asyncio.to_thread(send_request, "GET", url, None, headers)).text == counted
    finally:
        serving.cancel()
        await asyncio.wait({serving})
