"""The receiver as a process. It has no database, and its only secret is its Kafka login."""

from __future__ import annotations

import asyncio
import logging

import structlog
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, generate_latest
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp

from services.probe.receiver.installer import install_routes
from services.probe.receiver.intake import Intake
from services.probe.receiver.routes import CALLS, location_routes
from services.probe.receiver.settings import ReceiverSettings
from shared.clock import wall_clock
from shared.locations.protocol import MONITOR_PATH, PATH_PREFIX
from shared.runtime.metrics import register_process_metrics
from shared.runtime.stop_signal import on_stop_signal
from shared.security.proxies import may_be_public, refuse_public
from shared.service.health import check_port, serve_until_cancelled
from shared.settings import KafkaSettings
from shared.web.limits import limit_bodies

log = structlog.get_logger()

_FINISH_S = 10
_MAX_CALL_BYTES = 10_000_000
"""The size limit of a third-party monitor's webhook request, which may report all its alerts as resolved."""
_NO_SUCH_ROUTE = "There is no such route. Use the whole address that the console showed for the location."


def build_app(intake: Intake) -> ASGIApp:
    """Returns the receiver's application: the public routes, and /live, /ready and /metrics."""
    registry = CollectorRegistry()
    register_process_metrics(registry, "receiver")
    registry.register(CALLS)

    async def live(_: Request) -> Response:
        return JSONResponse({"ok": True})

    async def ready(request: Request) -> Response:
        problem = intake.read_problem()
        wrong = [problem] if problem and not may_be_public(request.scope) else []
        return JSONResponse({"ok": not problem, "wrong": wrong}, 503 if problem else 200)

    async def metrics(request: Request) -> Response:
        return refuse_public(request.scope) or Response(
            generate_latest(registry), media_type=CONTENT_TYPE_LATEST
        )

    async def no_such_route(_request: Request, error: Exception) -> Response:
        return JSONResponse({"detail": _NO_SUCH_ROUTE}, getattr(error, "status_code", 404))

    routes = [*location_routes(intake), Route("/live", live), Route("/ready", ready)]
    routes += [Route("/metrics", metrics), *install_routes()]
    app = Starlette(routes=routes, exception_handlers=dict.fromkeys((404, 405), no_such_route))
    app.router.redirect_slashes = False  # some monitors would follow with a GET, and so lose their report
    return limit_bodies(app, max_bytes={f"{PATH_PREFIX}{MONITOR_PATH}/.*": _MAX_CALL_BYTES})


async def serve(settings: ReceiverSettings, kafka: KafkaSettings) -> None:
    """Runs the receiver until SIGTERM, SIGINT or a task's failure, even without Kafka. Raises PortTaken."""
    check_port(settings.host, settings.port, "GARANT_RECEIVER_PORT")
    logging.getLogger("aiokafka").setLevel(logging.CRITICAL)  # it logs every failed attempt
    stop, intake = asyncio.Event(), Intake(kafka, wall_clock)
    on_stop_signal(lambda _: stop.set())
    serving = serve_until_cancelled(build_app(intake), (settings.host, settings.port), _FINISH_S)
    parts = (serving, intake.follow_targets(), intake.heard.run(), intake.vote_for_monitors(), stop.wait())
    tasks = [asyncio.create_task(one) for one in parts]
    log.info("receiver.started", port=settings.port)
    ended, others = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in others:
        task.cancel()
    await asyncio.wait(tasks)
    await intake.close()
    for task in ended:
        task.result()
