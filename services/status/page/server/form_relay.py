"""Forwards the subscription forms to the status service (the origin). Only the path, the form's fields and
the visitor's IP address are passed on. Queries, cookies and other headers are dropped."""

from __future__ import annotations

from functools import partial
from urllib.parse import quote

import structlog
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp

from garant.choices import LANGUAGES, Language
from services.status.page.server.origin_client import Origin
from services.status.page.server.protocol import FORMS, VISITOR_HEADER
from shared.locales.locale import read_translations

log = structlog.get_logger()

_ANSWER_HEADERS = ("Content-Type", "Content-Language", "X-Robots-Tag")


def relay_forms(origin: Origin) -> ASGIApp:
    """Builds the app that forwards `FORMS`. All else gets an empty 404, and the server adds its 404 page."""
    failed = {
        language: "\n\n".join(
            read_translations("services.status.page.rendering", "translations", language)["answer_failed"]
        )
        for language in LANGUAGES
    }

    async def relay(language: Language, request: Request) -> Response:
        # An unsubscribe link works with any body (RFC 8058), so only the subscribe form's body is read.
        body = await request.body() if request.method == "POST" and not request.path_params else None
        try:
            return await run_in_threadpool(_ask, origin, request, body)
        except OSError as error:
            log.warning("status.forms.origin-away", kind=type(error).__name__)
            headers = {"Content-Language": language, "Retry-After": "60"}
            return PlainTextResponse(failed[language] + "\n", 503, headers)

    async def not_found(_request: Request, _error: Exception) -> Response:
        return Response(status_code=404)

    routes = [
        Route(f"/{language}/{path}", partial(relay, language), methods=[method])
        for language in LANGUAGES
        for method, path in FORMS
    ]
    return Starlette(routes=routes, exception_handlers=dict.fromkeys((404, 405, ClientDisconnect), not_found))


def _ask(origin: Origin, request: Request, body: bytes | None) -> Response:
    method = "POST" if request.method == "POST" else "GET"  # the answer to HEAD needs the body's length
    visitor = {VISITOR_HEADER: quote(request.client.host if request.client else "", safe=":%")}
    with origin.request(method, quote(request.scope["path"]), body, visitor) as answer:
        headers = {name: answer.headers[name] for name in _ANSWER_HEADERS if name in answer.headers}
        return Response(answer.read(), answer.status, headers)
