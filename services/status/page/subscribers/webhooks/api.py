"""The routes that add, test and remove webhooks."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from fastapi import APIRouter, Response
from sqlalchemy import Engine

from garant.choices import Language
from garant.client.status.webhooks import (
    AddedWebhookResponse,
    TestCallResponse,
    WebhookResponse,
    WebhookWithCallsResponse,
)
from garant.errors import InvalidRequest
from services.status.page.content.api import PublicIds
from services.status.page.incidents.store import check_components
from services.status.page.subscribers.webhooks.addresses import AddressRules, check_reachable
from services.status.page.subscribers.webhooks.options import WebhookOptions
from services.status.page.subscribers.webhooks.store import (
    add_webhook,
    find_webhook,
    latest_calls,
    list_webhooks,
    queue_test,
    remove_webhook,
)
from shared.alerts.kinds import ALERT_KINDS
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.status.webhooks import NewWebhook
from shared.web.api import AnyId, IdempotencyKey


def webhook_routes(
    engine: Engine,
    clock: Clock,
    public_ids: PublicIds,
    rules: AddressRules,
    language: Language | Callable[[], Language],
) -> APIRouter:
    routes = APIRouter(tags=["webhooks"])

    @routes.post("/hooks", status_code=201)
    async def add(new: NewWebhook, response: Response, key: IdempotencyKey = None) -> AddedWebhookResponse:
        """Adds a webhook. Repeating the Idempotency-Key returns the same webhook and its secret again."""
        await check_reachable(new.url, rules)
        check_components(new.components or (), public_ids(new.components))
        options = _webhook_options(new, language() if callable(language) else language)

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
        """Queues a test call to the webhook, and restarts the webhook if it was stopped."""
        with write_transaction(engine) as connection:
            return TestCallResponse(call=queue_test(connection, hook, clock()))

    @routes.delete("/hooks/{hook}", status_code=204)
    def remove(hook: AnyId) -> None:
        """Removes the webhook and the calls that were still waiting."""
        with write_transaction(engine) as connection:
            remove_webhook(connection, hook)

    return routes


def _webhook_options(new: NewWebhook, page_language: Language) -> WebhookOptions:
    """Returns the options of a new webhook. Raises InvalidRequest if the request's choices conflict."""
    if new.announcements is False and (new.components or not new.alerts):
        raise InvalidRequest("a webhook without announcements needs alerts, and can have no components")
    if new.language and new.format == "json":
        raise InvalidRequest("only the format slack or teams has a language; choose one, or leave it out")
    return WebhookOptions(
        announcements=bool(new.announcements or new.components or not new.alerts),
        alerts=tuple(kind for kind in ALERT_KINDS if kind in new.alerts) or None,
        format=new.format,
        language=new.language or ("en" if new.format == "json" else page_language),
    )
