"""The status service's HTTP API for staff, on its own port, with the health and metrics routes.

All other routes require `Authorization: Bearer TOKEN`. Error messages say what to do next.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping

from fastapi import APIRouter, FastAPI, Request, Response
from fastapi.responses import JSONResponse
from sqlalchemy import Engine
from sqlalchemy.exc import InterfaceError, OperationalError, ProgrammingError

from garant.errors import InvalidRequest
from services.status import metrics
from services.status.page.content.api import page_routes
from services.status.page.content.config import PageConfig
from services.status.page.incidents.api import incident_routes
from services.status.page.subscribers.api import subscriber_routes
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.page.subscribers.webhooks.api import webhook_routes
from services.status.settings import TOKEN
from services.status.tables import activity
from shared.activity.api import log_activity
from shared.database import Clock
from shared.user_input.sheets.tables import MAX_TABLE_BYTES
from shared.web.api import Check, Health, add_health, guard_bodies, guarded, new_api
from shared.web.api_document import Problem
from shared.web.batch import batch_routes

_DESCRIPTION = """The status page, what staff declare, and answers from the journal, such as explanations.

Texts are plain text by language; where a language is missing, English is shown, or else another one. Requests
that create something answer 201, or 200 when they are repeated with the same `Idempotency-Key`. The same key
with another request is a 409. The page never shows who wrote something."""
_DATABASE_AWAY = (
    "The status database does not answer. Nothing was changed; send it again with the same Idempotency-Key."
)
_AWAY = "The database or Kafka is away, or events are still being read; send it again with the same key"


def build_api(
    engine: Engine,
    token: str,
    clock: Clock,
    page: Callable[[], PageConfig],
    rules: AddressRules,
    live: Check,
    ready: Check,
    more_routes: Iterable[APIRouter] = (),
    check_caught_up: Callable[[], None] = lambda: None,
    serving: Check = list,
    knows_target: Callable[[str], bool] = lambda _: True,
    removed: Callable[[], Mapping[str, int]] = dict,
) -> FastAPI:
    """Builds the staff API. `page` returns the current public configuration, and `rules` limit webhook
    addresses. `more_routes` adds the routes that depend on Kafka. `check_caught_up` raises Unavailable until
    the events behind `page` have been read. `serving` returns the reasons why there is no page to show."""
    api = new_api("Garant status")
    api.description = _DESCRIPTION
    # ProgrammingError is raised until the tables have been created.
    for kind in (OperationalError, InterfaceError, ProgrammingError):
        api.add_exception_handler(kind, _answer_database_away)
    add_health(api, live, ready, metrics.REGISTRY)
    larger = {"/subscriber-imports": 2 * MAX_TABLE_BYTES, "/previews/(credits|outage-import)": 100_000_000}
    guard_bodies(api, TOKEN, token, larger=larger)

    @api.get("/serving", tags=["health"], responses={200: {"model": Health}, 503: {"model": Health}})
    async def is_serving() -> Response:
        """The check for load balancers: whether this instance has a page to show, even if Kafka or the
        database is unreachable."""
        wrong = serving()
        return JSONResponse({"ok": not wrong, "wrong": wrong}, 503 if wrong else 200)

    def public_ids(wanted: Collection[str] | None) -> list[str]:
        """The ids of the public components. Raises Unavailable if a `wanted` id is unknown and events are
        still being read. If all `wanted` ids are known, it does not raise, so staff can write incidents while
        Kafka is down."""
        known = [component.id for component in page().components]
        if not set(wanted or ()) <= set(known):
            check_caught_up()
        return known

    def check_targets(targets: Collection[str]) -> None:
        if unknown := [target for target in targets if not knows_target(target)]:
            check_caught_up()
            raise InvalidRequest(f"targets: not known: {', '.join(unknown)}; `garant target list` lists them")

    away = {"model": Problem, "description": _AWAY}
    needs_token = guarded(TOKEN, token)
    for routes in (
        batch_routes(api),
        page_routes(page),
        log_activity(api, engine, activity, clock),
        incident_routes(engine, clock, page, public_ids, check_targets, removed),
        webhook_routes(engine, clock, public_ids, rules, lambda: page().language),
        subscriber_routes(engine, clock, page, check_caught_up),
        *more_routes,
    ):
        api.include_router(routes, dependencies=needs_token, responses={503: away})
    return api


def _answer_database_away(_request: Request, _error: Exception) -> Response:
    return JSONResponse({"detail": _DATABASE_AWAY}, 503, {"Retry-After": "5"})
