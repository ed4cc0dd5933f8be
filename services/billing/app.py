"""The billing service: its HTTP API, its consumer, the event outbox and the loop that issues invoices.

At startup it reads the terms, and books any events that Kafka has but the database has lost. After that it
also works while Kafka is unreachable: events wait in the outbox, and invoices are still issued.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

import structlog
from fastapi import FastAPI
from msgspec import structs
from sqlalchemy import Engine
from starlette.types import Receive, Scope, Send

from services.billing import metrics
from services.billing.api import build_api
from services.billing.backlog import Backlog, read_backlog
from services.billing.consumer import CREDITS_ONLY_TOPICS, TOPICS, subscribe
from services.billing.credits.api.goodwill import goodwill_routes
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.holds.terms_choice import TermsChoice, keep_terms_if_paid
from services.billing.credits.holds.unconfirmed import OutageCheck
from services.billing.credits.roll_forward.api import roll_forward_routes
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.issuer_times import note_issuer
from services.billing.customers.seller.jobs import IbanWatch
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.customers.send_names import keep_sending_names
from services.billing.gauges import update_ledger_gauges, update_outbox_gauges
from services.billing.imports.contact_queue import keep_sending_contacts
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.emails import send_invoice_emails
from services.billing.invoices.issue import issue_due_invoices
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.invoices.write_offs import write_off_credits
from services.billing.restore.database import restore_at_start
from services.billing.restore.hold import guard_writes, note_lost_numbers
from services.billing.restore.invoices import UNCONFIRMED, is_restore_unconfirmed
from services.billing.restore.startup_gate import StartupGate
from services.billing.restore_watch import describe_database
from services.billing.runtime.change_cache import ChangeCache
from services.billing.runtime.clock_jumps import check_clock, read_clock_jump
from services.billing.runtime.rounds import run_round
from services.billing.runtime.work_poller import WorkPoller
from services.billing.settings import STATUS_TOKEN, SUPPORT_TOKEN, TOKEN, BillingSettings
from services.billing.statements.api import statement_routes
from services.billing.statements.emails.jobs import send_customer_emails
from services.billing.statements.sources import Sources
from services.billing.summaries import renew_summaries
from services.billing.tables import (
    BILLING_DATABASE,
    BRANDS,
    CREDIT_OUTBOX,
    EVENT_OUTBOX,
    invoice_emails,
    terms_records,
)
from services.billing.transfers.batches.store import refuse_open_batches
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.connectors.registry import open_connector
from services.billing.transfers.connectors.upserting import Upserting
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from services.billing.transfers.schedule import update_transfers
from services.billing.transfers.webhook_upserts import decide_webhook_upserts
from shared.database import (
    TRANSFERRING_CREDITS,
    Clock,
    open_engine,
    read_transaction,
    wall_clock,
    write_transaction,
)
from shared.database.event_outbox import publish_outbox
from shared.database.leader_election import leadership
from shared.database.long_lists import MAX_IN_QUERY
from shared.database.queues import run_queue
from shared.database.write_guard import WriteGuard
from shared.kafka.connection import KafkaConnection
from shared.restore.new_database import NewDatabaseGate
from shared.restore.watch import RestoreWatch
from shared.runtime.metrics import update_lag
from shared.security.tokens import caller_token, service_token
from shared.service.health import Heartbeat, check_port
from shared.service.service_runner import run_service
from shared.settings import DatabaseSettings, KafkaSettings
from shared.terms.follower import TermsFollower
from shared.topics import Topic
from shared.web.api import add_portal_routes, guarded
from shared.web.peer_client import PeerClient

log = structlog.get_logger()

_UPDATE_GAUGES_EVERY_S = 15.0
"""The interval between gauge updates. It matches the Helm chart's scrape interval for Prometheus."""


async def serve(
    settings: BillingSettings, kafka: KafkaSettings, home: Path, clock: Clock = wall_clock
) -> None:
    """Runs billing until SIGTERM or SIGINT. If one of its tasks fails, raises that task's exception.

    Also raises DatabaseUnusable, DatabaseReplaced, PortTaken, BrokerUnreachable and TopicMismatch.
    """
    check_port(settings.host, settings.port, "GARANT_BILLING_PORT")
    engine = open_engine(settings.engine_url(home), BILLING_DATABASE)
    with ExitStack() as locks:
        locks.callback(engine.dispose)
        database = NewDatabaseGate(kafka, engine, BILLING_DATABASE, locks)
        if not await database.open_serving((settings.host, settings.port), DatabaseSettings().wait_s):
            return
        guard = await asyncio.to_thread(guard_writes, engine, home)
        try:
            await _run(settings, kafka, engine, guard, home, clock)
        except Exception:
            guard.save_numbers()
            raise


