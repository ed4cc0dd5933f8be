"""Serves the public status page as a child of `garant run status`. See `page/server_process.py`."""

from __future__ import annotations

import asyncio
import os
import socket
import sys
from functools import partial
from importlib.metadata import version
from pathlib import Path

from services.status.page.server.app import build_app, in_background, serve
from services.status.page.server.origin_client import Origin
from shared.runtime import logs


def main(descriptor: str, folder: str, origin: str, public_url: str) -> None:
    """Serves on the inherited socket until stdin closes, which happens even if the parent is killed."""
    logs.configure()
    logs.identify("garant-status-public", socket.gethostname(), version("garant"))
    app = build_app(Path(folder), Origin(origin), secure=public_url.startswith("https://"))
    parent_ended = in_background(partial(os.read, sys.stdin.fileno(), 1))
    asyncio.run(serve(socket.socket(fileno=int(descriptor)), app, parent_ended))


if __name__ == "__main__":
    main(*sys.argv[1:])
