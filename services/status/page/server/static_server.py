"""`garant run status-web`: serves the folder of pages with several processes, and does nothing else.

It needs neither Kafka nor the database, so it keeps working while both are down. Use it for more visitors
than one process can serve, or on another machine that has the folder.
"""

from __future__ import annotations

import os
from pathlib import Path

import uvicorn
from starlette.types import ASGIApp

from garant.errors import OperatorError
from services.status.page.server.page_cache import PageCache
from services.status.page.server.server import serve_pages
from shared.service.health import check_port
from shared.web.limits import HttpConnection, limit_bodies

_FOLDER, _SECURE = "GARANT_STATUS_WEB_FOLDER", "GARANT_STATUS_WEB_SECURE"
"""The environment variables that pass the folder and the `secure` flag to the worker processes."""


class NoPages(OperatorError):
    """The folder of pages to serve does not exist."""


def application() -> ASGIApp:
    """Builds a worker process's application from the environment variables that `serve_only` sets."""
    pages = PageCache(Path(os.environ[_FOLDER]), secure=bool(os.environ[_SECURE]))
    return limit_bodies(serve_pages(pages))


def serve_only(folder: Path, host: str, port: int, workers: int, *, secure: bool) -> None:
    """Serves `folder` with `workers` processes until SIGTERM or SIGINT. A worker that dies is replaced.
    Raises NoPages or PortTaken."""
    if not folder.is_dir():
        raise NoPages(
            f"There are no pages in {folder}. `garant run status` writes them; set GARANT_STATUS_FOLDER to "
            "where it does."
        )
    check_port(host, port, "GARANT_STATUS_PORT")
    os.environ |= {_FOLDER: str(folder.absolute()), _SECURE: "1" if secure else ""}
    uvicorn.run(
        "services.status.page.server.static_server:application",
        factory=True,
        http=HttpConnection,
        host=host,
        port=port,
        workers=workers,
        log_config=None,
        access_log=False,
        server_header=False,
        lifespan="off",
        proxy_headers=False,
        timeout_graceful_shutdown=5,
    )