async def _run(
    settings: BillingSettings,
    kafka: KafkaSettings,
    engine: Engine,
    guard: WriteGuard,
    home: Path,
    clock: Clock,
) -> None:
    connector = open_connector(settings.invoiced_by)  # first, because its settings may be wrong
    token = service_token(TOKEN, settings.token, home)
    support = PeerClient(
        settings.support_url,
        partial(caller_token, SUPPORT_TOKEN, settings.support_token, home),
        "GARANT_BILLING_SUPPORT",
    )
    status_token = partial(caller_token, STATUS_TOKEN, settings.status_token, home)
    sources = Sources(settings.status_url, status_token, support)
    status = PeerClient(settings.status_url.rstrip("/"), status_token, "GARANT_BILLING_STATUS", "status")
    outages = OutageCheck(engine, status, clock)
    heartbeat, connection = Heartbeat("consumer"), KafkaConnection(kafka, "billing")
    topics = CREDITS_ONLY_TOPICS if settings.rules.credits_only else TOPICS
    choice = TermsChoice(engine, support, clock)
    terms = TermsFollower(connection, engine, terms_records, settings.set_zone, choice.review)
    gate = StartupGate(kafka, engine)

    def current() -> BillingSettings:
        return settings.in_zone(terms.zone)

    rules = _CurrentRules(engine, current)
    await asyncio.to_thread(rules.refresh)
    watched = describe_database(engine, lambda: current().rules, support, clock)
    restores = RestoreWatch(kafka, engine, watched, clock, gate.is_open)

    subscriber = subscribe(
        connection, engine, clock, heartbeat.busy, lambda: current().limits, topics, outages
    )

    def copy_profile() -> None:
        BRANDS.copy(engine, support)
        choice.copy()

    @lru_cache(maxsize=1)  # routes keep their rules, so they are built again for another zone or issuer
    def api_in(zone: str, _credits_only: bool) -> FastAPI:
        local = settings.in_zone(zone)
        api = build_api(
            engine,
            rules(),
            token,
            clock,
            heartbeat.stuck,
            lambda: connection.problems(subscriber),
            connector,
            partitions=kafka.partitions(EVENT_OUTBOX.topic),
            on_switch=rules.refresh,
            copy_profile=copy_profile,
            why_unchecked=lambda: outages.problem,
            is_started=gate.is_open,
            support=support,
        )
        for build_routes in (limit_preview_routes, goodwill_routes):
            api.include_router(build_routes(engine, local.limits, clock), dependencies=guarded(TOKEN, token))
        api.include_router(roll_forward_routes(engine, status, clock), dependencies=guarded(TOKEN, token))
        statements = statement_routes(engine, rules(), sources, clock)
        api.include_router(statements, dependencies=guarded(TOKEN, token))
        add_portal_routes(api, statements)
        return api

    async def api(scope: Scope, receive: Receive, send: Send) -> None:
        await api_in(terms.zone, rules.credits_only)(scope, receive, send)

    def catch_up() -> None:
        terms.catch_up()
        note_lost_numbers(engine, guard, current().rules, clock())
        restore_at_start(kafka, engine, current(), clock)
        if settings.invoiced_by != "webhook" or settings.webhook_upserts is not None:  # or the leader decides
            decide_webhook_upserts(engine, settings.invoiced_by, settings.webhook_upserts)
        keep_terms_if_paid(engine, credits_only=rules.credits_only)  # a restore can bring payments back
        choice.start()
        if not rules.credits_only:
            with read_transaction(engine) as database:
                refuse_open_batches(database, "settle or cancel it with GARANT_BILLING_INVOICED_BY=api first")
        with write_transaction(engine) as database:
            note_issuer(database, clock(), credits_only=rules.credits_only)

    async def start() -> None:
        await outages.ask()  # a restored database may not know of a monitor yet
        await restores.compared.wait()
        await gate.open_after(catch_up)

    async def lift_holds() -> None:
        beat = partial(heartbeat.beat, "unconfirmed credits")
        await gate.wait(beat)
        await outages.run(beat)

    async def email_invoices(beat: Callable[[], None], wait: Callable[[], Awaitable[None]]) -> None:
        await restores.wait(beat)
        await send_invoice_emails(engine, support, beat, wait)

    api_in(terms.zone, rules.credits_only)  # ahead of the first request
    ibans = IbanWatch(engine, rules, support, status, clock)
    poller = WorkPoller(engine)
    tasks = {
        "write guard": guard.watch(),
        "poller": poller.run(),
        "restores": restores.run(),
        "consumer": connection.run(start),
        "unconfirmed credits": lift_holds(),
        "terms": terms.run(),
        "terms choice": choice.follow(partial(heartbeat.beat, "terms choice")),
        "contacts": keep_sending_contacts(engine, support, clock, partial(heartbeat.beat, "contacts")),
        "names": keep_sending_names(engine, support, partial(heartbeat.beat, "names")),
        "invoices": _issue_invoices(rules, gate, engine, clock, partial(heartbeat.beat, "invoices")),
        "customer emails": send_customer_emails(
            engine, current, sources, gate, clock, partial(heartbeat.beat, "customer emails")
        ),
        "brand": BRANDS.follow(engine, support, partial(heartbeat.beat, "brand")),
        "ibans": ibans.run(partial(heartbeat.beat, "ibans")),
        "gauges": _update_gauges(kafka, engine, subscriber, CREDITS_ONLY_TOPICS, clock, heartbeat),
    }
    if settings.email_invoices:
        beat, email = partial(heartbeat.beat, "invoice emails"), invoice_emails.c
        wait = poller.watch(email.number, email.sent_at.is_(None), email.problem.is_(None))
        tasks["invoice emails"] = email_invoices(beat, wait)
    for name, outbox in (("outbox", EVENT_OUTBOX), ("credit events", CREDIT_OUTBOX)):
        beat = partial(heartbeat.beat, name)
        wait = poller.watch(outbox.outbox_table.c.sequence, outbox.outbox_table.c.sent_at.is_(None))
        tasks[name] = publish_outbox(connection, engine, outbox, metrics.PUBLISHED, clock, beat, wait)
    if rules.credits_only or not settings.rules.is_issuer_fixed:
        beat = partial(heartbeat.beat, "credit transfers")
        tasks["credit transfers"] = _transfer_credits(rules, gate, engine, connector, clock, beat)
    if settings.invoiced_by == "stripe":
        from services.billing.stripe_sync.jobs import follow_stripe  # only its users load Stripe's library

        beat, partitions = partial(heartbeat.beat, "stripe"), kafka.partitions(EVENT_OUTBOX.topic)
        tasks["stripe"] = follow_stripe(engine, gate, lambda: terms.zone, clock, partitions, beat)
    await run_service(BILLING_DATABASE, gate.guard(api), (settings.host, settings.port), tasks, connection)


