"""Billing with the services that statements need, over HTTP: status with a story, and support."""

from __future__ import annotations

import socket
from contextlib import ExitStack, contextmanager
from functools import partial

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from fastapi.testclient import TestClient

from garant import events
from garant.client import STATUS
from services.audit.figures.api import account_routes
from services.audit.replay.replica import JournalReplica
from services.billing.credits.holds.store import store_closed_months
from services.billing.statements.api import statement_routes
from services.billing.statements.sources import Sources
from services.billing.subscriptions.store import record_event
from shared.database import write_transaction
from shared.security.signatures import sign
from shared.web.api import new_api
from shared.web.peer_client import PeerClient
from tests.cli.kit import commands
from tests.services.billing.kit.basics import DEFAULT_RULES
from tests.services.sla.kit.story import Story, instant
from tests.services.support.kit.basics import TOKEN, api_client, serve_api, support_database, support_settings

KEY = Ed25519PrivateKey.from_private_bytes(bytes(32))
PORTAL = "https://portal.vendor.example"


class Services:
    """What is recorded in `story` reaches status and billing with `catch_up`."""

    def __init__(self, billing, replica, status_url, support, support_url, support_http):
        self.billing, self.replica, self.support, self.support_http = billing, replica, support, support_http
        self.urls = {"status_url": status_url, "support_url": support_url}
        self.story, self._consumed = Story(), 0
        client = PeerClient(support_url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")
        self.sources = Sources(status_url, lambda: "any", client)
        self.http = self.client()
        self.at("2026-11-01 00:00")

    def client(self, rules=DEFAULT_RULES, sources=None):
        api = new_api("statements")
        api.include_router(
            statement_routes(self.billing.engine, rules, sources or self.sources, self.billing.clock)
        )
        return TestClient(api)

    def at(self, when):
        self.story.at(when)
        self.billing.clock.now = instant(when)

    def subscribe(self, *recorded):
        for event in recorded:
            record_event(self.billing.engine, event, self.billing.clock)
            self.story.record(event)

    def pass_time(self, until):
        self.at(until)
        self.story.pass_time(until)
        self.catch_up()

    def catch_up(self, status=True, billing=True):
        if status:
            for offset, entry in enumerate(self.story.entries):
                self.replica.apply(0, offset, entry)
            self.replica.problem = None
        if billing:
            for event in self.story.emitted[self._consumed :]:
                if isinstance(event, events.MonthClosed):
                    store_closed_months(self.billing.engine, [event], "sla.credits/0", -1)
                elif isinstance(event, events.CreditGranted | events.CreditAdjusted):
                    self.billing.book(event)
            self._consumed = len(self.story.emitted)

    def in_support(self, step, *args):
        with write_transaction(self.support) as connection:
            return step(connection, *args)


@contextmanager
def _serve_figures(replica, clock, spans):
    api = new_api("status")
    api.include_router(account_routes(replica, clock, partial(sign, key=KEY), read_spans=lambda: spans))
    with commands.serve_api(api, "status"):
        yield STATUS.url


@contextmanager
def closed_port():
    """The URL of a port that is ours, and refuses connections."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{held.getsockname()[1]}"


@contextmanager
def statement_services(billing, folder, spans=()):
    """`spans` are the downtime that only monitors have reported."""
    replica = JournalReplica()
    with ExitStack() as stack:
        status_url = stack.enter_context(_serve_figures(replica, billing.clock, spans))
        support = stack.enter_context(support_database("sqlite", folder))
        url = stack.enter_context(serve_api(support, billing.clock, support_settings(portal_url=PORTAL)))
        yield Services(billing, replica, status_url, support, url, stack.enter_context(api_client(url)))
