"""Files that came or went with an email, or stand beside a note. Nobody has checked them."""

from __future__ import annotations

from typing import Literal

from fastapi.responses import Response

from garant.client import quote_path
from services.console.screens.tickets.screen import SCREEN
from services.console.staff.request import StaffRequest

PICTURES = ("image/png", "image/jpeg", "image/gif", "image/webp")
_SHOWN = (*PICTURES, "text/plain")
"""Media types that cannot hold a script. All others are downloaded."""


@SCREEN.get("/attachments/{source}/{id:path}/{number}")
def open_attachment(
    request: StaffRequest, source: Literal["messages", "outbox", "notes"], id: str, number: int
) -> Response:
    """A file of an email in either direction, or of a note. The browser shows pictures and plain text,
    and stores the rest."""
    file = request.support.request("GET", f"/{source}/{quote_path(id)}/attachments/{number}")
    kind, disposition = file.headers.get_content_type(), file.headers["Content-Disposition"]
    is_shown = kind in _SHOWN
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
