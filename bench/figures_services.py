"""Billing and the status service of a vendor with a year of history, in this process and without Kafka.

Billing's database is that of `billing_history.py`, and the journal has its subscriptions. A shared server has
an outage of 50 minutes each week; of servers of their own, another hundredth has one each week.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from heapq import merge
from itertools import count
from operator import itemgetter
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from fastapi import FastAPI
from prometheus_client import REGISTRY
from sqlalchemy import Engine, func, select, update
from starlette.requests import Request
from starlette.responses import JSONResponse

from bench.billing_history import ORIGINALS, copy_originals, write_originals
from garant import events
from garant.client import STATUS, SUPPORT
from garant.events.codec import decode_event, encode, encode_entry
from garant.time import DAY, HOUR, MINUTE, Instant
from services.audit.budgets.api import account_budget_routes, budget_routes
from services.audit.budgets.budget_book import BudgetBook
from services.audit.events.api import event_routes
from services.audit.figures.api import account_routes, late_fact_routes
from services.audit.replay.replica import JournalReplica
from services.audit.reports.api import report_routes
from services.audit.reports.past_reports import PastReports
from services.audit.reports.report_store import ReportStore
from services.audit.verdicts.api import verdict_routes
from services.billing.api import build_api as build_billing
from services.billing.credits.api.goodwill import goodwill_routes
from services.billing.settings import BillingSettings
from services.billing.statements.api import statement_routes
from services.billing.statements.sources import Sources
from services.billing.tables import subscription_events
from services.sla.app import target_states
from services.sla.runtime.journal import KafkaJournal
from services.status.api import build_api as build_status
from services.status.page.history.projection import PageProjection
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.registry.locations.api import location_routes
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.targets.api import target_routes
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.measuring import measuring_routes
from services.status.registry.targets.target_view import TargetViews
from services.status.registry.terms.api import terms_routes
from services.status.registry.unconfirmed.api import unconfirmed_routes
from services.status.registry.unconfirmed.disagreements import disagreement_routes
from services.status.registry.unconfirmed.watch import MonitorWatch
from services.status.runtime.event_publisher import EventPublisher
from services.status.settings import DATABASE
from shared.database import read_transaction, write_transaction
from shared.locations.heard import HeardLocations
from shared.settings import KafkaSettings
from shared.topics import TOPIC_OF, UPTIME_CHANGES
from shared.web.api import add_health, add_portal_routes, new_api
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.services.status.kit.projected_page import SILENT_AFTER, page_config

_WEEKS = 57
_TICKETS_EACH = 3
_TARGETS_A_RECORD = 1_000
_SEVERITIES: tuple[events.Severity, ...] = ("down", "serious", "moderate", "limited")
_CHECKS, _LOCATIONS = (events.Check("icmp", required=True),), ("zurich", "geneva", "lugano")

Timed = Iterator[tuple[int, events.Event]]


def fill_billing(engine: Engine, folder: Path, customers: int) -> None:
    """All depend on the target `app`."""
    write_originals(folder / "originals.db", BillingSettings())
    copy_originals(folder / "originals.db", engine, customers // ORIGINALS)


def give_each_a_server(engine: Engine) -> None:
    """Rewrites the events in billing's SQLite database, which is far quicker than to fill another."""
    trigger = "subscription_events_no_update"
    with write_transaction(engine) as connection:
        run = connection.exec_driver_sql
        definition = run("SELECT sql FROM sqlite_master WHERE name = ?", (trigger,)).scalar_one()
        run(f"DROP TRIGGER {trigger}")
        c = subscription_events.c
        own = func.replace(c.event, '"app"', '"server-' + c.subscription + '"')
        connection.execute(update(subscription_events).values(event=own))
        run(definition)


