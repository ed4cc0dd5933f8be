"""Proxies customers' credit links to the console, which alone can check their signatures. The links' public
host name can then point at the portal, and the console need not be reachable from outside."""

from __future__ import annotations

import os
from typing import Annotated

import structlog
from fastapi import APIRouter, Path, Request
from fastapi.responses import Response
from starlette.exceptions import HTTPException

from garant.client import send_request
from shared.locales.locale import preferred_language

log = structlog.get_logger()

ROUTES = APIRouter(prefix="/credits/shared")
Link = Annotated[str, Path(pattern=r"^[0-9]{1,20}-[A-Za-z0-9_-]{43}$")]
"""The last part of a credit link. The strict pattern keeps requests from reaching other console pages."""
_TIMEOUT_S = 15.0
_DEFAULT_CONSOLE_PORT = 28085


@ROUTES.get("/{link}")
def show(request: Request, link: Link) -> Response:
    """The page that explains a credit to the customer. It needs no sign-in."""
    return _ask_console(request, link)


@ROUTES.get("/{link}/explanation")
def show_explanation(request: Request, link: Link, after: int = 0) -> Response:
    """The credit's explanation, which the page loads separately because it is slow to calculate."""
    return _ask_console(request, f"{link}/explanation?after={after}")


def _ask_console(request: Request, path: str) -> Response:
    """Fetches a credit link's page from the console. Forwards only the language, and no cookies."""
    port = os.environ.get("GARANT_CONSOLE_PORT") or _DEFAULT_CONSOLE_PORT
    console = request.app.state.portal.settings.console_url or f"http://127.0.0.1:{port}"
    headers = {"Accept-Language": preferred_language(request.headers.get("accept-language", "")) or "en"}
    try:
        answer = send_request("GET", f"{console}/credits/shared/{path}", None, headers, _TIMEOUT_S)
    except OSError as error:
        log.warning("portal.console.away", setting="GARANT_PORTAL_CONSOLE_URL", error=type(error).__name__)
        raise HTTPException(503) from None
    if answer.status == 404:
        raise HTTPException(404)
    if answer.status != 200:
        log.warning("portal.console.refused", setting="GARANT_PORTAL_CONSOLE_URL", status=answer.status)
        raise HTTPException(503)
    return Response(answer.body, media_type=answer.headers["Content-Type"])
