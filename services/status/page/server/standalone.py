"""`garant run status-public`: serves the status pages separately, as another user or on another machine."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from services.status.page.server.app import build_app, in_background, serve
from services.status.page.server.health import health_routes
from services.status.page.server.listening import listen, serve_on
from services.status.page.server.origin_client import Origin
from services.status.page.server.page_copy import PageCopy
from services.status.page.server.settings import PublicSettings
from shared.security.private_files import make_private_folder
from shared.service.health import check_port


async def serve_copy(settings: PublicSettings, origin: Origin, home: Path) -> None:
    """Mirrors the status pages in `home` and serves them until SIGTERM or SIGINT. Raises PortTaken."""
    check_port(settings.host, settings.port, "GARANT_STATUS_PORT")
    visitors = listen(settings.host, settings.port)
    check_port(settings.health_host, settings.health_port, "GARANT_STATUS_HEALTH_PORT")
    folder = home / "status-public"
    make_private_folder(folder)
    copy = PageCopy(folder)
    await serve(
        visitors,
        build_app(folder, origin, secure=settings.secure),
        serve_on(listen(settings.health_host, settings.health_port), health_routes(copy)),
        in_background(partial(copy.follow, origin)),
    )


async def serve_folder(settings: PublicSettings, origin: Origin, folder: Path) -> None:
    """Serves the folder that the status service writes, until SIGTERM or SIGINT. Raises PortTaken."""
    check_port(settings.host, settings.port, "GARANT_STATUS_PORT")
    await serve(listen(settings.host, settings.port), build_app(folder, origin, secure=settings.secure))
