"""Health checks and metrics of the public process, on a port of their own. Those of `shared` would
bring in the clients of Kafka and the database."""

from __future__ import annotations

from importlib.metadata import version

from prometheus_client import (
    CONTENT_TYPE_LATEST,
    CollectorRegistry,
    Gauge,
    Info,
    ProcessCollector,
    generate_latest,
)
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp

from services.status.public.page_copy import PageCopy
from shared.security.proxies import refuse_public

REGISTRY = CollectorRegistry()
ProcessCollector(registry=REGISTRY)
Info("garant_build", "Which service this is, and of which version.", registry=REGISTRY).info(
    {"component": "status-public", "version": version("garant")}
)
COPIED_AT = Gauge(
    "garant_status_copied_timestamp_seconds",
    "When the public process last had all pages of the status service; 0 if it never had.",
    registry=REGISTRY,
)


def health_routes(copy: PageCopy) -> ASGIApp:
    """GET /live, /ready and /metrics. Ready is having a copy, however old: customers look when something
    is away."""
    COPIED_AT.set_function(copy.copied_at)

    async def live(_request: Request) -> Response:
        return JSONResponse({"ok": True, "wrong": []})

    async def ready(request: Request) -> Response:
        if copy.copied_at():
            return await live(request)
        return JSONResponse({"ok": False, "wrong": ["no pages yet: see status.copy.failed in the log"]}, 503)

    async def metrics(request: Request) -> Response:
        if refusal := refuse_public(request.scope):
            return refusal
        return Response(generate_latest(REGISTRY), media_type=CONTENT_TYPE_LATEST)

    return Starlette(routes=[Route("/live", live), Route("/ready", ready), Route("/metrics", metrics)])
