"""Some of the status service's routes on a port of their own, without Kafka."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

from fastapi import APIRouter

from shared.web.api import new_api
from tests.kit.api_server import serve_in_thread


@contextmanager
def serve_status(*routers: APIRouter) -> Iterator[None]:
    """Clients in this process find the `routers` as the status service, and no other service."""
    api = new_api("figures")
    for routes in routers:
        api.include_router(routes)
    settings = {f"GARANT_{name}_TOKEN": "x" * 32 for name in ("STATUS", "BILLING", "SUPPORT")}
    settings |= {f"GARANT_{name}_URL": "http://127.0.0.1:1" for name in ("SLA", "BILLING", "SUPPORT")}
    with serve_in_thread(api) as url, patch.dict("os.environ", settings, GARANT_STATUS_URL=url):
        yield
