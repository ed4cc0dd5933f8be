"""The portal's error pages. They never show a service's error message, which is meant for staff."""

from __future__ import annotations

from typing import cast
from urllib.parse import quote, urlsplit

import structlog
from fastapi import FastAPI, Request
from fastapi.exceptions import RequestValidationError
from fastapi.responses import RedirectResponse, Response
from starlette.exceptions import HTTPException

from garant.client import RequestRefused
from garant.client.tokens import TokenMissing
from services.portal.customer_request import CustomerContext
from shared.pages.browser_security import add_security_headers
from shared.pages.errors import ForeignForm, SignInNeeded

log = structlog.get_logger()


def add_error_pages(app: FastAPI) -> None:
    """Registers an error page for each exception. The handlers are not async: they may call support."""
    for kind, handler in (
        (SignInNeeded, _sign_in),
        (ForeignForm, lambda request, _error: _page(request, "expired", 403)),
        (RequestValidationError, lambda request, _error: _page(request, "missing", 404)),
        (RequestRefused, _refused),
        (TokenMissing, _refused),
        (HTTPException, _http_error),
        (Exception, _failed),
    ):
        app.add_exception_handler(kind, handler)


def _page(request: Request, name: str, status: int) -> Response:
    context = CustomerContext(request, getattr(request.state, "session", None))
    return context.render("error.html", status, name=name)


def _sign_in(request: Request, _error: Exception) -> Response:
    """Redirects to the sign-in, which then returns to the requested page or to the page with the form."""
    if "hx-request" in request.headers or request.method != "GET":
        page = urlsplit(request.headers.get("hx-current-url") or request.headers.get("referer", ""))
        path, query = page.path or "/", page.query
    else:
        path, query = quote(request.scope["path"], safe="/:@"), request.url.query
    after = f"{path}?{query}" if query else path
    address = "/sign-in" if after == "/" else f"/sign-in?after={quote(after, safe='')}"
    if "hx-request" in request.headers:
        return Response(status_code=401, headers={"HX-Redirect": address})
    return RedirectResponse(address, 303)


def _refused(request: Request, error: Exception) -> Response:
    # The id is unknown or malformed.
    if isinstance(error, RequestRefused) and error.status in (404, 405, 422):
        return _page(request, "missing", 404)
    log.warning("portal.request.refused", reason=str(error))
    return _page(request, "away", 503)


def _http_error(request: Request, error: Exception) -> Response:
    status = cast(HTTPException, error).status_code
    return _page(request, {404: "missing", 405: "missing", 503: "away"}.get(status, "failed"), status)


def _failed(request: Request, error: Exception) -> Response:
    route = getattr(request.scope.get("route"), "path", "")  # the path itself may be a credit link
    log.error("portal.failed", route=route, error=type(error).__name__, exc_info=error)
    response = _page(request, "failed", 500)
    add_security_headers(response.headers, request.app.state.portal.settings.secure)  # a 500 skips middleware
    return response
