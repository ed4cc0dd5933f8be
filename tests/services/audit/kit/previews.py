"""The status service's routes for previews, for a status API that a test puts together."""

from __future__ import annotations

from types import SimpleNamespace

from fastapi import FastAPI

from garant.errors import InvalidRequest, Unavailable
from services.audit.previews.api import credit_preview_routes
from services.audit.what_if.api import what_if_routes
from services.status.registry.outage_import.api import import_routes
from shared.clock import Clock, wall_clock
from shared.settings import KafkaSettings
from shared.web.api import answer_errors


def add_previews(api: FastAPI, kafka: KafkaSettings, clock: Clock = wall_clock) -> FastAPI:
    """Lets `api` preview credits, imports of outages and draft terms from the journal on `kafka`."""
    imports = import_routes(None, None, SimpleNamespace(in_turn=lambda *_: []), kafka, clock)
    imports.routes = [route for route in imports.routes if route.path.startswith("/previews/")]
    for routes in (credit_preview_routes(kafka, clock), what_if_routes(kafka), imports):
        api.include_router(routes)
    answer_errors(api, {InvalidRequest: 422, Unavailable: 503})
    return api
