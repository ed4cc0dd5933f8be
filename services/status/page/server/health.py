"""Health checks and metrics of the public process, on a port of their own. It does not use the health checks
in `shared`, because they import the Kafka and database clients."""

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

from services.status.page.server.page_copy import PageCopy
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
    """Serves GET /live, /ready and /metrics. The process is ready once it has a copy of the pages, however
    old, because customers visit the status page precisely when other services are down."""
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
