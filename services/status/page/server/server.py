"""Serves the status page's files over HTTP.

Every unknown path gets the same 404 response, so that the response reveals nothing about what exists.
"""

from __future__ import annotations

import re
from urllib.parse import urlsplit

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from garant.choices import Language
from services.status.page.server.page_cache import CACHE_CONTROL, CachedFile, Headers, PageCache
from shared.locales.locale import preferred_language

_ACCEPTS_GZIP = re.compile(rb"gzip(?!\s*;\s*q=0(\.0*)?\s*(,|$))")
_NOT_FOUND = b"<!doctype html><html lang=en><meta charset=utf-8><title>404</title><p>There is no such page.\n"


def serve_pages(
    pages: PageCache, forms: ASGIApp | None = None, form_prefixes: tuple[str, ...] = ()
) -> ASGIApp:
    """Builds the public application, which serves GET and HEAD from `pages`. `forms` handles every POST and
    all paths that begin with one of `form_prefixes`. `/` redirects to the visitor's language."""

    async def application(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            return
        path, method = scope["path"], scope["method"]
        if forms is not None and (method == "POST" or path.startswith(form_prefixes)):
            await _serve_form(pages, forms, scope, receive, send)
        elif method not in ("GET", "HEAD"):
            headers = [(b"allow", b"GET, HEAD"), (b"content-length", b"0"), *pages.security_headers]
            await _answer(send, _start(405, headers))
        elif path == "/" and (language := _wanted_page(pages, scope)):
            await _redirect(
                pages, send, 302, _relative(scope, f"/{language}/"), [(b"vary", b"Accept-Language")]
            )
        elif (file := pages.find(path)) is not None:
            await _serve_file(file, scope, send)
        elif pages.has_folder(path):
            await _redirect(pages, send, 308, _relative(scope, path + "/"))
        else:
            await _serve_not_found(pages, send, is_head=method == "HEAD")

    return application


async def _serve_file(file: CachedFile, scope: Scope, send: Send) -> None:
    accepted = known = b""
    for name, value in scope["headers"]:
        if name == b"if-none-match":
            known = value
        elif name == b"accept-encoding":
            accepted = value
    encoding = file.compressed if _ACCEPTS_GZIP.search(accepted) else file.plain
    if known and (known == encoding.etag or _has_etag(known, file)):
        await _answer(send, encoding.not_modified)
        return
    start = encoding.ok
    if scope["path"] == "/":
        vary = (b"vary", b"Accept-Encoding, Accept-Language")
        start = {**start, "headers": [vary if one[0] == b"vary" else one for one in start["headers"]]}
    await _answer(send, start, b"" if scope["method"] == "HEAD" else encoding.body)


async def _answer(send: Send, start: Message, body: bytes = b"") -> None:
    await send(start)
    await send({"type": "http.response.body", "body": body})


def _start(status: int, headers: Headers) -> Message:
    return {"type": "http.response.start", "status": status, "headers": headers}


def _has_etag(known: bytes, file: CachedFile) -> bool:
    """Whether the If-None-Match value `known` matches the file, by weak comparison (RFC 9110, 13.1.2)."""
    if known.strip() == b"*":
        return True
    etags = {one.strip().removeprefix(b"W/") for one in known.split(b",")}
    return file.plain.etag in etags or file.compressed.etag in etags


def _wanted_page(pages: PageCache, scope: Scope) -> Language | None:
    """Returns the visitor's preferred language if the site has pages in it, or None for the default page."""
    accepted = b",".join(value for name, value in scope["headers"] if name == b"accept-language")
    language = preferred_language(accepted.decode("latin-1"))
    return language if language and pages.find(f"/{language}/") is not None else None


def _relative(scope: Scope, address: str) -> bytes:
    """Makes one of our URLs relative to the request's URL. Behind a proxy the page may have another host and
    a prefix such as /status/, which only the browser knows."""
    depth: int = (scope.get("raw_path") or scope["path"].encode()).count(b"/") - 1
    return (("../" * depth or "./") + urlsplit(address).path[1:]).encode()


async def _redirect(
    pages: PageCache, send: Send, status: int, target: bytes, headers: Headers | None = None
) -> None:
    location = [(b"location", target), (b"cache-control", CACHE_CONTROL), (b"content-length", b"0")]
    await _answer(send, _start(status, [*location, *(headers or ()), *pages.security_headers]))


async def _serve_not_found(pages: PageCache, send: Send, *, is_head: bool) -> None:
    page = pages.find("/404.html")
    body = _NOT_FOUND if page is None else page.plain.body
    headers = [
        (b"content-type", b"text/html; charset=utf-8"),
        (b"cache-control", b"public, max-age=10"),
        (b"content-length", str(len(body)).encode()),
        (b"access-control-allow-origin", b"*"),
        *pages.security_headers,
    ]
    await _answer(send, _start(404, headers), b"" if is_head else body)


async def _serve_form(pages: PageCache, forms: ASGIApp, scope: Scope, receive: Receive, send: Send) -> None:
    """Passes the request to `forms`, and adds our security headers and `no-store` to the response. An empty
    404 is replaced with the site's 404 page."""
    is_unknown = False

    async def guarded(message: Message) -> None:
        nonlocal is_unknown
        if message["type"] == "http.response.start":
            headers = message.get("headers", ())
            is_unknown = message["status"] == 404 and (b"content-length", b"0") in headers
            if is_unknown:
                await _serve_not_found(pages, send, is_head=scope["method"] == "HEAD")
            ours = {name for name, _ in pages.security_headers} | {b"cache-control"}
            others = [
                (name, _relative(scope, value.decode()) if name == b"location" else value)
                for name, value in headers
                if bytes(name).lower() not in ours
            ]
            no_store = (b"cache-control", b"no-store")
            message = {**message, "headers": [*others, no_store, *pages.security_headers]}
        if not is_unknown:
            await send(message)

    await forms(scope, receive, guarded)
