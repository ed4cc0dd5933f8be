"""Loads the page of a check: follows redirects with their cookies, and reads the body where it counts."""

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
    """The last answer, and the URLs that were `visited`. `challenge` is the reason, if it is a bot challenge.

    `leads_away` says that it redirects to another origin: to `destination`, if that is on the web.
    """

    response: Response
    body: Body
    visited: list[Url]
    challenge: str | None = None
    leads_away: bool = False
    destination: Url | None = None


async def load_page(config: Http, client: Client, url: Url, deadline: float) -> Page:
    """`deadline` is in the event loop's time. Raises CheckFailed, SecretUnavailable and OSError."""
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
    """Whether the check counts `status` as up."""
    return any(low <= status <= high for low, high in config.statuses)


def has_text_rules(config: Http) -> bool:
    """Whether the check looks for texts in the body."""
    return bool(config.contains or config.not_contains)


def needs_no_body(response: Response) -> bool:
    """Browsers wait for no body of a redirect, and a stream of events may be silent for long."""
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
    """None also where the page only reloads itself."""
    response, url = page.response, page.visited[-1]
    is_shown = (
        response.status == 200 and response.media_type == "text/html" and page.body.ending == "complete"
    )
    if is_shown and not page.challenge and (location := refresh_location(response, page.body.data or b"")):
        with contextlib.suppress(ValueError):
            target = join_url(url, location)
            return None if target == url else target
    return None
