"""The public forms for subscribing to notifications, confirming and unsubscribing. They need no JavaScript.

The response never reveals whether an address is known. A link in an email only shows a page with a button,
because some programs open every link in an email. A POST to the unsubscribe link ends the subscription at
once, whatever its body (RFC 8058). A link that nobody was sent is reported as incomplete.
"""

from __future__ import annotations

import asyncio
import re
from collections import OrderedDict
from collections.abc import Callable, Mapping
from ipaddress import IPv6Address, ip_address
from typing import Any
from urllib.parse import parse_qs, urlsplit

import structlog
from sqlalchemy import Engine
from sqlalchemy.exc import DBAPIError
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route
from starlette.types import ASGIApp

from garant.choices import LANGUAGES, Language
from garant.client.support.notifications import OPT_OUT_CONTACT
from garant.email_address import normalize_address
from garant.time import HOUR, Instant
from services.status.metrics import FORMS
from services.status.page.content.model import Site
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.renderer import PageRenderer
from services.status.page.subscribers.notification_delivery import follow_opt_outs
from services.status.page.subscribers.notifications import confirm_body
from services.status.page.subscribers.subscriptions import (
    LIMITS,
    Limits,
    TooManyRequests,
    confirm_subscription,
    find_link_owner,
    find_request,
    request_subscription,
    unsubscribe,
)
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.status_notifications import OPT_OUT_TOKEN
from shared.web.peer_client import PeerAway, PeerClient, Refusal

log = structlog.get_logger()

_SOURCES_MOST = 10_000
_TOKEN = re.compile(OPT_OUT_TOKEN.strip("^$") + "|.{43}")
"""Matches a contact's token, or else as many characters as the tokens of subscribers and requests have."""


