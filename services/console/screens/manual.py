"""Serves the manual of this release. URLs mirror the repository (docs/README.md is at
/manual/docs/README.md), so the relative links in the Markdown work unchanged."""

from __future__ import annotations

import posixpath
import re
from collections import Counter
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

from fastapi import HTTPException
from fastapi.responses import FileResponse, Response
from markdown_it import MarkdownIt
from markdown_it.token import Token
from markupsafe import Markup

from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from shared.runtime.checkout import MANUAL_ROOT

SCREEN = Screen("manual", position=13, shortcut="m", parent="help")

_CONTENTS = "/manual/docs/README.md"
_MEDIA_TYPES = {".png": "image/png", ".yaml": "text/plain"}


@SCREEN.get()
def show_contents(request: StaffRequest) -> Response:
    """Redirects to the manual's table of contents."""
    return request.redirect(_CONTENTS)


@SCREEN.get("/{name:path}")
def show(request: StaffRequest, name: str) -> Response:
    """Serves a page of the manual, or a picture or other file that a page links to."""
    if (file := _list_files().get(name)) is None:
        raise HTTPException(404)
    if file.suffix != ".md":
        return FileResponse(file, media_type=_MEDIA_TYPES[file.suffix])
    title, html = _render_markdown(name, file.read_text("utf-8"))
    return request.render("page.html", title=title, html=html, contents=_CONTENTS)


@cache
def _list_files() -> dict[str, Path]:
    """The manual's files by name. Only these are served, so a URL cannot reach any other file."""
    files = [MANUAL_ROOT / "README.md", MANUAL_ROOT / "CHANGELOG.md", *(MANUAL_ROOT / "docs").rglob("*")]
    served = (".md", *_MEDIA_TYPES)
    return {one.relative_to(MANUAL_ROOT).as_posix(): one for one in files if one.suffix in served}


def _render_markdown(name: str, text: str) -> tuple[str, Markup]:
    """The title and the HTML of the page `name`. HTML in `text` is shown as text."""
    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    tokens, titles, anchors = markdown.parse(text), [], Counter[str]()
    for index, token in enumerate(tokens):
        token.attrs.pop("style", None)  # a column's alignment, which the content security policy forbids
        _unlink_missing_files(name, token.children or [])
        if token.type == "heading_open":
            titles.append("".join(part.content for part in tokens[index + 1].children or ()))
            # Links name headings as GitHub does: "Step 1: Go" is step-1-go, and step-1-go-1 the second time.
            anchor = re.sub(r"[^\w\- ]", "", titles[-1].lower()).replace(" ", "-")
            token.attrs["id"] = f"{anchor}-{anchors[anchor]}" if anchors[anchor] else anchor
            anchors[anchor] += 1
        elif token.type == "table_open":
            token.attrs["tabindex"] = 0  # so that the keyboard can scroll a wide table
    html = markdown.renderer.render(tokens, markdown.options, {})
    return titles[0] if titles else name, Markup(html)  # noqa: S704 - the renderer has escaped the text


def _unlink_missing_files(page: str, tokens: list[Token]) -> None:
    """Turns each link to a file outside the manual, such as source code, into text that names the file."""
    opened, closed = ([one for one in tokens if one.type == kind] for kind in ("link_open", "link_close"))
    for start, end in zip(opened, closed, strict=True):
        address = urlsplit(str(start.attrs["href"]))
        target = posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(address.path)))
        if address.path and not address.scheme and target not in _list_files():
            start.tag = end.tag = "span"
            start.attrs = {"title": target}
