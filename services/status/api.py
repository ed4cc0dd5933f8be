"""The HTTP API for staff, on a port of its own: incidents, webhooks, health and metrics.

Every route but health and metrics wants `Authorization: Bearer TOKEN`. Errors say what to do next.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable
from typing import Annotated

from fastapi import APIRouter, Depends, FastAPI, Path, Query, Request, Response
from fastapi.responses import JSONResponse
from sqlalchemy import Engine
from sqlalchemy.exc import InterfaceError, OperationalError, ProgrammingError

from services.status import metrics
from services.status.api_requests import NewIncident, NewUpdate, NewWebhook
from services.status.api_responses import (
    AddedWebhookResponse,
    ComponentResponse,
    IncidentResponse,
    PageResponse,
    TestCallResponse,
    WebhookResponse,
    WebhookWithCallsResponse,
    incident_response,
)
from services.status.incidents.store import (
    check_components,
    find_incident,
    incidents_since,
    open_incident,
    read_authors,
    update_incident,
)
from services.status.settings import TOKEN
from services.status.site.config import PageConfig
from services.status.subscribers.webhook_addresses import AddressRules, check_reachable
from services.status.subscribers.webhook_options import WebhookOptions
from services.status.subscribers.webhooks import (
    add_webhook,
    find_webhook,
    latest_calls,
    list_webhooks,
    queue_test,
    remove_webhook,
)
from shared.alerts.kinds import ALERT_KINDS
from shared.database import Clock, read_transaction, write_transaction
from shared.errors import InvalidRequest
from shared.locales.locale import Language
from shared.time import DAY
from shared.web.api import AnyId, Check, Health, IdempotencyKey, add_health, guard_bodies, guarded, new_api
from shared.web.api_document import Problem

_DESCRIPTION = """What staff write on the status page, and the webhooks that changes are posted to.

