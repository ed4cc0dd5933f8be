"""Which redirects the agent follows, and which lead to a maintenance page."""

from __future__ import annotations

import re
from collections.abc import Sequence

from services.probe.checks.web.response import CheckFailed, Response
from services.probe.checks.web.url import Url, join_url

MAX_REQUESTS = 20
"""The most requests in one chain of redirects, which is also where Chromium gives up."""
_STATUSES = (301, 302, 303, 307, 308)
_MAINTENANCE = (
    r"(?:(?:under|site|scheduled|en)[-_]?)?(?:maintenance|wartung(?:s(?:arbeiten|seite|modus))?|manutenzione)"
    r"(?:[-_]?(?:mode|page))?"
)
_MAINTENANCE_PATH = re.compile(rf"/[._]?{_MAINTENANCE}(?:/index)?(?:\.\w{{2,5}})?/?$", re.IGNORECASE)
_MAINTENANCE_HOST = re.compile(rf"{_MAINTENANCE}\.[^.]+\.")


def is_redirect(response: Response) -> bool:
    """Whether a browser would follow `response` as a redirect, which requires a Location header."""
    return response.status in _STATUSES and bool(response.header("location"))


def redirect_target(url: Url, response: Response) -> Url | None:
    """Returns the URL to which `response` redirects, or None if it is not HTTP(S). Raises CheckFailed."""
    try:
        return join_url(url, response.header("location"))
    except ValueError:
        raise CheckFailed("redirect not valid") from None


def may_follow(visited: Sequence[Url], target: Url) -> bool:
    """Whether `target` is in an origin that was visited, or upgrades from http to https on the same host.

    So the configured headers never reach another host, and go unencrypted only if the check is for http.
    """
    if target.host.removesuffix(".") != visited[0].host.removesuffix("."):
        return False
    is_upgrade = (visited[-1].scheme, target.scheme) == ("http", "https")
    return is_upgrade or any((url.scheme, url.port) == (target.scheme, target.port) for url in visited)


def leads_to_maintenance(first: Url, last: Url) -> bool:
    """Whether the final URL `last` looks like a maintenance page and the requested `first` does not."""
    if last.host != first.host and _MAINTENANCE_HOST.match(last.host):
        return True
    return bool(_MAINTENANCE_PATH.search(last.path)) and not re.search(_MAINTENANCE, first.path.lower())
