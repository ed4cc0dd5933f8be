"""Serves the attachments of emails and notes. They are untrusted, since nobody has checked them."""

from __future__ import annotations

import re
from typing import Literal

from fastapi.responses import Response

from garant.client import quote_path
from services.console.screens.tickets.screen import SCREEN
from services.console.staff.request import StaffRequest

_SIGNATURES = {
    "image/png": rb"\x89PNG\r\n\x1a\n",
    "image/jpeg": rb"\xff\xd8\xff",
    "image/gif": rb"GIF8[79]a",
    "image/webp": rb"(?s)RIFF....WEBP",
}
"""The magic bytes of each raster image format. These formats cannot hold a script."""
PICTURES = (*_SIGNATURES, "image/jpg", "image/pjpeg", "image/x-png")
"""The media types with which mail programs declare raster images."""


@SCREEN.get("/attachments/{source}/{id:path}/{number}")
def open_attachment(
    request: StaffRequest, source: Literal["messages", "outbox", "notes"], id: str, number: int
) -> Response:
    """Serves an attachment of a received or sent email, or of a note. The browser shows pictures and plain
    text, and downloads other files."""
    file = request.support.request("GET", f"/{source}/{quote_path(id)}/attachments/{number}")
    # The content decides what is a picture, because senders declare wrong types, by mistake or on purpose.
    picture = next((kind for kind, start in _SIGNATURES.items() if re.match(start, file.body)), None)
    kind, disposition = picture or file.headers.get_content_type(), file.headers["Content-Disposition"]
    is_shown = picture is not None or kind == "text/plain"
    return Response(
        file.body,
        media_type=kind if is_shown else "application/octet-stream",
        headers={
            "Content-Disposition": disposition.replace("attachment", "inline", 1)
            if is_shown
            else disposition,
            "Content-Security-Policy": "default-src 'none'; sandbox",
        },
    )
