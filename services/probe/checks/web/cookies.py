"""The cookies of one run of a check (RFC 6265). All of its requests go to one host."""

from __future__ import annotations

import re
import time
from http.cookiejar import http2time  # type: ignore[attr-defined]
from typing import NamedTuple

from services.probe.checks.web.url import Url

_MAX_COOKIES, _MAX_COOKIE_BYTES = 180, 4_096
"""The limits on the number of cookies and on the size of each, as in Chromium."""
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")


class _Cookie(NamedTuple):
    value: str
    is_secure: bool


class CookieJar:
    """One run's cookies, starting from the `configured` Cookie header. The server may replace them."""

    def __init__(self, configured: str = "") -> None:
        self._configured = configured
        self._cookies: dict[tuple[str, str], _Cookie] = {}

    def store(self, url: Url, line: str) -> None:
        """Stores or deletes a cookie as a browser would, given a Set-Cookie header `line` from `url`."""
        pair, *rest = line.split(";")
        name, value = (part.strip(" \t") for part in (pair.split("=", 1) if "=" in pair else ("", pair)))
        attributes = {key.strip().lower(): text.strip() for key, _, text in (a.partition("=") for a in rest)}
        domain = attributes.get("domain", "").lower().removeprefix(".")
        is_secure = "secure" in attributes
        if (
            _CONTROL.search(line)
            or not 0 < len(name) + len(value) <= _MAX_COOKIE_BYTES
            or (domain and not f".{url.host}".endswith(f".{domain}"))
            or (is_secure and not _is_secure(url))
        ):
            return
        path = attributes.get("path", "")
        if not path.startswith("/"):
            path = url.path.rpartition("/")[0] or "/"
        if _has_expired(attributes):
            self._cookies.pop((name, path), None)
        elif (name, path) in self._cookies or len(self._cookies) < _MAX_COOKIES:
            self._cookies[name, path] = _Cookie(value, is_secure)

    def header(self, url: Url) -> str:
        """The value of the Cookie header for `url`; empty if there is none."""
        sent = [
            (name, cookie.value)
            for (name, path), cookie in sorted(self._cookies.items(), key=lambda item: -len(item[0][1]))
            if (url.path == path or url.path.startswith(path.removesuffix("/") + "/"))
            and (_is_secure(url) or not cookie.is_secure)
        ]
        if not sent:
            return self._configured
        replaced = {name for name, _ in sent}
        configured = (pair.strip() for pair in self._configured.split(";"))
        pairs = [pair for pair in configured if pair and pair.partition("=")[0] not in replaced]
        return "; ".join(pairs + [f"{name}={value}" if name else value for name, value in sent])


def _is_secure(url: Url) -> bool:
    return url.scheme == "https" or url.host in ("localhost", "127.0.0.1", "::1")


def _has_expired(attributes: dict[str, str]) -> bool:
    if re.fullmatch(r"-?[0-9]{1,20}", attributes.get("max-age", "")):
        return int(attributes["max-age"]) <= 0
    date = attributes.get("expires", "")[:100]
    if re.search(r"\b(16|19)\d\d\b", date):  # `http2time` cannot parse dates before 1970
        return True
    try:
        ends = http2time(date)
    except ValueError:
        return False
    return ends is not None and ends <= time.time()
