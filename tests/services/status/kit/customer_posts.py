"""A vendor whose customers get emails about incidents."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from email import message_from_bytes
from email.policy import default

import httpx2 as httpx
import pytest
from fastapi import FastAPI
from sqlalchemy import insert

from garant.client.support.contacts import Contact
from garant.time import DAY, HOUR
from services.status.page.content.config import PageConfig
from services.status.page.incidents import store
from services.status.page.subscribers.audience import audience_routes
from services.status.page.subscribers.customer_posts import find_parts
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.notification_delivery import (
    deliver_customer_posts,
    deliver_notifications,
)
from services.status.tables import notifications, webhooks
from services.support.people.contacts.contacts import put_contact
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.database import read_transaction, write_transaction
from shared.requests.status.page import NewIncident
from shared.web.peer_client import PeerClient
from tests.kit.waiting import until
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import Story, started
from tests.services.status.kit.basics import NOW, clock, component, rows, site, subscribe
from tests.services.support.kit.basics import TOKEN, api_client, serve_api, support_database

URL, PORTAL = "https://status.acme.example", "https://portal.acme.example"
ANNA, BEAT, CARLA, DORA = (f"{name}@demo.example" for name in ("anna", "beat", "carla", "dora"))
READER = "reader@demo.example"
COMPONENTS = [{"id": id, "name": id.upper(), "targets": [f"{id}-1"]} for id in ("api", "web")]
CONFIG = PageConfig.model_validate(
    {"vendor": "Acme", "product": "Suite", "url": URL, "groups": [{"components": COMPONENTS}]}
)
NAMES = {"own-a": "Alpha's server", "own-b": "Beta's server"}


class Vendor:
    """Account A has two subscriptions, for the API, the web and its own server; B uses the API and its own
    server; C uses the web. Anna is at A, Beat at B, and Carla at C."""

    def __init__(self, engine, support, url, http):
        self.engine, self.support, self.http, self.clock = engine, support, http, clock()
        self.url, self.client = url, PeerClient(url, lambda: TOKEN, "GARANT_STATUS_SUPPORT")
        self.story = Story().at("2026-11-01 00:00")
        self.story.record(started("S-1", "A", ["api-1", "own-a"]), started("S-2", "A", ["api-1", "web-1"]))
        self.story.record(started("S-3", "B", ["api-1", "own-b"]), started("S-4", "C", ["web-1"]))
        self.replica = replica_of(self.story)
        self.add(Contact("anna", "A", (ANNA, "a@demo.example"), "Anna", "de"))
        self.add(Contact("beat", "B", (BEAT,), "Beat", "en"), Contact("carla", "C", (CARLA,), "Carla", "it"))

    def add(self, *people):
        with write_transaction(self.support) as connection:
            for contact in people:
                put_contact(connection, contact, self.clock)

    def add_public(self, address=READER):
        """Adds a subscriber and a webhook."""
        subscribe(self.engine, address, None, NOW - HOUR, "en")
        hook = {"hook": "h", "url": "https://hook.example", "secret": "s", "request_digest": ""}
        self.write(lambda connection: connection.execute(insert(webhooks).values(**hook, created_at=0)))
        self.dispatch()

    def write(self, change, *values):
        with write_transaction(self.engine) as connection:
            return change(connection, *values)

    def open(self, **fields):
        usual = {"title": {"en": "Slow"}, "text": {"en": "We look."}, "impact": "minor"}
        new = NewIncident.model_validate(usual | {"notify_customers": True} | fields)
        return self.write(store.open_incident, new, ["api", "web"], self.clock)[0]

    def dispatch(self, url=URL, windows=()):
        """Like a process that has just started."""
        with read_transaction(self.engine) as connection:
            found = store.all_incidents_since(connection, 0)
        public = tuple(one for one in found if not one.is_private and one.withdrawn_at is None)
        private = tuple(one for one in found if one.is_private)
        page = site(component("api"), component("web"), incidents=public, maintenance=windows, url=url)
        parts = lambda post: find_parts(CONFIG, NAMES.__getitem__, post)  # noqa: E731
        Dispatcher(self.engine, self.clock, parts, lambda: private).dispatch(page)

    @asynccontextmanager
    async def delivering(self, client=None):
        client, beat = client or self.client, lambda: None
        tasks = {
            asyncio.create_task(deliver_notifications(self.engine, client, self.clock, beat)),
            asyncio.create_task(deliver_customer_posts(self.engine, client, self.replica, beat)),
        }
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def send(self, **page):
        """Dispatches and submits; returns recipient and text of each email in the outbox."""
        self.dispatch(**page)
        async with self.delivering():
            await until(lambda: not rows(self.engine, notifications))
        return self.emails()

    def emails(self):
        found = sorted(rows(self.support, outgoing_emails), key=lambda row: (row.recipient, row.created_at))
        return [(row.recipient, text_of(row.data)) for row in found]

    async def ask(self, app, method, path):
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=URL) as http:
            return await http.request(method, path)

    async def audience(self, query, client=None, config=CONFIG):
        app = FastAPI()
        routes = audience_routes(self.engine, lambda: config, self.replica, client or self.client, self.clock)
        app.include_router(routes)
        return (await self.ask(app, "GET", f"/audience?{query}")).json()


def text_of(data):
    """The text of an email, on one line."""
    return " ".join(message_from_bytes(data, policy=default).get_body(("plain",)).get_content().split())


@pytest.fixture
def vendor(engine, kind, tmp_path):
    (tmp_path / "support").mkdir()
    ticks = iter(range(NOW, NOW + DAY, 100))
    with (
        support_database(kind, tmp_path / "support") as support,
        serve_api(support, lambda: next(ticks), SupportSettings(portal_url=PORTAL)) as url,
        api_client(url) as http,
    ):
        yield Vendor(engine, support, url, http)
