"""Runs the SLA service: its uptime and SLA workers, and HTTP routes for health, metrics and target states."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import time
from collections.abc import AsyncIterator, Collection
from operator import itemgetter
from typing import Any

from faststream.asgi import AsgiFastStream
from faststream.specification import AsyncAPI
from prometheus_client import CONTENT_TYPE_LATEST, REGISTRY, generate_latest
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from garant.time import format_instant
from services.sla.checkpoints.keeper import keep_checkpoints
from services.sla.projections.states.state_confirmation import BEGINNING_OF_TIME
from services.sla.runtime.consumer_group import RulesAwareBroker
from services.sla.runtime.gauges import GaugeUpdater
from services.sla.runtime.sla_worker import SlaWorker
from services.sla.runtime.uptime_worker import UptimeWorker
from services.sla.settings import SlaSettings
from shared.conditions.declarations import Finding
from shared.conditions.watch import ConditionWatch
from shared.kafka.permissions import ACCESS
from shared.kafka.publish import service_broker
from shared.kafka.security import watch_connection
from shared.kafka.topic_admin import ensure_topics
from shared.kafka.wait import reach_broker
from shared.security.certificate_watch import report_expiring
from shared.security.proxies import refuse_public
from shared.service import health
from shared.settings import KafkaSettings

_IDLE_EVERY_S = 0.25
_STUCK_AFTER_S = 30.0
"""/live fails once a worker's loop has made no progress for this long."""
_SWITCH_EVERY_S = 0.0005
"""Python's thread switch interval. At each of its steps, the event loop may wait this long for the thread
that applies events. With the default of 5 ms, these waits add up until heartbeats are missed."""


def build_app(settings: SlaSettings, kafka: KafkaSettings) -> AsgiFastStream:
    """Returns the service, not yet started."""
    broker = service_broker(kafka, "sla", RulesAwareBroker)
    uptime = UptimeWorker(broker, kafka, settings.uptime_snapshot_every_s, settings.instance)
    sla = SlaWorker(broker, kafka, settings.snapshot_every_s, instance=settings.instance)

    gauges = GaugeUpdater(uptime, sla, kafka)

    async def live(_: Request) -> Response:
        last_progress = min(uptime.ownership.last_progress, sla.ownership.last_progress)
        return _respond(time.monotonic() - last_progress < _STUCK_AFTER_S)

    async def ready(request: Request) -> Response:
        return _respond(not list_problems(), **report_expiring(request.scope))

    async def metrics(request: Request) -> Response:
        if refusal := refuse_public(request.scope):
            return refusal
        await gauges.update()
        return Response(generate_latest(), media_type=CONTENT_TYPE_LATEST)

    def list_problems() -> list[str]:
        return [] if uptime.ownership.assigned and sla.ready else ["it has not taken over its partitions"]

    async def update_gauges() -> list[Finding]:
        await gauges.update()
        return []  # the metrics show all of this service's conditions

    conditions = ConditionWatch("sla", REGISTRY, list_problems, update_gauges)

    async def targets(request: Request) -> Response:
        if refusal := refuse_public(request.scope):
            return refusal
        query = request.query_params
        return JSONResponse(target_states(uptime, query.get("state"), query.getlist("target")))

    async def work_periodically(worker: SlaWorker | UptimeWorker) -> None:
        while True:
            await worker.ownership.run_between_batches()
            await asyncio.sleep(_IDLE_EVERY_S - time.monotonic() % _IDLE_EVERY_S)  # both wake together

    @contextlib.asynccontextmanager
    async def lifespan() -> AsyncIterator[None]:
        tasks: list[asyncio.Task[None]] = []

        async def start() -> None:
            tasks.extend(
                asyncio.create_task(task)
                for task in (work_periodically(sla), work_periodically(uptime), watch_connection(kafka))
            )
            if settings.checkpoints:
                tasks.append(asyncio.create_task(keep_checkpoints(sla.ownership, kafka)))

        async def stop() -> None:
            for task in tasks:
                task.cancel()
            await sla.close()
            await uptime.ownership.close()

        app.on_startup(start)  # before the broker starts: the service is live while it waits for partitions
        app.on_shutdown(stop)
        yield

    app = AsgiFastStream(
        broker,
        lifespan=lifespan,
        logger=None,
        specification=AsyncAPI(title="Garant SLA service", version="1"),
        asgi_routes=[
            ("/live", Route("/live", live)),
            ("/ready", Route("/ready", ready)),
            ("/metrics", Route("/metrics", metrics)),
            ("/conditions", Route("/conditions", conditions.respond)),
            ("/targets", Route("/targets", targets)),
        ],
    )
    return app


def _respond(ok: bool, **more: object) -> Response:
    return JSONResponse({"ok": ok, **more}, 200 if ok else 503)


def target_states(
    uptime: UptimeWorker, only: str | None = None, named: Collection[str] = ()
) -> list[dict[str, Any]]:
    """Returns this instance's targets, each with its state, the start of that state and its last decided
    slot. `only` keeps just the targets in that state, and `named` just those with these ids."""
    targets = [
        {
            "target": target,
            "state": state.status.state,
            "since": _format(partition.changed_at.get(target, BEGINNING_OF_TIME)),
            "last_decided_slot": _format(state.status.last_decided_slot),
        }
        for partition in uptime.partitions.values()
        for target in set(named) or partition.states
        if (state := partition.states.get(target)) is not None and only in (None, state.status.state)
    ]
    return sorted(targets, key=itemgetter("target"))


def _format(instant: int) -> str | None:
    return None if instant == BEGINNING_OF_TIME else format_instant(instant)


async def serve(settings: SlaSettings, kafka: KafkaSettings) -> None:
    """Runs the service until it is told to stop. Raises OperatorError if it cannot start."""
    health.check_port(settings.host, settings.port, "GARANT_SLA_PORT")
    await reach_broker(kafka)
    await asyncio.to_thread(ensure_topics, kafka, ACCESS["sla"])
    app = build_app(settings, kafka)
    sys.setswitchinterval(_SWITCH_EVERY_S)
    await health.serve(app, settings.host, settings.port)
