"""The HTTP server of an agent: GET /live, /ready, /metrics and /conditions."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import uvicorn
from prometheus_client import CONTENT_TYPE_LATEST, Counter, generate_latest
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from garant.client.conditions import ConditionCase
from services.probe.agent import Agent
from services.probe.metrics import Metrics
from services.probe.prometheus.request_feed import RequestFeed
from services.probe.results.outbox import Outbox
from shared.clock import wall_clock
from shared.conditions.declarations import Finding
from shared.conditions.watch import ConditionWatch, describe_certificate
from shared.security.proxies import refuse_public
from shared.service.health import Server
from shared.web.limits import limit_bodies

if TYPE_CHECKING:  # an agent that is connected to Kafka need not load the receiver's HTTP client
    from services.probe.remote.client import ReceiverClient

_STUCK_AFTER_S = 10.0


def application(
    agent: Agent,
    outbox: Outbox,
    metrics: Metrics,
    requests: RequestFeed | None = None,
    receiver: ReceiverClient | None = None,
) -> Starlette:
    """Returns the agent's health application, with its ConditionWatch in `state.conditions`. /live answers
    503 once the agent's loop has been stuck for 10 s. /ready answers 503 while results can be neither
    published nor written to disk."""

    metrics.agent.info({"location": agent.location})
    counted = {metrics.dropped: 0, metrics.torn: 0}

    def count(counter: Counter, number: int) -> None:
        """Raises `counter` to `number`, the outbox's current total."""
        counter.inc(number - counted[counter])
        counted[counter] = number

    async def live(_: Request) -> Response:
        still_s = time.monotonic() - agent.last_round_at
        is_live = still_s < _STUCK_AFTER_S
        return JSONResponse({"live": is_live, "loop_still_s": round(still_s, 3)}, 200 if is_live else 503)

    async def ready(_: Request) -> Response:
        disk = outbox.spool.disk_error
        is_ready = not outbox.away or disk is None
        kafka = "away" if outbox.away else "answers" if outbox.delivered else "not tried yet"
        body = {
            "ready": is_ready,
            "location": agent.location,
            **({"receiver": receiver.status} if receiver else {"kafka": kafka}),
            "waiting": outbox.waiting,
            "disk": disk or "works",
        }
        if agent.prometheus_status is not None:
            # The agent stays ready even if Prometheus fails: it publishes unknown, and a restart would not
            # help.
            body["prometheus"] = agent.prometheus_status
        if requests is not None and requests.problems is not None:
            body["request_problems"] = requests.problems
        return JSONResponse(body, 200 if is_ready else 503)

    def update_metrics() -> None:
        metrics.running.set(agent.running)
        metrics.spooled.set(len(outbox.spool))
        count(metrics.dropped, outbox.spool.dropped + outbox.overflowed)
        count(metrics.torn, outbox.spool.torn)
        metrics.request_problems.set(len(requests.problems or ()) if requests else 0)
        (metrics.receiver_away if receiver else metrics.kafka_away).set(outbox.away)

    async def find_conditions() -> list[Finding]:
        update_metrics()
        now, found = wall_clock(), list[Finding]()
        for (target, _), expires_at in agent.expiring.items():
            # Until a certificate is seen after a restart, an earlier warning must not count as resolved.
            unknown = ConditionCase(subject=target, is_pending=True)
            case = describe_certificate(target, expires_at, now) if expires_at else unknown
            found.append(("target_certificate_expiring", case))
        return found

    async def read_metrics(request: Request) -> Response:
        if refusal := refuse_public(request.scope):
            return refusal
        update_metrics()
        return Response(generate_latest(metrics.registry), media_type=CONTENT_TYPE_LATEST)

    conditions = ConditionWatch("probe", metrics.registry, list, find_conditions)
    routes = {"/live": live, "/ready": ready, "/metrics": read_metrics, "/conditions": conditions.respond}
    app = Starlette(routes=[Route(path, answer) for path, answer in routes.items()])
    app.state.conditions = conditions
    return app


def server(app: Starlette) -> Server:
    """Returns a server for `app`. It leaves signals to the agent, which saves its results before it ends."""
    return Server(uvicorn.Config(limit_bodies(app), log_config=None, access_log=False, lifespan="off"))