Texts are plain text by language; where a language is missing, English is shown, or else another one. Requests
that create something answer 201, or 200 when they are repeated with the same `Idempotency-Key`. The same key
with another request is a 409. The page never shows who wrote something."""
_DATABASE_AWAY = (
    "The status database does not answer. Nothing was changed; send it again with the same Idempotency-Key."
)
_AWAY = "The database or Kafka is away, or events are still being read; send it again with the same key"

_PublicIds = Callable[[Collection[str] | None], list[str]]
IncidentId = Annotated[str, Path(pattern=r"^[a-z0-9]{1,40}$")]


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
) -> FastAPI:
    """The application; `page` returns what is public now, `rules` say which addresses webhooks may have.
    `more_routes` are those that need events. `check_caught_up` raises Unavailable while `page` may lack
    components; `serving` says why there is no page to show."""
    api = new_api("Garant status")
    api.description = _DESCRIPTION
    for kind in (OperationalError, InterfaceError, ProgrammingError):  # the last before its tables are made
        api.add_exception_handler(kind, _answer_database_away)
    add_health(api, live, ready, metrics.REGISTRY)
    guard_bodies(api, TOKEN, token)

    @api.get("/serving", tags=["health"], responses={200: {"model": Health}, 503: {"model": Health}})
    async def is_serving() -> Response:
        """Whether this instance has a page to show, whatever is away: what a load balancer should ask."""
        wrong = serving()
        return JSONResponse({"ok": not wrong, "wrong": wrong}, 503 if wrong else 200)

    def public_ids(wanted: Collection[str] | None) -> list[str]:
        """Incidents are written without Kafka, too. But a component is unknown only once all are read."""
        known = [component.id for component in page().components]
        if not set(wanted or ()) <= set(known):
            check_caught_up()
        return known

    away = {"model": Problem, "description": _AWAY}
    for routes in (
        _page_routes(page),
        _incident_routes(engine, clock, page, public_ids),
        _webhook_routes(engine, clock, public_ids, rules, page().language),
        *more_routes,
    ):
        api.include_router(routes, dependencies=guarded(TOKEN, token), responses={503: away})
    return api


def only_when(check: Callable[[], None], routes: APIRouter) -> APIRouter:
    """`routes`, each of which calls `check` first, on the event loop."""

    async def checked() -> None:
        check()

    outer = APIRouter()
    outer.include_router(routes, dependencies=[Depends(checked)])
    return outer


def _answer_database_away(_request: Request, _error: Exception) -> Response:
    return JSONResponse({"detail": _DATABASE_AWAY}, 503, {"Retry-After": "5"})


def _page_routes(page: Callable[[], PageConfig]) -> APIRouter:
    routes = APIRouter(tags=["page"])

    @routes.get("/page")
    def show_page() -> PageResponse:
        """What texts can be about: the components, in the order of the page."""
        config = page()
        components = [ComponentResponse(component=one.id, name=dict(one.name)) for one in config.components]
        return PageResponse(url=config.url, language=config.language, components=components)

    return routes


def _incident_routes(
    engine: Engine, clock: Clock, page: Callable[[], PageConfig], public_ids: _PublicIds
) -> APIRouter:
    routes = APIRouter(tags=["incidents"])
    page_url = f"{page().url}/{page().language}"

    @routes.post("/incidents", status_code=201)
    def open_(new: NewIncident, response: Response, key: IdempotencyKey = None) -> IncidentResponse:
        """Opens an incident; it is on the page a second later."""
        with write_transaction(engine) as connection:
            incident, is_new = open_incident(connection, new, public_ids(new.components), clock, key)
            authors = read_authors(connection, [incident])
        response.status_code = 201 if is_new else 200
        return incident_response(incident, authors, page_url)

    @routes.post("/incidents/{incident}/updates", status_code=201)
    def update(
        incident: IncidentId, new: NewUpdate, response: Response, key: IdempotencyKey = None
    ) -> IncidentResponse:
        """Adds an update. The status resolved ends the incident, any other opens a resolved one again."""
        with write_transaction(engine) as connection:
            found, is_new = update_incident(connection, incident, new, public_ids(new.components), clock, key)
            authors = read_authors(connection, [found])
        response.status_code = 201 if is_new else 200
        return incident_response(found, authors, page_url)

    @routes.get("/incidents")
    def list_(open: bool = False, days: Annotated[int, Query(ge=1, le=3_650)] = 90) -> list[IncidentResponse]:
        """The incidents of the last `days` and all that are open, the newest first. `open`: only these."""
        with read_transaction(engine) as connection:
            found = incidents_since(connection, clock() - days * DAY)
            listed = [one for one in found if not open or one.resolved_at is None]
            authors = read_authors(connection, listed)
        return [incident_response(one, authors, page_url) for one in listed]

    @routes.get("/incidents/{incident}")
    def show(incident: IncidentId) -> IncidentResponse:
        """An incident with all its updates."""
        with read_transaction(engine) as connection:
            found = find_incident(connection, incident)
            return incident_response(found, read_authors(connection, [found]), page_url)

    return routes


def _webhook_options(new: NewWebhook, page_language: Language) -> WebhookOptions:
    """Raises InvalidRequest for choices that contradict each other."""
    if new.announcements is False and (new.components or not new.alerts):
        raise InvalidRequest("a webhook without announcements needs alerts, and can have no components")
    if new.language and new.format == "json":
        raise InvalidRequest("only the format slack has a language; choose it, or leave the language out")
    return WebhookOptions(
        announcements=bool(new.announcements or new.components or not new.alerts),
        alerts=tuple(kind for kind in ALERT_KINDS if kind in new.alerts) or None,
        format=new.format,
        language=new.language or (page_language if new.format == "slack" else "en"),
    )


def _webhook_routes(
    engine: Engine, clock: Clock, public_ids: _PublicIds, rules: AddressRules, language: Language
) -> APIRouter:
    routes = APIRouter(tags=["webhooks"])

    @routes.post("/hooks", status_code=201)
    async def add(new: NewWebhook, response: Response, key: IdempotencyKey = None) -> AddedWebhookResponse:
        """Adds a webhook. The same Idempotency-Key adds no second one, and shows the secret again."""
        await check_reachable(new.url, rules)
        check_components(new.components or (), public_ids(new.components))
        options = _webhook_options(new, language)

        def save() -> tuple[WebhookResponse, str, bool]:
            with write_transaction(engine) as connection:
                hook, secret, is_new = add_webhook(connection, new.url, new.components, key, clock, options)
                return find_webhook(connection, hook), secret, is_new

        webhook, secret, is_new = await asyncio.to_thread(save)
        response.status_code = 201 if is_new else 200
        return AddedWebhookResponse(**webhook.model_dump(), secret=secret)

    @routes.get("/hooks")
    def list_() -> list[WebhookResponse]:
        """Every webhook, the oldest first."""
        with read_transaction(engine) as connection:
            return list_webhooks(connection)

    @routes.get("/hooks/{hook}")
    def show(hook: AnyId) -> WebhookWithCallsResponse:
        """A webhook and its latest calls."""
        with read_transaction(engine) as connection:
            webhook = find_webhook(connection, hook)
            return WebhookWithCallsResponse(**webhook.model_dump(), calls=latest_calls(connection, hook))

    @routes.post("/hooks/{hook}/test", status_code=202)
    def test(hook: AnyId) -> TestCallResponse:
        """Posts a test to the webhook. One that was stopped is started again."""
        with write_transaction(engine) as connection:
            return TestCallResponse(call=queue_test(connection, hook, clock()))

    @routes.delete("/hooks/{hook}", status_code=204)
    def remove(hook: AnyId) -> None:
        """Removes the webhook and the calls that were still waiting."""
        with write_transaction(engine) as connection:
            remove_webhook(connection, hook)

    return routes
