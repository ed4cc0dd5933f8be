"""Visitors who subscribe, and a page whose changes they hear of."""

from __future__ import annotations

from typing import Any

import httpx2 as httpx
from msgspec.structs import replace
from sqlalchemy import Engine

from garant.client.status.targets import UptimeStatus
from garant.time import HOUR, SECOND
from services.status.page.content.config import ComponentConfig
from services.status.page.content.model import Site
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.forms import build_forms
from services.status.page.subscribers.subscriptions import Limits
from services.status.page.subscribers.webhooks.options import WebhookOptions
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.tables import notifications, subscribers, webhook_calls
from shared.database import write_transaction
from tests.services.status.kit.basics import (
    ANNA,
    NO_LIMITS,
    NOW,
    change,
    clock,
    component,
    queued_calls,
    queued_emails,
    rows,
    site,
    subscribe,
)

DOWN, UP = UptimeStatus.DOWN, UptimeStatus.UP


class Page:
    """A page with a subscriber, a chat and a JSON webhook. Nothing is posted."""

    def __init__(self, engine: Engine, *ids: str, restarts: bool = False) -> None:
        self.engine, self.clock, self.restarts = engine, clock(), restarts
        self.components, self.changes = [component(id) for id in ids], []
        self.dispatcher = Dispatcher(engine, self.clock)
        self.emails, self.chat, self.json = [], [], []
        self.wait(0)
        subscribe(engine, ANNA, None, NOW - HOUR)
        with write_transaction(engine) as connection:
            for options in (WebhookOptions(), WebhookOptions(format="slack")):
                add_webhook(connection, "https://a.example/", None, None, clock(NOW - HOUR), options)

    def turn(self, status: UptimeStatus, *ids: str, delivers: bool = True) -> None:
        self.changes += [change(status, self.clock.now, id) for id in ids]
        self.wait(10 * SECOND, delivers=delivers)

    def wait(self, ms: int, *, delivers: bool = True) -> None:
        self.clock.now += ms
        if self.restarts:
            self.dispatcher = Dispatcher(self.engine, self.clock)
        self.dispatcher.dispatch(
            replace(site(*self.components, changes=self.changes), written_at=self.clock.now)
        )
        if delivers:
            self.emails += [about for who, about in queued_emails(self.engine) if who == ANNA]
            self.chat += [one["text"].split("\n")[0] for one in queued_calls(self.engine) if "text" in one]
            self.json += [one for one in queued_calls(self.engine) if "data" in one]
            with write_transaction(self.engine) as connection:
                connection.execute(notifications.delete())
                connection.execute(webhook_calls.delete())

    def flap(self, id: str, times: int) -> None:
        for status in (DOWN, UP) * times:
            self.turn(status, id)

    def statuses(self) -> list[str]:
        return [one["condition"] for one in self.emails]


COMPONENTS = [
    ComponentConfig.model_validate({"id": id, "name": {"en": name}, "targets": [id]})
    for id, name in (("api", "API, public"), ("web", "Website"), ("eu", "Database"), ("us", "Database"))
]
PAGE = site(component("api"), component("web"))
FORM = {"email": ANNA, "website": ""}


class Public:
    """The forms, as a browser or an email program uses them."""

    def __init__(self, engine: Engine, page: Site | None = PAGE, allowance: Limits = NO_LIMITS) -> None:
        self.engine, self.clock = engine, clock()
        self.app = build_forms(engine, lambda: page, self.clock, allowance)

    async def ask(
        self, method: str, path: str, form: Any = None, source: str = "192.0.2.1", **more: Any
    ) -> httpx.Response:
        transport = httpx.ASGITransport(self.app, client=(source, 1))
        async with httpx.AsyncClient(transport=transport, base_url="https://status.acme.example") as client:
            return await client.request(method, path, data=form, **more)

    async def subscribe(self, address: str = ANNA, language: str = "fr", **form: Any) -> httpx.Response:
        return await self.ask("POST", f"/{language}/subscribe/", {**FORM, "email": address, **form})

    def links(self) -> list[str]:
        """The confirming links in the queued notifications, as paths."""
        queued = sorted(rows(self.engine, notifications), key=lambda row: row.due_at)
        urls = [row.body["about"]["confirm_url"] for row in queued if row.purpose == "confirm"]
        return [url.removeprefix("https://status.acme.example") for url in urls]

    def subscribers(self) -> list[Any]:
        return rows(self.engine, subscribers)


async def confirmed(public: Public, address: str = ANNA, **form: Any) -> str:
    """Subscribes and confirms; the path that ends it."""
    await public.subscribe(address, **form)
    assert (await public.ask("POST", public.links()[-1])).status_code == 200
    (subscriber,) = [one for one in public.subscribers() if one.address == address]
    return f"/{subscriber.language}/unsubscribe/{subscriber.unsubscribe_token}"
