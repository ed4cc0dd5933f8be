"""Requests that fail at a real server, through Prometheus, an agent and Kafka, to the credit."""

import asyncio
import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from cli.local.ports import free_port
from garant.client import send_request
from garant.events import RequestsCounted, terms_event
from garant.events.codec import decode_event
from garant.time import DAY
from services.probe.configuration.agents_file import load
from services.probe.diagnose import diagnose
from shared.calendar import local_date
from shared.clock import wall_clock
from shared.kafka.publish import publish_events
from shared.topics import MONTHS, UPTIME_CHANGES
from tests.services.probe.kit.agent_process import agent, ask, states
from tests.services.probe.kit.prometheus_servers import running_prometheus
from tests.services.sla.kit.service import credits_by_name, published, replayed, sla_service, values
from tests.services.sla.kit.story import started
from tests.services.status.kit.terms import by_requests

CONFIGURATION = """
locations: [geneva]
prometheus:
  - location: geneva
    url: http://ADDRESS/prometheus
    scrape_interval_s: 1
    requests:
      total: sum by (job) (increase(http_requests_total[4s]))
      failed: sum by (job) (increase(http_requests_total{code=~"5.."}[4s]))
      label: job
      interval_s: 4
targets:
  - {target: app, name: App, host: unused.invalid, interval_s: 1, query: up, checks: [{kind: https}]}
"""

pytestmark = pytest.mark.needs("prometheus")


@contextmanager
def visited_server():
    """Yields the address of a server that fails every fourth request of a busy visitor."""
    served, stop = {200: 0, 500: 0}, threading.Event()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            status = 200
            if self.path != "/metrics":
                status = 200 if sum(served.values()) % 4 else 500
                served[status] += 1
            self.send_response(status)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.end_headers()
            self.wfile.write(b"".join(b'http_requests_total{code="%d"} %d\n' % one for one in served.items()))

        def log_message(self, *_):
            pass

    def visit():
        while not stop.wait(0.03):
            send_request("GET", f"http://{address}/")

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        address, visitor = f"127.0.0.1:{server.server_port}", threading.Thread(target=visit)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        visitor.start()
        try:
            yield address
        finally:
            stop.set()
            visitor.join()
            server.shutdown()


async def test_failing_requests_earn_a_credit_although_the_probes_find_the_server_up(topics, tmp_path):
    config, health, ahead = tmp_path / "agent.yaml", free_port(), 0
    month = local_date(wall_clock(), "Europe/Zurich").replace(day=1)
    subscription = started(price="1250.00", term="month", starts_on=str(month))
    await publish_events(topics, [terms_event("t", month, False, by_requests()), subscription], "/test")

    def counts():
        events = map(decode_event, values(topics, UPTIME_CHANGES))
        return {one for one in events if isinstance(one, RequestsCounted)}

    with (
        visited_server() as app,
        running_prometheus(tmp_path, [{"job_name": "app", "static_configs": [{"targets": [app]}]}]) as (
            _,
            at,
        ),
    ):
        config.write_text(CONFIGURATION.replace("ADDRESS", at))
        async with sla_service(topics, lambda: wall_clock() + ahead) as service:
            with agent(config, health, topics.bootstrap):
                await service.until(lambda: len(counts()) > 1 and states(topics) == {"app": "up"})
                await service.until(lambda: ask(health, "/ready")["request_problems"] == [])
            lines = await asyncio.to_thread(diagnose, load(config))
            assert lines[-1] == ("ok", "Requests at geneva: targets counted: 1, with failures: 1")

            def down_ms():
                closed = map(json.loads, values(topics, MONTHS))
                return sum({one["month"]: one["down_ms"] for one in closed}.values())

            ahead = 40 * DAY
            failing_ms = sum(int(4_000 * one.failed / one.total + 0.5) for one in counts())
            await service.until(lambda: down_ms() == failing_ms and credits_by_name(topics))

    assert {(one.since % 4_000, one.until - one.since) for one in counts()} == {(0, 4_000)}
    assert 0.2 < sum(one.failed for one in counts()) / sum(one.total for one in counts()) < 0.3
    assert published(topics) == replayed(topics)
    assert credits_by_name(topics) == {f"S-1/uptime/{month:%Y-%m}": "125.00"}