class _CurrentRules:
    """A callable that returns the current invoicing rules. Staff can switch who issues the invoices, and this
    instance sees that choice only after its next `refresh`."""

    def __init__(self, engine: Engine, settings: Callable[[], BillingSettings]) -> None:
        self._engine, self.settings, self.credits_only = engine, settings, False

    def __call__(self) -> InvoicingRules:
        return structs.replace(self.settings().rules, credits_only=self.credits_only)

    def refresh(self) -> None:
        with read_transaction(self._engine) as connection:
            self.credits_only = with_chosen_issuer(connection, self.settings().rules).credits_only


async def _issue_invoices(
    rules: _CurrentRules,
    gate: StartupGate,
    engine: Engine,
    clock: Clock,
    beat: Callable[[], None],
) -> None:
    await gate.wait(beat)
    # A quiet period may have run out while billing was stopped, with the next change waiting on Kafka. So the
    # first round issues nothing, and leaves the consumer time to book that change.
    cache, may_issue = ChangeCache[Backlog](), not rules().quiet_minutes
    while True:
        settings = rules.settings()
        await asyncio.to_thread(rules.refresh)
        await asyncio.to_thread(renew_summaries, engine, rules(), clock)
        await asyncio.to_thread(check_clock, engine, clock, settings.clock_jump_hours)
        issue, may_issue = may_issue and settings.issue_invoices, True
        await run_round(partial(issue_and_update_gauges, engine, rules(), clock, issue, cache=cache), beat)
        beat()
        await asyncio.sleep(settings.issue_every_s)


