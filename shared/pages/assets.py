"""Serves the styles, scripts and icons in `static/`."""

from __future__ import annotations

from pathlib import Path

from fastapi.responses import Response
from starlette.staticfiles import StaticFiles
from starlette.types import Scope


class Assets(StaticFiles):
    """Serves static files that browsers may cache for ever, because their URLs change with their content."""

    def __init__(self) -> None:
        super().__init__(directory=Path(__file__).parents[2] / "services/console/static")

    async def get_response(self, path: str, scope: Scope) -> Response:
        response = await super().get_response(path, scope)
        response.headers["Cache-Control"] = "public, max-age=31536000, immutable"
        return response
