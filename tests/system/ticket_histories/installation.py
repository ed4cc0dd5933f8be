"""Support, the SLA projection, the figures, billing's statements, console and portal in one process. Where
Kafka would carry events between them, `TicketServices.wait` does."""

from __future__ import annotations

import secrets
from contextlib import ExitStack, contextmanager
from datetime import date
from decimal import Decimal

import pytest
from msgspec.structs import replace
from sqlalchemy import select

from garant import events
from garant.client import STATUS, SUPPORT
from garant.events.codec import decode_event
from garant.terms import BUILT_IN, Allowances, FirstResponseTerms, LateCredit, Plan, Terms
from services.audit.budgets.api import account_budget_routes
from services.audit.figures.api import account_routes
from services.billing.api import build_api as build_billing
from services.billing.statements.api import statement_routes
from services.billing.statements.sources import Sources
from services.billing.subscriptions.store import record_event
from services.support.api import build_api as build_support
from services.support.consumer import TOPICS, ConsumedEvent, handle_events
from services.support.tables import ticket_events
from services.support.tickets.without_support import find_tickets_without_support, mark_without_support
from shared.topics import TOPIC_OF
from shared.web.api import add_portal_routes, new_api
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.stored_terms import store_terms
from tests.services.audit.kit.reported_story import Reported
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.seller import rules_with_seller
from tests.services.console.kit.console import CLOSED_PORT, answer_batches, new_console, sign_in
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import add_incidents
from tests.services.sla.kit.story import Story, instant, reasons, started
from tests.services.support.kit.basics import Inbox, support_database

FIRST_DAY = date(2026, 11, 1)
SUBSCRIPTIONS = {"A-1": "S-1", "B-1": "S-2"}
PEOPLE = {
    "A-1": ("anna@alpha.example", "aldo@alpha.example", "alix@alpha.example"),
    "B-1": ("bert@beta.example", "bibi@beta.example", "bodo@beta.example"),
}


def _times(*allowances):
    return FirstResponseTerms(Allowances(*allowances), Allowances(*allowances))


_SUPPORT = replace(
    BUILT_IN.support,
    late_credit=LateCredit(hours_of_fee=Decimal(24)),
    always_open=("down", "serious"),
    first_response=_times("1h", "2h", "nbd", None),
    resolution=_times("4h", "8h", "16h", None),
    news_grace_minutes=0,  # during the grace, only the console calls a ticket overdue
)
TERMS = Terms(
    BUILT_IN.zone,
    None,
    None,
    _SUPPORT,
    BUILT_IN.quota,
    plans={
        "Basic": Plan(quota=None),
        "Premium": Plan(
            support=replace(_SUPPORT, first_response=_times("30m", "1h", "4h", "nbd")),
            quota=replace(BUILT_IN.quota, chf_per_hour=Decimal(500)),
        ),
    },
)


class TicketServices:
    """The running services, with the customers of `SUBSCRIPTIONS` and their `PEOPLE`."""

    def __init__(self, folder, stack, now):
        self.clock = clock = SetClock()
        clock.now = instant(now)
        self.story = Story().at(f"{FIRST_DAY} 00:00")
        self.reported = Reported(self.story)
        self.billing = Billing(stack.enter_context(billing_database("sqlite", folder)), clock)
        engine = stack.enter_context(support_database("sqlite", folder))
        self.inbox = Inbox(engine, clock, portal_url="https://my.example", portal_tickets=True)
        self._sequence = self._emitted = self._offset = 0

        replica, rules = self.reported.replica, rules_with_seller(folder)
        status, months = answer_batches(new_api("status")), account_routes(replica, clock)
        add_portal_routes(status, months, account_budget_routes(replica, clock))
        add_incidents(status, self.story, replica, clock, folder)
        status.include_router(months)
        status.add_api_route("/measuring", lambda: {})
        status.add_api_route("/targets", lambda: [])
        billing = build_billing(self.billing.engine, rules, TOKEN, clock, list, list)
        support = build_support(engine, self.inbox.settings, TOKEN, clock, list, list)
        for name, api in {"status": status, "billing": billing, "support": support}.items():
            stack.enter_context(serve_api(api, name))
        subjects = PeerClient(SUPPORT.url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")
        sources = Sources(STATUS.url, lambda: TOKEN, subjects)
        billing.include_router(statement_routes(self.billing.engine, rules, sources, clock))

        for database in (engine, self.billing.engine):
            store_terms(database, TERMS)
        self.story.record(events.RulesCorrected(), events.terms_event("1", date(2000, 1, 1), False, TERMS))
        for account, subscription in SUBSCRIPTIONS.items():
            self.publish(started(subscription, account, (), "3650.00"))
            for address in PEOPLE[account]:
                contact = {"account": account, "addresses": [address], "language": "en"}
                SUPPORT.put(f"/contacts/{contact_id(address)}", contact)
        self.wait(0)
        self.console = new_console(folder, clock)
        sign_in(self.console)
        self.portals = {account: new_portal(account, clock=clock) for account in SUBSCRIPTIONS}

    def publish(self, event):
        """Gives all services an event about a subscription."""
        record_event(self.billing.engine, event, self.clock)
        self.story.record(event)
        self._give_to_support([event])

    def wait(self, ms):
        """Delivers all new events, and lets `ms` pass. The SLA service must reject none of them."""
        engine, c = self.inbox.engine, ticket_events.c
        with engine.connect() as connection:
            query = select(c.sequence, c.event).where(c.sequence > self._sequence).order_by(c.sequence)
            rows = connection.execute(query).all()
        self._sequence = max((row.sequence for row in rows), default=self._sequence)
        recorded = [decode_event(row.event.encode()) for row in rows]
        self.story.at(self.clock()).record(*recorded)
        self.clock.now += ms
        self.story.pass_time(self.clock())
        emitted, self._emitted = self.story.emitted[self._emitted :], len(self.story.emitted)
        assert reasons(emitted) == [], "the SLA service has rejected an event"
        self._give_to_support(recorded + emitted)
        for event in emitted:
            if isinstance(event, events.Credit):
                self.billing.book(event)
        for ticket in find_tickets_without_support(engine, self.clock()):
            mark_without_support(engine, self.inbox.settings, ticket, self.clock)
        self.reported.follow()

    def _give_to_support(self, published):
        consumed = []
        for event in published:
            if (topic := TOPIC_OF[type(event)]) in TOPICS:
                self._offset += 1
                consumed.append(ConsumedEvent(topic, 0, self._offset, event, self.clock()))
        handle_events(self.inbox.engine, self.inbox.settings, consumed, self.clock)


def contact_id(address):
    return address.partition("@")[0]


@contextmanager
def running_installation(folder, now):
    """An `TicketServices` in `folder` at the local time `now`. The environment names its services."""
    with ExitStack() as stack:
        environment = stack.enter_context(pytest.MonkeyPatch.context())
        environment.setenv("GARANT_PORTAL_TOKEN", secrets.token_urlsafe(32))
        environment.setenv("GARANT_HOME", str(folder))
        environment.setenv("GARANT_SLA_URL", f"http://127.0.0.1:{CLOSED_PORT}")
        yield TicketServices(folder, stack, now)
