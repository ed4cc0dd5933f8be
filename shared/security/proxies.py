"""Distinguishes requests that came through a proxy from direct requests.

A port on loopback or in a private network is private only until somebody puts a proxy in front of it. So
routes that need no token or password accept only direct requests. Tunnels (`ssh -L`, `kubectl port-forward`)
pass requests on unchanged, and count as direct.
"""

from __future__ import annotations

from functools import cache
from urllib.parse import urlsplit

import structlog
from pydantic_settings import SettingsConfigDict
from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse, Response
from starlette.types import Scope

from shared.security.ip_addresses import is_loopback_host
from shared.settings import Settings

log = structlog.get_logger()

_FORWARDING_HEADERS = ("forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-real-ip")
_REFUSAL = (
    "This request came through a proxy, and this route has no token. Call the "
    "service directly, or set GARANT_PRIVATE_PROXY=true if only your own systems can use the proxy."
)


class ProxySettings(Settings):
    """`GARANT_PRIVATE_PROXY`: only the vendor's own systems can use the proxy in front of this service."""

    model_config = SettingsConfigDict(env_prefix="GARANT_", extra="ignore", env_ignore_empty=True)

    private_proxy: bool = False


def is_local_url(url: str) -> bool:
    """Whether a browser would resolve this URL to its own machine. Makes no DNS lookup."""
    try:
        host = urlsplit(url).hostname or ""
    except ValueError:
        return False
    return is_loopback_host(host) or host.endswith(".localhost")


def is_proxied(scope: Scope) -> bool:
    """Whether a request has forwarding headers or other signs of a proxy. X-Forwarded-Proto and HTTP/1.0
    count as signs only on loopback. Elsewhere, a service mesh adds X-Forwarded-Proto even to direct calls."""
    headers = Headers(scope=scope)
    if any(name in headers for name in _FORWARDING_HEADERS):
        return True
    # A bare `proxy_pass` of nginx adds no header and rewrites Host, but older versions speak HTTP/1.0.
    return _arrived_on_loopback(scope) and ("x-forwarded-proto" in headers or scope["http_version"] == "1.0")


def is_from_this_machine(scope: Scope) -> bool:
    """Whether a browser's request was made on this machine, or through a tunnel to it. Some proxies add no
    headers, so Origin is checked too: in a form post, it has the host name that the browser really used."""
    headers = Headers(scope=scope)
    names = f"//{headers.get('host', '')}", *headers.getlist("origin")
    return _arrived_on_loopback(scope) and not is_proxied(scope) and all(map(is_local_url, names))


def may_be_public(scope: Scope) -> bool:
    """Whether a request came through a proxy that the operator has not declared private."""
    return is_proxied(scope) and not ProxySettings().private_proxy


def refuse_public(scope: Scope) -> Response | None:
    """Guards an internal route that has no token: returns a 403 if the request `may_be_public`, else None."""
    if not may_be_public(scope):
        return None
    _log_first_refusal()
    return PlainTextResponse(f"{_REFUSAL}\n", 403)


@cache
def _log_first_refusal() -> None:
    """Logs once how to fix a refused request. Prometheus would show the 403, but not the advice in it."""
    log.warning("http.proxy.refused", what=_REFUSAL)


def _arrived_on_loopback(scope: Scope) -> bool:
    # Use the server's end of the connection, because uvicorn takes the client's address from a header.
    host, _ = scope.get("server") or ("", None)
    return is_loopback_host(host)
