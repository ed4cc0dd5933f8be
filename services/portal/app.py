"""The portal's web application. Its pages get their data from the other services' `/portal` routes. The
portal has no database, no routes for staff, and no secret except its own token."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Iterator
from importlib import import_module
from pathlib import Path
from pkgutil import iter_modules

import structlog
from fastapi import APIRouter, Depends, FastAPI
from fastapi.responses import PlainTextResponse
from prometheus_client import CollectorRegistry
from starlette.datastructures import Headers, MutableHeaders
from starlette.middleware.gzip import GZipMiddleware
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from services.portal import credit_links, pages, sign_in
from services.portal.customer_request import LANGUAGE_COOKIE, Portal, read_customer
from services.portal.error_pages import add_error_pages
from services.portal.settings import PortalSettings
from shared.clock import Clock, wall_clock
from shared.pages.assets import Assets
from shared.pages.browser_security import add_security_headers, is_same_origin
from shared.pages.preparing import show_preparation
from shared.runtime.metrics import register_process_metrics
from shared.security.tokens import PORTAL_TOKEN, service_token
from shared.service import health
from shared.web.api import add_health

log = structlog.get_logger()


async def serve(settings: PortalSettings, home: Path) -> None:
    """Serves the portal until SIGTERM or SIGINT. Raises PortTaken and TokenMissing."""
    health.check_port(settings.host, settings.port, "GARANT_PORTAL_PORT")
    await health.serve(build_app(settings, home), settings.host, settings.port)


def build_app(settings: PortalSettings, home: Path, clock: Clock = wall_clock) -> FastAPI:
    """Builds the portal's application, and creates the portal's token if none exists yet."""
    service_token(PORTAL_TOKEN, settings.token, home)
    portal = Portal(settings, clock)

    @contextlib.asynccontextmanager
    async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
        log.info("portal.started", port=settings.port)
        yield
        portal.calls.shutdown(wait=False, cancel_futures=True)

    # A redirect to the address without its last slash would be built from the request's Host.
    app = FastAPI(title="Garant portal", openapi_url=None, lifespan=lifespan, redirect_slashes=False)
    app.state.portal = portal
    registry = CollectorRegistry()
    register_process_metrics(registry, "portal")
    add_health(app, live=lambda: [], ready=lambda: [], registry=registry)
    app.include_router(sign_in.ROUTES)
    app.include_router(credit_links.ROUTES)  # before /credits/CREDIT
    for routes in _find_pages():
        app.include_router(routes, dependencies=[Depends(read_customer)])
    app.get("/static/brand/{name}")(portal.vendor.serve_file)
    app.mount("/static", Assets())
    add_error_pages(app)
    app.add_middleware(show_preparation, LANGUAGE_COOKIE)
    app.add_middleware(GZipMiddleware, minimum_size=500)
    app.add_middleware(_protect_browsers, settings.secure)
    return app


def _find_pages() -> Iterator[APIRouter]:
    for module in iter_modules(pages.__path__):
        if routes := getattr(import_module(f"{pages.__name__}.{module.name}"), "ROUTES", None):
            yield routes


def _protect_browsers(app: ASGIApp, secure: bool) -> ASGIApp:
    """Adds the console's security headers to every response, and refuses cross-site form posts (CSRF)."""

    async def protected(scope: Scope, receive: Receive, send: Send) -> None:
        async def respond(message: Message) -> None:
            if message["type"] == "http.response.start":
                sent = MutableHeaders(scope=message)
                add_security_headers(sent, secure)
                sent["X-Robots-Tag"] = "noindex"
            await send(message)

        if scope.get("method", "GET") in ("GET", "HEAD") or is_same_origin(Headers(scope=scope)):
            await app(scope, receive, respond)
        else:
            await PlainTextResponse("This form is not from this site.\n", 403)(scope, receive, respond)

    return protected
