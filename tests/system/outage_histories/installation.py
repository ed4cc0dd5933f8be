"""The status service, the SLA projection, billing, support, console and portal in one process, on a clock
that the test moves. Where Kafka would carry an event, `OutageServices.record` does."""

from __future__ import annotations

import asyncio
import secrets
from contextlib import ExitStack, contextmanager
from datetime import date
from types import SimpleNamespace
from unittest.mock import AsyncMock, patch

import pytest

from garant import events
from garant.client import STATUS
from garant.events.codec import decode_event, encode
from garant.terms import Maintenance
from garant.time import HOUR, Instant
from services.billing.api import build_api as build_billing
from services.billing.subscriptions.store import record_event
from services.status import app
from services.status.page import text_watcher
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.projection import PageProjection
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot
from services.status.page.scopes import store_scopes
from services.status.runtime.event_publisher import EventPublisher
from services.status.runtime.process import Process
from services.status.settings import DATABASE, StatusSettings
from services.support.api import build_api as build_support
from shared.restore.new_database import NewDatabaseGate
from shared.topics import TERMS_EVENTS, TOPIC_OF, UPTIME_CHANGES
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.kit.stored_terms import store_terms
from tests.services.audit.kit.reported_story import Reported
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.seller import rules_with_seller
from tests.services.console.kit.console import CLOSED_PORT, new_console, own_kafka, sign_in
from tests.services.portal.kit.portal import new_portal
from tests.services.sla.kit.other_terms import promise, uptime
from tests.services.sla.kit.story import Story, instant, reasons, started, state
from tests.services.status.kit.projected_page import SILENT_AFTER, page_config
from tests.services.support.kit.basics import Inbox, support_database

START = "2026-11-01 00:00"
TERMS = promise(uptime(maintenance=Maintenance(True, 24)))
ACCOUNTS = {"shop": "A-1", "api": "B-1", "own": "C-1"}
"""The customer of each target. Each pays CHF 100 a day, and `own` is not on the status page."""


