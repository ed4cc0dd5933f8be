"""The console's web application: pages for staff on top of the other services' HTTP APIs. It stores nothing.

If a service is unreachable, the page leaves out that data and says so.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import cast
from urllib.parse import quote

import structlog
from fastapi import Depends, FastAPI, Request
from fastapi.exceptions import RequestValidationError
from fastapi.responses import RedirectResponse, Response, StreamingResponse
from prometheus_client import CollectorRegistry
from starlette.exceptions import HTTPException
from starlette.middleware.gzip import GZipMiddleware

from garant.client import RequestRefused, ServiceAway
from garant.client.tokens import TokenMissing
from services.console.access.browser_security import BrowserSecurity
from services.console.access.errors import RoleMissing
from services.console.access.sessions import Sessions
from services.console.lookups.service_health import read_counters
from services.console.settings import SESSION_KEY, ConsoleSettings
from services.console.staff import email_sign_in
from services.console.staff.live_updates import LiveUpdates
from services.console.staff.palette import search_screens
from services.console.staff.request import LANGUAGE_COOKIE, Console, RequestContext, StaffRequest
from services.console.staff.screen import find_screens
from services.console.staff.sign_in import sign_in_routes
from shared.clock import Clock, wall_clock
from shared.pages.assets import Assets
from shared.pages.errors import ForeignForm, SignInNeeded
from shared.pages.forms import describe_refusal
from shared.pages.preparing import show_preparation
from shared.runtime.background_tasks import BackgroundTasks
from shared.runtime.metrics import register_process_metrics
from shared.security.tokens import service_token
from shared.service import health
from shared.user_input.sheets.tables import MAX_TABLE_BYTES
from shared.web.api import add_health

log = structlog.get_logger()

_REPLY_BYTES = 30_000_000
"""The size limit of a reply, a note or a new ticket. It fits the largest attachments that support can be
configured to accept."""
_IMPORT_BYTES = MAX_TABLE_BYTES + 100_000
"""The size limit of an import request: the largest table, plus the other fields of its form."""


async def serve(settings: ConsoleSettings, home: Path) -> None:
    """Serves the console until SIGTERM or SIGINT. Raises SignInMissing and PortTaken."""
    settings.check_sign_in()
    health.check_port(settings.host, settings.port, "GARANT_CONSOLE_PORT")
    larger = {"/tickets/(new|[^/]+/(reply|notes))": _REPLY_BYTES, "/.+/import": _IMPORT_BYTES}
    larger["/settings"] = _REPLY_BYTES  # so that the form itself can refuse a large logo
    app = build_app(settings, home)
    await health.serve(app, settings.host, settings.port, larger, app.state.live.close)


def build_app(settings: ConsoleSettings, home: Path, clock: Clock = wall_clock) -> FastAPI:
    """Builds the console's application, including the background task that sends live updates to browsers."""
    key = service_token(SESSION_KEY, settings.session_key, home)
    issuer = "email" if settings.email_sign_in else settings.oidc_issuer
    console = Console(settings, Sessions(key, settings.secure, clock, issuer), clock)
    live = LiveUpdates(read_counters)

    @contextlib.asynccontextmanager
    async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
        updates = asyncio.create_task(live.run())
        log.info("console.started", port=settings.port)
        yield
        updates.cancel()
        await asyncio.wait({updates})
        console.calls.shutdown(wait=False, cancel_futures=True)
        console.imports.shutdown(wait=False, cancel_futures=True)

    checks = [Depends(email_sign_in.check_at_support)] if settings.email_sign_in else []
    app = FastAPI(title="Garant console", openapi_url=None, lifespan=lifespan, dependencies=checks)
    app.state.console, app.state.live = console, live
    app.state.outage_imports = BackgroundTasks("import", keep=100, at_a_time=1)
    registry = CollectorRegistry()
    register_process_metrics(registry, "console")
    add_health(app, live=lambda: [], ready=lambda: [], registry=registry)
    app.include_router(sign_in_routes(console))
    if settings.email_sign_in:
        app.include_router(email_sign_in.ROUTES)
    _add_common_routes(app, live)
    for screen in find_screens():
        app.include_router(screen.routes)
    app.mount("/static", Assets("services.console"))
    _add_error_pages(app, console)
    app.add_middleware(show_preparation, LANGUAGE_COOKIE)
    app.add_middleware(GZipMiddleware, minimum_size=500)
    app.add_middleware(BrowserSecurity, sessions=console.sessions, settings=settings)
    return app