async def _transfer_credits(
    rules: _CurrentRules,
    gate: StartupGate,
    engine: Engine,
    connector: Connector | None,
    clock: Clock,
    beat: Callable[[], None],
) -> None:
    """Transfers credits to the external billing system. On PostgreSQL, one instance at a time does so."""
    await gate.wait(beat)
    every_s, cache = rules.settings().issue_every_s, ChangeCache[list[str]]()

    async def work() -> None:
        settings = rules.settings()
        await asyncio.to_thread(rules.refresh)
        if not await asyncio.to_thread(check_clock, engine, clock, settings.clock_jump_hours):
            return
        if rules.credits_only:
            await run_round(partial(plan_transfers, engine, clock, cache, upserts=upserts), beat)
        if connector is not None:
            transfer = partial(transfer_credits, engine, connector, settings.zone, clock)
            await run_round(partial(transfer, quiet_minutes=settings.quiet_minutes), beat)
        beat()  # a slow last step plus the pause after it could outlast the liveness check

    while not rules.credits_only:
        beat()
        await asyncio.sleep(every_s)
    async with leadership(engine, TRANSFERRING_CREDITS, every_s, beat):
        # Decide only now: until this instance leads, one of an earlier release may make the first call.
        settings = rules.settings()
        decide = partial(decide_webhook_upserts, engine, settings.invoiced_by, settings.webhook_upserts)
        upserts = settings.upserts(await asyncio.to_thread(decide))
        await asyncio.sleep(every_s if rules().quiet_minutes else 0)  # see `_issue_invoices`
        if connector is not None and upserts:
            connector = Upserting(connector)
            # Each start sends the open lines again.
            await asyncio.to_thread(update_transfers, engine, next_attempt_at=clock())
        await run_queue(
            "billing.transfers", work, beat, lambda: asyncio.sleep(rules.settings().issue_every_s)
        )


def issue_and_update_gauges(
    engine: Engine,
    rules: InvoicingRules,
    clock: Clock,
    issue: bool = True,
    beat: Callable[[], None] = lambda: None,
    cache: ChangeCache[Backlog] | None = None,
) -> list[str]:
    """Issues the due invoices and credit notes, updates the ledger's gauges, and returns the new documents'
    numbers. Issues nothing if `issue` is false or the clock has jumped. Calls `beat` before each document.
    `cache` keeps the backlog between calls."""
    cache, now = cache or ChangeCache(), clock()
    with read_transaction(engine) as connection:
        backlog = read_backlog(connection, rules, now, cache)
        is_unconfirmed = is_restore_unconfirmed(connection)
        has_jumped = read_clock_jump(connection, now, rules.clock_jump_hours)
    issue = issue and not has_jumped
    if not is_unconfirmed and not has_jumped:
        write_off_credits(engine, backlog.to_write_off, rules, clock, beat)
    numbers: list[str] = []
    blocked = to_approve = due = 0
    for start in range(0, len(backlog.to_invoice), MAX_IN_QUERY):  # all at once would not fit in memory
        with read_transaction(engine) as connection:
            page = backlog.to_invoice[start : start + MAX_IN_QUERY]
            pending = list_pending_invoices(connection, rules, now, among=page)
        blocked += sum(is_unconfirmed or one.blocked_by is not None for one in pending)
        to_approve += sum(one.needs_approval for one in pending)
        due += sum(one.is_due(now) for one in pending)
        if issue and not is_unconfirmed:
            numbers += issue_due_invoices(engine, pending, rules, clock, beat)
    if is_unconfirmed:
        log.error("billing.invoice.blocked", reason=UNCONFIRMED)
    elif issue:
        # A subscription's last invoice may have left credit over.
        numbers += issue_credit_notes(engine, rules, clock, beat, None if numbers else backlog.to_refund)
    metrics.INVOICES.inc(len(numbers))
    metrics.INVOICES_BLOCKED.set(blocked)
    metrics.SUBSCRIPTIONS_TO_APPROVE.set(to_approve)
    with read_transaction(engine) as connection:
        if numbers or due or backlog.to_write_off:
            backlog = read_backlog(connection, rules, clock(), cache)
        update_ledger_gauges(connection, clock(), figures=backlog.figures)
    return numbers


async def _update_gauges(
    kafka: KafkaSettings,
    engine: Engine,
    subscriber: Any,
    topics: tuple[Topic, ...],
    clock: Clock,
    heartbeat: Heartbeat,
) -> None:
    while True:
        await asyncio.to_thread(update_outbox_gauges, engine, clock())
        await update_lag(metrics.LAG, subscriber, kafka, topics)
        heartbeat.beat("gauges")
        await asyncio.sleep(_UPDATE_GAUGES_EVERY_S)