class OutageServices:
    """The running services. Without `marked`, the journal begins as that of release 0.6.0 does."""

    def __init__(self, folder, stack, marked=True):
        self.folder, self.clock = folder, SetClock()
        self.clock.now = int(instant(START))
        self.story = Story().at(START)
        self.reported = Reported(self.story)
        self.projection = PageProjection(page_config({"site": ["site"]}), self.clock(), SILENT_AFTER)
        self.written = text_watcher.TextWatcher(folder / "status.texts")
        self.engine = stack.enter_context(migrated_database("sqlite", folder, DATABASE))
        self.billing = Billing(stack.enter_context(billing_database("sqlite", folder)), self.clock)
        inbox = Inbox(stack.enter_context(support_database("sqlite", folder)), self.clock)
        apis = {
            "billing": build_billing(
                self.billing.engine, rules_with_seller(folder), TOKEN, self.clock, list, list
            ),
            "support": build_support(inbox.engine, inbox.settings, TOKEN, self.clock, list, list),
            "status": self._build_status(),
        }
        for name, api in apis.items():
            stack.enter_context(serve_api(api, name))
        for database in (inbox.engine, self.billing.engine):
            store_terms(database, TERMS)
        self.record(
            *[events.RulesCorrected()] * marked, events.terms_event("1", date(2000, 1, 1), False, TERMS)
        )
        for target, account in ACCOUNTS.items():
            STATUS.post("/targets", {"target": target, **settings_of(target, target != "own")})
            self.record(started(target, account, (target,), "3000.00", "month"), state(START, "up", target))
        self.console = new_console(folder, self.clock)
        self.wait(HOUR)
        self.portals = {target: new_portal(account, clock=self.clock) for target, account in ACCOUNTS.items()}

    def _build_status(self):
        """Returns the status service's API as the service wires it. None of its tasks runs."""
        built = SimpleNamespace()

        async def keep_api(_database, api, _address, parts, _stop, until_ready):
            built.api = api
            for task in (*parts.values(), *until_ready.values()):
                task.close()

        def make_consumer(*arguments):
            consumer = EventConsumer(*arguments)
            consumer.caught_up, consumer.read_to_end, consumer.problems = True, AsyncMock(), list
            self.projection.consumed_until = None
            return consumer

        def make_publisher(*arguments):
            publisher = EventPublisher(*arguments)
            publisher.send = AsyncMock(
                side_effect=lambda topic, key, data, *_: self._deliver(topic, key, data)
            )
            return publisher

        self.written.check_soon, self.written._is_resting = self._read_texts, True
        self._read_texts()
        with (
            patch.object(app, "run_service", keep_api),
            patch("services.audit.wiring.JournalReplica", lambda: self.reported.replica),
            patch("services.status.registry.wiring.EventPublisher", make_publisher),
            patch("services.status.page.wiring.Page._wire_server"),
            patch.multiple(
                "services.status.page.wiring",
                open_projection=lambda *_: self.projection,
                TextWatcher=lambda _: self.written,
                EventConsumer=make_consumer,
            ),
        ):
            gate = NewDatabaseGate(kafka := own_kafka(), self.engine, DATABASE, ExitStack())
            gate.decided.set()
            support = PeerClient(f"http://127.0.0.1:{CLOSED_PORT}", lambda: TOKEN, "GARANT_STATUS_SUPPORT")
            process = Process(
                StatusSettings(token=TOKEN), kafka, self.folder, self.clock, self.engine, gate, support
            )
            asyncio.run(app._run(process, self.projection.config))
        return built.api

    def _read_texts(self):
        self.written.replace(text_watcher._read(self.engine, 0))

    def _deliver(self, topic, key, data):
        offset = self.projection.positions.get(f"{topic.name}/0", 0)
        self.projection.apply(topic, 0, offset, data or b"", (), int(self.clock()), key)
        if topic in (UPTIME_CHANGES, TERMS_EVENTS):
            self._journal(decode_event(data))

    def _journal(self, event):
        assert reasons(self.story.at(self.clock()).record(event)) == []
        self.reported.follow()

    def record(self, *recorded):
        """Gives events to every service that reads them."""
        for event in recorded:
            if (topic := TOPIC_OF.get(type(event))) in (UPTIME_CHANGES, TERMS_EVENTS):
                self._deliver(topic, None, encode(event))
                continue
            self._journal(event)
            if isinstance(event, events.SubscriptionEvent):
                record_event(self.billing.engine, event, self.clock)

    def wait(self, ms, probed=tuple(ACCOUNTS)):
        """Lets time pass, with hourly reports that the `probed` targets are observed."""
        until = self.clock.now + ms
        while self.clock.now < until:
            self.clock.now = min(until, self.clock.now + (HOUR if ms < 5 * HOUR else ms))
            self.record(events.TargetsObserved(tuple(probed), Instant(self.clock())))
        self.console.cookies.clear()
        sign_in(self.console, "olga")

    def restart(self):
        """Starts the status service again from its snapshot."""
        self.projection.restart(decode_snapshot(encode_snapshot(self.projection.state)))

    def site(self):
        """Does the status service's background work, and returns the public page's data."""
        asyncio.run(store_scopes(self.engine, self.projection))
        self._read_texts()
        return self.projection.site(
            self.clock(), self.written.texts.incidents, self.written.texts.maintenance
        )


def settings_of(target, is_public):
    probed = {"host": f"{target}.example", "checks": [{"check": "icmp"}], "locations": ["zurich"]}
    return {"name": target.title(), "page_group": "all" if is_public else None, **probed}


@contextmanager
def running_installation(folder, marked=True):
    """An `OutageServices` in `folder`. The environment names its services."""
    with ExitStack() as stack:
        environment = stack.enter_context(pytest.MonkeyPatch.context())
        environment.setenv("GARANT_PORTAL_TOKEN", secrets.token_urlsafe(32))
        environment.setenv("GARANT_HOME", str(folder))
        environment.setenv("GARANT_SLA_URL", f"http://127.0.0.1:{CLOSED_PORT}")
        yield OutageServices(folder, stack, marked)