def _add_common_routes(app: FastAPI, live: LiveUpdates) -> None:
    @app.get("/")
    def first_page() -> Response:
        return RedirectResponse(f"/{find_screens()[0].name}", 303)

    @app.get("/events")
    async def events(request: StaffRequest) -> Response:
        """Streams server-sent events that name the subjects that changed, such as tickets."""
        sessions, session = request.console.sessions, request.session

        def is_open() -> bool:
            return session is not None and sessions.is_valid(session)

        headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
        messages = live.stream(is_open)
        if session and request.console.settings.email_sign_in:
            messages = email_sign_in.while_unchanged(messages, session)
        return StreamingResponse(messages, headers=headers, media_type="text/event-stream")

    @app.get("/search")
    def search(request: StaffRequest, q: str = "") -> Response:
        """Returns the command palette's results for the text `q`: matching screens and their search hits."""
        found = search_screens(request, q.strip()[:100])
        return request.render("layout/matches.html", groups=found.groups, missing=found.missing, text=q)


def _add_error_pages(app: FastAPI, console: Console) -> None:
    def page(request: Request, name: str, status: int, detail: str = "") -> Response:
        """Renders an error page with the translations of `error_{name}` and `error_{name}_text`."""
        context = RequestContext(request, console, request.state.session)
        return context.render("layout/error.html", status, name=name, detail=detail)

    async def sign_in(request: Request, _error: Exception) -> Response:
        here = request.headers.get("hx-current-url") if "hx-request" in request.headers else str(request.url)
        if request.method == "POST" and request.state.session and "hx-request" not in request.headers:
            here = request.headers.get("referer")  # return to the form's page, as the POST URL may have none
        path = "/" + (here or "/").split("/", 3)[-1]
        start = "/sign-in/begin" if console.settings.oidc_issuer else "/sign-in"
        address = f"{start}?after={quote(path, safe='')}"
        if "hx-request" in request.headers:
            return Response(status_code=401, headers={"HX-Redirect": address})
        if "text/html" not in request.headers.get("accept", ""):
            return Response("Sign in first.\n", 401, media_type="text/plain")
        return RedirectResponse(address, 303)

    async def foreign(request: Request, _error: Exception) -> Response:
        if "hx-request" in request.headers and "hx-boosted" not in request.headers:
            # This is a background refresh of part of the page, not a form, so reload the whole page.
            return Response(status_code=403, headers={"HX-Refresh": "true"})
        return page(request, "foreign", 403)

    async def role(request: Request, error: Exception) -> Response:
        return page(request, "role", 403, ", ".join(cast(RoleMissing, error).roles))

    async def refused(request: Request, error: Exception) -> Response:
        refusal = cast(RequestRefused, error)
        if refusal.status == 503:  # the service is reachable, and says why it is unavailable
            return page(request, "unavailable", 503, str(refusal))
        if isinstance(refusal, ServiceAway):
            return page(request, "away", 503, refusal.service)
        log.warning("console.request.refused", service=refusal.service, status=refusal.status)
        name = "missing" if refusal.status == 404 else "refused"
        locale = RequestContext(request, console, request.state.session).locale
        return page(request, name, refusal.status or 502, describe_refusal(refusal, locale))

    async def wrong_address(request: Request, _error: Exception) -> Response:
        return page(request, "missing", 404)

    async def no_token(request: Request, error: Exception) -> Response:
        return page(request, "token", 503, str(error))

    async def http_error(request: Request, error: Exception) -> Response:
        status = cast(HTTPException, error).status_code
        return page(request, "missing" if status == 404 else "failed", status)

    async def failed(request: Request, error: Exception) -> Response:
        log.error("console.failed", path=request.url.path, error=type(error).__name__, exc_info=error)
        return page(request, "failed", 500)

    for kind, handler in (
        (SignInNeeded, sign_in),
        (ForeignForm, foreign),
        (RoleMissing, role),
        (RequestRefused, refused),
        (RequestValidationError, wrong_address),
        (TokenMissing, no_token),
        (HTTPException, http_error),
        (Exception, failed),
    ):
        app.add_exception_handler(kind, handler)
