"""Serves the first release's API (format 1) by forwarding requests to today's routes, which check tokens."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from urllib.parse import parse_qsl, quote

from pydantic_settings import SettingsConfigDict
from starlette.datastructures import Headers, MutableHeaders, QueryParams
from starlette.responses import JSONResponse, RedirectResponse, Response
from starlette.routing import compile_path
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from cli.format1.successors.fields import translate_answer, translate_body
from cli.format1.successors.rows import Route
from cli.format1.successors.table import ROUTES
from shared.settings import Settings
from shared.web.limits import MAX_BODY_BYTES

_NEXT_QUERY = re.compile(r'<\?([^>]*)>; rel="next"')


class Format1Settings(Settings):
    """Environment variables `GARANT_FORMAT1_...`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_FORMAT1_", extra="ignore", env_ignore_empty=True)

    answers: bool = False
    """Whether routes whose paths are unchanged also return the old fields, and whole lists instead of pages.
    This is a setting because a request to such a route does not show which release its client expects."""


def add_old_routes(service: str, api: ASGIApp) -> ASGIApp:
    """Wraps `api` so that it also serves the format 1 routes of `service`. Raises SettingsInvalid."""
    old_answers = Format1Settings().answers
    rows = [
        row for row in ROUTES if row.service == service and (old_answers or row.body or not row.has_stayed)
    ]
    table = RouteTable(rows)

    async def application(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or (found := table.find(scope)) is None:
            await api(scope, receive, send)
            return
        row, parts = found
        if not row.new:
            await _answer_gone(row, parts)(scope, receive, send)
        elif row.has_stayed:
            # Format 1 had no such header. The console sends it, and must not get whole lists.
            is_old = old_answers and "garant-author" not in Headers(scope=scope)
            await _Exchange(row, receive, send, is_old=is_old).run(api, scope)
        else:
            await _Exchange(row, receive, send, is_old=True).run(api, _readdress(scope, row.new, parts))

    return application if rows else api


class RouteTable:
    def __init__(self, rows: list[Route]) -> None:
        self._patterns = []
        for row in rows:
            method, _, address = row.old.partition(" ")
            path, _, query = address.partition("?")
            self._patterns.append((row, method, compile_path(path)[0], parse_qsl(query)))

    def find(self, scope: Scope) -> tuple[Route, dict[str, str]] | None:
        """Returns the first route that matches the request, with its path parameters, or None."""
        for row, method, path, query in self._patterns:
            if method == scope["method"] and (match := path.fullmatch(scope["path"])):
                given = QueryParams(scope["query_string"])
                if all(given.get(name) == value for name, value in query):
                    return row, match.groupdict()
        return None


def _fill(address: str, parts: Mapping[str, str]) -> str:
    return address.format_map({name: quote(value, safe="") for name, value in parts.items()})


def _answer_gone(row: Route, parts: Mapping[str, str]) -> Response:
    if row.console_page and (console := os.environ.get("GARANT_SUPPORT_CONSOLE_URL")):
        return RedirectResponse(console.rstrip("/") + _fill(row.console_page, parts))
    return JSONResponse({"detail": f"This route no longer exists. {_fill(row.note, parts)}."}, 410)


def _readdress(scope: Scope, address: str, parts: Mapping[str, str]) -> Scope:
    path, _, query = address.partition("?")
    return {
        **scope,
        "path": path.format_map(parts),
        "raw_path": _fill(path, parts).encode(),
        "query_string": b"&".join(filter(None, (scope["query_string"], _fill(query, parts).encode()))),
    }


class _Exchange:
    """Translates one request and its response. Errors and responses to new-style requests are unchanged."""

    def __init__(self, row: Route, receive: Receive, send: Send, *, is_old: bool) -> None:
        self._row, self._receive, self._send, self._is_old = row, receive, send, is_old
        self._translates_body = bool(row.body or row.adds)
        self._start: Message | None = None
        self._pages: list[bytes] = []

    async def run(self, api: ASGIApp, scope: Scope) -> None:
        wants_all = self._row.paged and not {"limit", "after"} & set(QueryParams(scope["query_string"]))
        while True:
            await api(dict(scope), self._read, self._collect)
            if self._start is None:
                return
            headers = MutableHeaders(scope=self._start)
            if not wants_all or not (following := _NEXT_QUERY.search(headers.get("link", ""))):
                break
            scope = {**scope, "query_string": following[1].encode()}
        body = translate_answer(self._row, self._pages)
        headers["content-length"] = str(len(body))
        await self._send(self._start)
        await self._send({"type": "http.response.body", "body": body})

    async def _read(self) -> Message:
        """The ASGI `receive` function that translates the request's body. The body is read only when the
        service asks for it, so that the service's token check and timeout apply."""
        if not self._translates_body:
            return await self._receive()
        self._translates_body, body = False, bytearray()
        while (message := await self._receive())["type"] == "http.request":
            body += message.get("body", b"")
            if len(body) > MAX_BODY_BYTES:  # the service refuses it
                return {**message, "body": bytes(body)}
            if not message.get("more_body"):
                translated = translate_body(self._row, bytes(body))
                self._is_old |= translated != body
                return {**message, "body": translated}
        return message

    async def _collect(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            self._start = message if self._is_old and message["status"] in (200, 201) else None
            self._pages.append(b"")
        if self._start is None:
            await self._send(message)
        else:
            self._pages[-1] += message.get("body", b"")
