"""Loads the page of a check: follows redirects with their cookies, and reads the body if it matters."""

from __future__ import annotations

import asyncio
import contextlib
from typing import NamedTuple

from services.probe.checks.web import challenges, redirects
from services.probe.checks.web.body import Body, read_body
from services.probe.checks.web.client import Client
from services.probe.checks.web.config import Http
from services.probe.checks.web.cookies import CookieJar
from services.probe.checks.web.refresh import refresh_location
from services.probe.checks.web.response import CheckFailed, Response
from services.probe.checks.web.url import Url, join_url

_HEADERS = (
    ("User-Agent", "garant-probe"),
    ("Accept", "*/*"),
    ("Accept-Encoding", "gzip, deflate"),
    ("Cache-Control", "no-cache"),
)
_ERROR_PAGE_WAIT_S = 1.0
_UNREAD = Body(b"", "complete")


class Page(NamedTuple):
    """A loaded page: the last response, and the URLs `visited`.

    If the page is a bot challenge, `challenge` is the reason to report. `leads_away` means that the page
    redirects to another origin, where the agent does not follow. `destination` is that URL, if it is HTTP(S).
    """

    response: Response
    body: Body
    visited: list[Url]
    challenge: str | None = None
    leads_away: bool = False
    destination: Url | None = None


async def load_page(config: Http, client: Client, url: Url, deadline: float) -> Page:
    """Loads `url` by `deadline` (event loop time). Raises CheckFailed, SecretUnavailable and OSError."""
    headers = {name.lower(): (name, value) for name, value in _HEADERS}
    headers |= {one.name.lower(): (one.name, one.value) for one in config.request_headers()}
    jar = CookieJar(headers.pop("cookie", ("", ""))[1])
    visited: list[Url] = []
    while len(visited) < redirects.MAX_REQUESTS:
        visited.append(url)
        cookies = [("Cookie", line)] if (line := jar.header(url)) else []
        async with asyncio.timeout_at(deadline):
            response = await client.get(url, [*headers.values(), *cookies])
        if challenge := challenges.challenge_in_headers(response):
            return Page(response, _UNREAD, visited, challenge)
        if config.follows_redirects and redirects.is_redirect(response):
            page, target = Page(response, _UNREAD, visited), redirects.redirect_target(url, response)
        else:
            body = await _read_what_counts(config, response, deadline)
            page = Page(response, body, visited, challenges.challenge_in_page(response.status, body.data))
            if not config.follows_redirects or (target := _refresh_target(page)) is None:
                return page
        if target is None or not redirects.may_follow(visited, target):
            return page._replace(leads_away=True, destination=target)
        for line in response.headers.get("set-cookie", ()):
            jar.store(url, line)
        url = target
    raise CheckFailed("redirect loop")


def accepts_status(config: Http, status: int) -> bool:
    return any(low <= status <= high for low, high in config.statuses)


def has_text_rules(config: Http) -> bool:
    return bool(config.contains or config.not_contains)


def needs_no_body(response: Response) -> bool:
    """Whether a check can pass without a body: browsers skip it in a redirect, and event streams may idle."""
    return redirects.is_redirect(response) or response.media_type == "text/event-stream"


async def _read_what_counts(config: Http, response: Response, deadline: float) -> Body:
    if accepts_status(config, response.status):
        if has_text_rules(config) or not needs_no_body(response):
            return await read_body(response, deadline)
    elif challenges.may_be_challenge_page(response.status):
        deadline = min(deadline, asyncio.get_running_loop().time() + _ERROR_PAGE_WAIT_S)
        with contextlib.suppress(CheckFailed):  # the status is the better reason
            return await read_body(response, deadline, challenges.MAX_PAGE_BYTES)
    return _UNREAD


def _refresh_target(page: Page) -> Url | None:
    """Returns the URL to which the page refreshes. None if it does not refresh, or only reloads itself."""
    response, url = page.response, page.visited[-1]
    is_shown = (
        response.status == 200 and response.media_type == "text/html" and page.body.ending == "complete"
    )
    if is_shown and not page.challenge and (location := refresh_location(response, page.body.data or b"")):
        with contextlib.suppress(ValueError):
            target = join_url(url, location)
            return None if target == url else target
    return None
