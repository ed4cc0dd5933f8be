"""Serves the styles, scripts and icons in `static/` of `shared.pages` and of an application's packages."""

from __future__ import annotations

from fastapi.responses import Response
from starlette.staticfiles import StaticFiles
from starlette.types import Scope


class Assets(StaticFiles):
    """Serves static files that browsers may cache for ever, because their URLs change with their content."""

    def __init__(self, *packages: str) -> None:
        super().__init__(packages=[(package, "static") for package in ("shared.pages", *packages)])

    async def get_response(self, path: str, scope: Scope) -> Response:
        response = await super().get_response(path, scope)
        response.headers["Cache-Control"] = "public, max-age=31536000, immutable"
        return response