class RequestCounter:
    """An in-memory rate limiter that allows each source `most` requests an hour. A source is an IPv4 address
    or an IPv6 /64 network, which is typically one household."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._requests: OrderedDict[str, list[int]] = OrderedDict()

    def allows(self, host: str, now: Instant) -> bool:
        """Counts a request from `host`; returns whether that is still within the limit."""
        source = _source(host)
        recent = [at for at in self._requests.pop(source, []) if at > now - HOUR]
        allowed = len(recent) < self._most
        self._requests[source] = [*recent, now] if allowed else recent
        if len(self._requests) > _SOURCES_MOST:
            self._requests.popitem(last=False)
        return allowed


def _source(host: str) -> str:
    try:
        ip = ip_address(host.partition("%")[0])
    except ValueError:
        return host
    return str(ip.ipv4_mapped or (int(ip) >> 64)) if isinstance(ip, IPv6Address) else str(ip)


def build_forms(
    engine: Engine,
    site: Callable[[], Site | None],
    clock: Clock,
    limits: Limits = LIMITS,
    support: PeerClient | None = None,
) -> ASGIApp:
    """Builds the application for `FORM_PREFIXES` and `POST /{language}/subscribe/`. `site` returns the latest
    page. If that has no `url`, nobody can subscribe, because the links in emails would lead nowhere. Opt-outs
    of customers' contacts are passed on to `support`."""
    requests, renderer = RequestCounter(limits.per_source), PageRenderer()

    def answer(request: Request, name: str, status: int = 200, button: str = "") -> Response:
        """Returns a response page with the texts of the translation key `answer_{name}`."""
        title, *texts = LOCALES[_language(request)].translations[f"answer_{name}"]
        language = _language(request)
        headers = {"Content-Language": language, "X-Robots-Tag": "noindex"}
        if (page := site()) is None:
            return Response("\n\n".join((title, *texts)) + "\n", status, headers, "text/plain")
        action = urlsplit(page.url).path.rstrip("/") + request.url.path
        button = button and LOCALES[language].text(button)
        html = renderer.message(page, language, title, texts, button, action)
        return Response(html, status, headers, "text/html")

    async def write(change: Callable[..., Any], *values: object, **more: object) -> Any:
        """Runs `change` in a write transaction on a worker thread, and returns its result."""

        def work() -> Any:
            with write_transaction(engine) as connection:
                return change(connection, *values, **more)

        return await asyncio.to_thread(work)

    async def read(query: Callable[..., Any], *values: object) -> Any:
        """Like `write`, in a read transaction."""

        def work() -> Any:
            with read_transaction(engine) as connection:
                return query(connection, *values)

        return await asyncio.to_thread(work)

    async def subscribe(request: Request) -> Response:
        FORMS.labels("subscribe").inc()
        page, language = site(), _language(request)
        if not requests.allows(request.client.host if request.client else "", clock()):
            return answer(request, "too_many", 429)
        if page is None or not page.url:
            return answer(request, "unavailable", 503)
        try:
            fields = parse_qs((await request.body()).decode("utf-8", "replace"), max_num_fields=3_000)
            email = normalize_address(_first(fields, "email"))
        except ValueError:  # includes InvalidAddress
            return answer(request, "bad_address", 422)
        if _first(fields, "website"):  # a hidden honeypot field that only bots fill in
            return answer(request, "requested")
        if (components := _chosen_components(fields, page)) == []:
            html = renderer.page(page, language, "subscribe.html", None, refused_email=email)
            return Response(html, 422, {"Content-Language": language}, "text/html")

        def make_body(token: str) -> dict[str, Any]:
            return confirm_body(page, language, f"{page.url}/{language}/confirm/{token}", components)

        await write(request_subscription, email, language, components, make_body, limits, clock)
        return answer(request, "requested")

    async def show_confirm(request: Request) -> Response:
        if await read(find_request, _token(request), clock()) is None:
            return answer(request, "expired", 404)
        return answer(request, "confirm", button="button_confirm")

    async def confirm(request: Request) -> Response:
        FORMS.labels("confirm").inc()
        if await write(confirm_subscription, _token(request), clock):
            return answer(request, "confirmed")
        return answer(request, "expired", 404)

    async def show_unsubscribe(request: Request) -> Response:
        if re.fullmatch(OPT_OUT_TOKEN, token := _token(request)):
            return answer(request, "opt_out", button="button_opt_out")
        if await read(find_link_owner, token) is None:
            return answer(request, "incomplete", 404)
        return answer(request, "unsubscribe", button="button_unsubscribe")

    async def end_subscription(request: Request) -> Response:
        FORMS.labels("unsubscribe").inc()
        if re.fullmatch(OPT_OUT_TOKEN, token := _token(request)):
            if not support:
                return answer(request, "failed", 503)
            if isinstance(await support.call(OPT_OUT_CONTACT, body={"token": token}), Refusal):
                return answer(request, "incomplete", 404)
            await follow_opt_outs(engine, support, clock)
            return answer(request, "opted_out")
        if (subscriber := await read(find_link_owner, token)) is None:
            return answer(request, "incomplete", 404)
        if await write(unsubscribe, clock(), subscriber, has_opted_out=True):
            return answer(request, "unsubscribed")
        return answer(request, "unsubscribed_earlier")  # no error: an email program may ask again

    async def too_many(request: Request, _error: Exception) -> Response:
        return answer(request, "too_many", 429)

    async def away(request: Request, error: Exception) -> Response:
        # The database's message is not logged, because it may quote an email address.
        log.warning(
            "status.forms.away", reason=str(error) if isinstance(error, PeerAway) else type(error).__name__
        )
        return answer(request, "failed", 503)

    async def not_found(_request: Request, _error: Exception) -> Response:
        return Response(status_code=404)  # the page server replaces an empty 404 with its own page

    routes = [
        Route(f"/{language}/{path}", handler, methods=[method])
        for language in LANGUAGES
        for method, path, handler in (
            ("POST", "subscribe/", subscribe),
            ("GET", "confirm/", show_confirm),
            ("GET", "confirm/{token}", show_confirm),
            ("POST", "confirm/{token}", confirm),
            ("GET", "unsubscribe/", show_unsubscribe),
            ("GET", "unsubscribe/{token}", show_unsubscribe),
            ("POST", "unsubscribe/{token}", end_subscription),
        )
    ]
    errors = {404: not_found, 405: not_found, TooManyRequests: too_many, DBAPIError: away, PeerAway: away}
    return Starlette(routes=routes, exception_handlers=errors)


def _language(request: Request) -> Language:
    first = request.url.path.split("/")[1]
    return next(language for language in LANGUAGES if language == first)


def _token(request: Request) -> str:
    """The link's token, or "" if it is cut off. Email programs may add line breaks to a link, and the
    punctuation or words that follow it, so those are dropped."""
    found = _TOKEN.match(re.sub(r"[^A-Za-z0-9_-]", "", request.path_params.get("token", "")))
    return found[0] if found else ""


def _first(fields: Mapping[str, list[str]], name: str) -> str:
    return fields.get(name, [""])[0]


def _chosen_components(fields: Mapping[str, list[str]], site: Site) -> list[str] | None:
    """Returns the components chosen in the form, directly or by group, that are still on the page. None means
    that nothing was chosen, and so all components."""
    chosen = set(fields.get("component", []))
    for group in site.groups:
        if group.id in fields.get("group", []):
            chosen.update(group.components)
    return sorted(chosen & set(site.components)) if chosen or "group" in fields else None
