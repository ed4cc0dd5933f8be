"""What protects the browsers of staff and customers: security headers, cookies, and checks of origins."""

from typing import Any
from urllib.parse import urlsplit

from starlette.datastructures import Headers, MutableHeaders

from garant.time import SECOND

POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)


_HEADERS = {
    "Content-Security-Policy": POLICY,
    "X-Frame-Options": "DENY",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "same-origin",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=()",
}


def add_security_headers(sent: MutableHeaders, secure: bool) -> None:
    """Adds the default security headers that a response lacks, and HSTS if `secure` (https) is set."""
    for name, value in _HEADERS.items():
        sent.setdefault(name, value)
    sent.setdefault("Cache-Control", "no-store")
    if secure:
        sent["Strict-Transport-Security"] = "max-age=31536000"


def is_same_origin(headers: Headers) -> bool:
    """Whether a request comes from a page of this site, by Sec-Fetch-Site or, in old browsers, by Origin."""
    if site := headers.get("sec-fetch-site"):
        return site == "same-origin"
    return bool(headers.get("host")) and urlsplit(headers.get("origin", "")).netloc == headers["host"]


def local_path(address: str) -> str:
    """Returns `address` if it is a local path, or else "/", to prevent an open redirect after the sign-in."""
    leads_elsewhere = address[:1] != "/" or address[1:2] in ("/", "\\") or not address.isprintable()
    return "/" if leads_elsewhere else address


def cookie_arguments(name: str, value: str, lasts_ms: int, secure: bool) -> dict[str, Any]:
    """The arguments of `Response.set_cookie` for a cookie that no script can read."""
    return {
        "key": name,
        "value": value,
        "max_age": lasts_ms // SECOND,
        "secure": secure,
        "httponly": True,
        "samesite": "lax",
    }
