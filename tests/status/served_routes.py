"""Some of the status service's routes on a port of their own, without Kafka."""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

import uvicorn
from fastapi import APIRouter

from shared.web.api import new_api


@contextmanager
def serve_status(*routers: APIRouter) -> Iterator[None]:
    """Clients in this process find the `routers` as the status service, and no other service."""
    api = new_api("figures")
    for routes in routers:
        api.include_router(routes)
    listener = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(api, log_config=None, lifespan="off"))
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listener]})
    thread.start()
    settings = {f"GARANT_{name}_TOKEN": "x" * 32 for name in ("STATUS", "BILLING", "SUPPORT")}
    settings |= {f"GARANT_{name}_URL": "http://127.0.0.1:1" for name in ("SLA", "BILLING", "SUPPORT")}
    try:
        with patch.dict(
            "os.environ", settings, GARANT_STATUS_URL=f"http://127.0.0.1:{listener.getsockname()[1]}"
        ):
            yield
    finally:
        server.should_exit = True
        thread.join()