class Services:
    """They answer until `stack` is closed, and the environment names them."""

    def __init__(self, stack: ExitStack, folder: Path, clock: SetClock, billing: Engine) -> None:
        self.clock, self._offsets = clock, count()
        stored = self._serve_billing(stack, billing)
        self.started = sorted(
            (one for one in stored if isinstance(one, events.SubscriptionStarted)),
            key=lambda one: one.account,
        )
        self.targets = sorted({one.targets[0] for one in self.started})
        self.replica = JournalReplica()
        self.report, self.budgets = ReportStore(self.replica), BudgetBook(self.replica)
        self.projection = PageProjection(page_config({"app": self.targets[:1]}), clock(), SILENT_AFTER)
        began = clock() - _WEEKS * 7 * DAY
        for at, event in merge(
            ((began, one) for one in stored), self._probes(began), self._tickets(), key=itemgetter(0)
        ):
            self.record(at, event)
        self.replica.problem = None
        for name in self.targets:
            self.projection.note_declaration(
                events.TargetDeclared(name, name, 60, _CHECKS, _LOCATIONS, 3, 3, Instant(began))
            )
        engine = stack.enter_context(migrated_database("sqlite", folder, DATABASE))
        stack.enter_context(serve_api(self._status_api(engine), "status"))
        stack.enter_context(serve_api(self._sla_api(began), "sla"))

    def record(self, at: int, event: events.Event) -> None:
        offset, data = next(self._offsets), encode(event)
        self.replica.apply(0, offset, encode_entry(at, data, None))
        if TOPIC_OF[type(event)] is UPTIME_CHANGES:
            self.projection.apply(UPTIME_CHANGES, 0, offset, data)

    def go_down(self, targets: Sequence[str], minutes: int) -> None:
        """They fail now, and so many minutes pass."""
        for at, event in _states(self.clock(), targets, "down"):
            self.record(at, event)
        self.clock.now += minutes * MINUTE
        for at, event in self._reports(self.clock()):
            self.record(at, event)

    def _serve_billing(self, stack: ExitStack, engine: Engine) -> list[Any]:
        """Returns the events of its subscriptions."""
        settings = BillingSettings()
        support = PeerClient(SUPPORT.url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")
        sources = Sources(STATUS.url, lambda: TOKEN, support)
        api = build_billing(engine, settings.rules, TOKEN, self.clock, list, list)
        statements = statement_routes(engine, settings.rules, sources, self.clock)
        api.include_router(statements)
        api.include_router(goodwill_routes(engine, settings.limits, self.clock))
        add_portal_routes(api, statements)
        stack.enter_context(serve_api(api, "billing"))
        c = subscription_events.c
        with read_transaction(engine) as connection:
            stored = connection.scalars(select(c.event).order_by(c.sequence))
            return [decode_event(one.encode()) for one in stored]

    def _probes(self, began: int) -> Timed:
        yield from _states(began, self.targets, "up")
        for week in range(1, _WEEKS):
            at, failing = began + week * 7 * DAY, self.targets[week::100] or self.targets[:1]
            yield from _states(at, failing, "down")
            yield from _states(at + 50 * MINUTE, failing, "up")
            if week % 4 == 0:  # hourly reports would give the same figures, only later
                yield from self._reports(at + HOUR)
        yield from self._reports(self.clock())

    def _reports(self, at: int) -> Timed:
        for start in range(0, len(self.targets), _TARGETS_A_RECORD):
            yield (
                at,
                events.TargetsObserved(tuple(self.targets[start : start + _TARGETS_A_RECORD]), Instant(at)),
            )

    def _tickets(self) -> Timed:
        total = _TICKETS_EACH * len(self.started)
        for number in range(1, total + 1):
            at = self.clock() - HOUR - 330 * DAY * (total - number) // total
            whose, ticket = self.started[number % len(self.started)], f"T-{number:06d}"
            received_at = Instant(at - (30 * HOUR if number % 11 == 0 else 10 * MINUTE))
            account, severity = whose.account, _SEVERITIES[number % 7 % 4]
            yield (
                at,
                events.TicketOpened(account, whose.subscription, ticket, severity, "account", received_at),
            )
            yield at, events.FirstResponseSent(account, ticket, Instant(at))
            yield at, events.WorkLogged(account, ticket, "1", 15 + number % 60, Instant(at))

    def _status_api(self, engine: Engine) -> FastAPI:
        clock, projection, kafka = self.clock, self.projection, KafkaSettings()
        results, publisher = (
            LatestResults(kafka, clock, projection.note_declaration),
            EventPublisher(kafka, clock),
        )
        views = TargetViews(projection, results, SILENT_AFTER)
        locations = LocationViews(projection, HeardLocations(kafka, "bench"))
        consumer: Any = SimpleNamespace(check_caught_up=lambda: None)  # `record` applies events at once
        of_accounts = account_routes(self.replica, clock), account_budget_routes(self.replica, clock)
        routes = (
            target_routes(projection, views, results, publisher, clock),
            location_routes(projection, locations, views, results, publisher, "", clock),
            disagreement_routes(engine, projection, clock),
            unconfirmed_routes(
                consumer, self.replica, MonitorWatch(engine, projection, results, clock), clock
            ),
            terms_routes(engine, projection, publisher, PeerClient(SUPPORT.url, lambda: TOKEN, ""), clock),
            measuring_routes(projection, views, clock),
            report_routes(self.report, PastReports(KafkaJournal(kafka), self.replica), clock),
            budget_routes(self.budgets),
            late_fact_routes(self.replica),
            event_routes(self.replica),
            verdict_routes(self.replica, kafka, clock),
            *of_accounts,
        )
        api = build_status(
            engine, TOKEN, clock, lambda: projection.config, AddressRules(), list, list, routes
        )
        add_portal_routes(api, *of_accounts)
        return api

    def _sla_api(self, began: int) -> FastAPI:
        """The SLA service's own answer, from a stand-in for its worker."""
        state = SimpleNamespace(status=SimpleNamespace(state="up", last_decided_slot=self.clock()))
        partition = SimpleNamespace(
            states=dict.fromkeys(self.targets, state), changed_at=dict.fromkeys(self.targets, began)
        )
        worker: Any = SimpleNamespace(partitions={0: partition})

        async def answer(request: Request) -> JSONResponse:
            query = request.query_params
            return JSONResponse(target_states(worker, query.get("state"), query.getlist("target")))

        api = new_api("sla")
        add_health(api, list, list, REGISTRY)
        api.add_route("/targets", answer)
        return api


def _states(at: int, targets: Sequence[str], state: events.State) -> Timed:
    return ((at, events.TargetStateChanged(one, Instant(at), state, Instant(at), ())) for one in targets)
