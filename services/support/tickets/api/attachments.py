"""The routes about the files attached to tickets."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Response
from sqlalchemy import Engine

from garant.client.support.tickets import Limits
from services.support.settings import SupportSettings
from services.support.tickets.notes import download_note_attachment
from shared.database import read_transaction
from shared.web.api import file_responses


def attachment_routes(engine: Engine, settings: SupportSettings) -> APIRouter:
    routes = APIRouter(tags=["tickets"])

    @routes.get("/limits")
    def limits() -> Limits:
        """How large attachments may be."""
        return Limits(max_attachment_bytes=settings.max_attachment_bytes)

    @routes.get(
        "/notes/{note:path}/attachments/{number}", response_class=Response, responses=file_responses("*/*")
    )
    def download(note: str, number: Annotated[int, Path(ge=1, le=1_000)]) -> Response:
        """One of the files of a note."""
        with read_transaction(engine) as connection:
            return download_note_attachment(connection, note, number)

    return routes
