"""An agent whose location is a real Prometheus with blackbox_exporter, through to the SLA service."""

import asyncio
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from cli.local.ports import free_port
from garant.events import Check, ProbeResults, TargetConfigured
from garant.events.codec import decode_probe_event
from shared.kafka.publish import publish_events
from shared.topics import PROBE_RESULTS
from tests.services.probe.kit.agent_process import agent, ask, read_metric, states
from tests.services.probe.kit.prometheus_servers import probe_job, running_exporter, running_prometheus
from tests.services.sla.kit.service import sla_service, values

CONFIGURATION = """
locations: [geneva]
prometheus:
  - {{location: geneva, url: "http://{prometheus}/prometheus", scrape_interval_s: 1}}
targets:
  - target: own-query
    name: Own query
    host: unused.invalid
    interval_s: 1
    query: "probe_http_status_code == bool 200  # a comment"
    checks: [{{kind: https}}, {{kind: icmp, query: 'probe_success{{job="tcp"}}'}}]
"""

pytestmark = pytest.mark.needs("prometheus", "prometheus-blackbox-exporter")


@contextmanager
def web_server():
    """Yields a server that answers with its `status`."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(server.status)
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.status = 200
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def results_of(settings, target):
    events = map(decode_probe_event, values(settings, PROBE_RESULTS))
    results = (one for event in events if isinstance(event, ProbeResults) for one in event.results)
    return [one for one in results if one.target == target]


async def test_what_the_exporter_finds_becomes_the_state_and_nothing_else_does(topics, tmp_path):
    config, health = tmp_path / "agent.yaml", free_port()

    def everything_is(state):
        return lambda: states(topics) == {"shop": state, "own-query": state}

    def last_error_is(reason):
        return lambda: results_of(topics, "shop")[-1].error == f"prometheus: {reason}"

    def check_file():
        garant = Path(sys.executable).with_name("garant")
        return subprocess.run([garant, "target", "check", "--config", config], capture_output=True, text=True)

    with ExitStack() as stack:
        web = stack.enter_context(web_server())
        address = f"127.0.0.1:{web.server_port}"
        exporter, exporter_address = stack.enter_context(running_exporter(tmp_path))
        jobs = [
            probe_job("http", exporter_address, f"http://{address}/health?deep=1"),
            probe_job("tcp", exporter_address, address),
        ]
        prometheus, prometheus_address = stack.enter_context(running_prometheus(tmp_path, jobs))
        config.write_text(CONFIGURATION.format(prometheus=prometheus_address))
        stack.enter_context(agent(config, health, topics.bootstrap))
        checks = (Check(f"http:{web.server_port}/health?deep=1", True), Check(f"tcp:{web.server_port}", True))
        shop = TargetConfigured("shop", "Shop", "127.0.0.1", 1, checks, ("geneva",), 2, 2, "anna")
        await publish_events(topics, [shop], "/test")

        async with sla_service(topics) as service:
            await service.until(everything_is("up"))
            assert any(one.rtt_us for one in results_of(topics, "shop"))
            await service.until(lambda: ask(health, "/ready")["prometheus"] == "answers")
            await service.until(lambda: check_file().returncode == 0)

            strange = (Check("tcp:1", True),)
            trial = TargetConfigured(
                "trial/1", "T", "127.0.0.1", 60, strange, ("geneva",), 1, 1, "a", trial=True
            )
            await publish_events(topics, [trial], "/test")
            (tried,) = await service.until(lambda: results_of(topics, "trial/1"))
            assert (tried.outcome, tried.error) == (
                "unknown",
                'prometheus: no data for instance="127.0.0.1:1"',
            )

            web.status = 503
            await service.until(everything_is("down"))

            exporter.kill()
            await service.until(everything_is("unmeasured"))
            await service.until(last_error_is(f'no data for instance="{address}"'))

            prometheus.kill()
            await service.until(last_error_is("unreachable"))
            assert everything_is("unmeasured")()
            assert ask(health, "/ready")["ready"]
            await service.until(lambda: ask(health, "/ready")["prometheus"] == "unreachable")
            assert read_metric(health, 'garant_probe_prometheus_queries_total{outcome="failed"}') > 0
            checked = await asyncio.to_thread(check_file)
            assert checked.returncode == 1
            assert "prometheus: unreachable" in checked.stdout
