"""The status service's process: it reads events, writes the pages, serves the staff API and notifies
subscribers, until one of these parts fails or it is asked to stop. Another process serves the public.

Kafka, the database and the support service may each be unreachable, even at the start. The existing pages are
then still served, and show how current they are.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import structlog
from kafka.errors import KafkaError
from sqlalchemy import Engine
from sqlalchemy.exc import DBAPIError, OperationalError
from starlette.types import ASGIApp

from garant.errors import OperatorError, Unavailable
from services.audit.budgets.api import account_budget_routes, budget_routes, keep_budgets
from services.audit.budgets.budget_book import BudgetBook
from services.audit.evidence.api import evidence_routes, portal_evidence_routes
from services.audit.evidence.builder import EvidenceBuilder
from services.audit.figures.api import account_routes, consequence_routes, late_fact_routes
from services.audit.figures.expected_api import expected_credit_routes
from services.audit.replay.follow_journal import follow_journal
from services.audit.replay.replica import JournalReplica
from services.audit.reports.api import keep_report_ready, report_routes
from services.audit.reports.report_store import ReportStore
from services.status.alerts.api import alert_routes
from services.status.alerts.conditions.jobs import ConditionRounds
from services.status.alerts.delivery import deliver_alerts
from services.status.alerts.dispatch import AlertDispatcher
from services.status.api import build_api, only_when
from services.status.gauges import keep_gauges
from services.status.impact.api import impact_routes
from services.status.impact.portal_api import own_incident_routes
from services.status.impact.report_outages import report_outages
from services.status.page.api import preview_routes
from services.status.page.content.config import PageConfig, load_last_good
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.snapshot import follow_decisions, open_projection
from services.status.page.history.target_name import name_of_target
from services.status.page.origin import PageFeed, serve_origin
from services.status.page.scopes import keep_scopes
from services.status.page.server.listening import listen
from services.status.page.server_process import run_public_process, wait_for_port
from services.status.page.signing_keys.signer import Signer
from services.status.page.subscribers.audience import audience_routes
from services.status.page.subscribers.customer_posts import find_parts
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.forms import build_forms
from services.status.page.subscribers.notification_delivery import (
    deliver_customer_posts,
    deliver_notifications,
)
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.page.subscribers.webhooks.delivery import deliver_calls
from services.status.page.text_watcher import TextWatcher
from services.status.page.writer import PageWriter
from services.status.registry.activity import record_published
from services.status.registry.locations.api import location_routes
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.locations.receiver_marker import keep_receiver_marker
from services.status.registry.maintenance.api import maintenance_routes
from services.status.registry.targets.api import target_routes
from services.status.registry.targets.declared_targets import keep_declared_targets
from services.status.registry.targets.exclusions import exclusion_routes
from services.status.registry.targets.in_use import check_unused
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.measuring import measuring_routes
from services.status.registry.targets.reference_hosts import needs_reference_hosts
from services.status.registry.targets.target_view import TargetViews
from services.status.registry.terms.api import terms_routes
from services.status.registry.turns import PublishingTurns
from services.status.registry.unconfirmed.api import unconfirmed_routes
from services.status.registry.unconfirmed.disagreements import disagreement_routes, interval_of
from services.status.registry.unconfirmed.downtime import ReportedSpan
from services.status.registry.unconfirmed.watch import MonitorWatch
from services.status.restore_watch import describe_database
from services.status.runtime.cancellation import heed_cancellation
from services.status.runtime.event_publisher import EventPublisher
from services.status.runtime.short_collections import short_collections
from services.status.runtime.side_tasks import despite_faults
from services.status.settings import DATABASE, SUPPORT_TOKEN, TOKEN, StatusSettings
from services.status.tables import BRANDS
from shared.database import (
    Clock,
    DatabaseUnusable,
    database_message,
    open_engine,
    wall_clock,
)
from shared.locations.heard import HeardLocations
from shared.restore.new_database import NewDatabaseGate
from shared.restore.watch import RestoreWatch
from shared.security.private_files import make_private_folder
from shared.security.tokens import caller_token, service_token
from shared.service.health import Heartbeat, PortTaken, check_port
from shared.service.service_runner import Task, run_service
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS
from shared.web.api import add_conditions, add_portal_routes
from shared.web.peer_client import PeerClient

log = structlog.get_logger()

_DATABASE_RETRY_S, _KEYS_RETRY_S = 2.0, 10.0


async def serve(
    settings: StatusSettings, kafka: KafkaSettings, home: Path, clock: Clock = wall_clock
) -> None:
    """Runs the status service until SIGTERM or SIGINT. An exception in any part ends the whole process.

    Raises ConfigurationInvalid, DatabaseUnusable, PortTaken, PublicProcessFailed.
    """
    config = load_last_good(settings.config, home)
    if config.mistakes:
        log.error("status.config.refused", mistakes=config.mistakes)
    config = config.model_copy(update={"url": config.url or settings.public_url})
    _check_ports(settings)
    await asyncio.to_thread(make_private_folder, home)
    await asyncio.to_thread(settings.folder_path(home).mkdir, parents=True, exist_ok=True)
    engine = open_engine(settings.engine_url(home), DATABASE)
    with ExitStack() as locks, short_collections():
        gate = NewDatabaseGate(kafka, engine, DATABASE, locks)
        await _run(settings, config, kafka, engine, gate, home, clock)
    engine.dispose()


def _check_ports(settings: StatusSettings) -> None:
    if settings.origin_port is None:
        wait_for_port(settings.host, settings.port, "GARANT_STATUS_PORT")
    check_port(settings.api_host, settings.api_port, "GARANT_STATUS_API_PORT")
    if settings.origin_port == settings.api_port:
        raise PortTaken(
            "GARANT_STATUS_ORIGIN_PORT is the port of the staff's API. Choose another, like 28089."
        )
    if settings.origin_port is not None:
        check_port(settings.api_host, settings.origin_port, "GARANT_STATUS_ORIGIN_PORT")


async def _run(
    settings: StatusSettings,
    config: PageConfig,
    kafka: KafkaSettings,
    engine: Engine,
    gate: NewDatabaseGate,
    home: Path,
    clock: Clock,
) -> None:
    heartbeat, database_ready = Heartbeat("consumer"), asyncio.Event()
    folder, snapshot = settings.folder_path(home).absolute(), settings.snapshot_path(home)
    projection = open_projection(config, snapshot, clock(), settings.silent_after_ms)
    consumer = EventConsumer(kafka, projection, snapshot, settings.save_every_s, clock)
    written = TextWatcher(home / "status.texts")
    results = LatestResults(
        kafka, clock, projection.note_declaration, lambda one: interval_of(projection.state, one)
    )
    monitors = MonitorWatch(engine, projection, results, clock)

    def has_page() -> bool:
        """A page that was written while the database was empty must not replace the public copies."""
        return writer.has_page and (writer.has_texts or not gate.condition)

    feed: PageFeed = PageFeed(folder, has_page)
    writer = PageWriter(
        projection, consumer, written, folder, clock, monitors.mark_breaches, feed.note_change
    )
    ca_file = None if settings.webhook_ca_file is None else str(settings.webhook_ca_file)
    rules = AddressRules(
        settings.webhook_allow_http,
        settings.webhook_allow_private,
        ca_file,
        private_hosts=settings.private_hosts,
    )

    def problems() -> list[str]:
        found = consumer.problems()
        if not found and not consumer.caught_up:
            found = ["events from Kafka are still being read"]
        if written.database_away:
            found.append("the database does not answer: see GARANT_STATUS_DATABASE_URL")
        return [*found, writer.failure] if writer.failure else found

    def is_up_to_date() -> bool:
        return consumer.caught_up and projection.consumed_until is None

    def lacks_page() -> list[str]:
        return [] if has_page() else problems() or ["the first page is being written"]

    token = service_token(TOKEN, settings.token, home)
    turns = PublishingTurns(consumer, engine, lambda: written.database_away)
    events = EventPublisher(kafka, clock, turns.take)
    views = TargetViews(projection, results, settings.silent_after_ms)
    locations = LocationViews(projection, HeardLocations(kafka, "garant-status-locations"))
    replica = JournalReplica()
    report = ReportStore(replica)
    budgets = BudgetBook(replica)
    signer = Signer(engine, clock, settings.signing_key_file, kafka)
    builder = EvidenceBuilder(kafka, replica)
    support = PeerClient(
        settings.support_url,
        partial(caller_token, SUPPORT_TOKEN, settings.support_token, home),
        "GARANT_STATUS_SUPPORT",
    )

    def name_target(target: str) -> str:
        return name_of_target(projection.state, target)

    def is_gone(target: str) -> bool:
        return target in projection.state.targets and projection.state.targets[target].is_gone

    async def read_spans(signed: bool = False) -> list[ReportedSpan]:
        if signed:  # A signed statement is permanent, so it waits for fresh data. A page need not.
            consumer.check_caught_up()
            await monitors.read_spans()
        return monitors.spans_until_now()

    exclusions = exclusion_routes(projection, views, replica, events, clock)
    targets = target_routes(projection, views, results, events, clock, partial(check_unused, replica))
    needs_references = partial(needs_reference_hosts, projection, results)
    more_routes = (
        only_when(consumer.check_caught_up, exclusions),
        only_when(consumer.check_caught_up, targets),
        only_when(
            consumer.check_caught_up,
            location_routes(projection, locations, views, results, events, settings.receiver_url, clock),
        ),
        only_when(
            consumer.check_caught_up, maintenance_routes(engine, projection, written, replica, events, clock)
        ),
        only_when(
            partial(consumer.check_caught_up, TERMS_EVENTS),
            terms_routes(engine, projection, events, support, clock),
        ),
        only_when(consumer.check_caught_up, measuring_routes(projection, views, clock, needs_references)),
        preview_routes(engine, projection, lambda: writer.site, clock),
        account_routes(replica, clock, signer, name_target, read_spans, is_gone),
        unconfirmed_routes(consumer, replica, monitors, clock),
        only_when(consumer.check_caught_up, disagreement_routes(engine, projection, clock)),
        late_fact_routes(replica),
        only_when(consumer.check_caught_up, impact_routes(engine, projection, views, replica, clock)),
        only_when(
            consumer.check_caught_up,
            audience_routes(engine, lambda: projection.config, replica, support, clock),
        ),
        consequence_routes(replica, clock, read_spans),
        report_routes(report, clock),
        expected_credit_routes(replica, clock),
        account_budget_routes(replica, clock),
        budget_routes(budgets, name_target),
        evidence_routes(builder, signer, config.url, engine),
        alert_routes(engine, lambda: projection.state.terms.zone, settings.console_url, clock, support),
    )
    api = build_api(
        engine,
        token,
        clock,
        lambda: projection.config.model_copy(update={"language": writer.language}),
        rules,
        heartbeat.stuck,
        problems,
        more_routes,
        consumer.check_caught_up,
        lacks_page,
        lambda target: target in projection.state.removed or views.find(target, clock()) is not None,
        lambda: projection.state.removed,
    )
    add_portal_routes(
        api,
        account_routes(replica, clock, None, name_target, read_spans, is_gone),
        account_budget_routes(replica, clock),
        own_incident_routes(projection, views, written, replica, clock),
    )
    add_portal_routes(api, portal_evidence_routes(builder, signer, config.url))
    dispatcher = Dispatcher(
        engine,
        clock,
        lambda post: find_parts(projection.config, name_target, post),
        lambda: writer.private_posts,
    )
    alerts = AlertDispatcher(
        engine, projection, replica, budgets, settings.console_url, clock, monitors.spans_until_now
    )
    rounds = ConditionRounds(
        settings, engine, support, projection, results, locations, monitors, problems, clock
    )
    add_conditions(api, rounds.watch)
    restores = RestoreWatch(kafka, engine, describe_database(engine, support, clock), clock)

    async def notify_subscribers(beat: Callable[[], None]) -> None:
        await restores.wait(beat)
        await deliver_notifications(engine, support, clock, beat)

    async def record_activity(beat: Callable[[], None]) -> None:
        while not restores.compared.is_set():  # rows from Kafka would hide since when rows are lost
            beat()
            await asyncio.sleep(0.5)
        await record_published(engine, kafka, clock, beat)

    forms = gate.guard(build_forms(engine, lambda: writer.site, clock, support=support))

    async def with_database(name: str, part: Callable[[Callable[[], None]], Task]) -> None:
        """Runs the background task `part` once the database answers. Restarts it after a database error."""
        await database_ready.wait()
        beat, problem = partial(heartbeat.beat, name), ""
        while True:
            beat()
            try:
                await heed_cancellation(part(beat))
            except DBAPIError as error:
                if (message := database_message(error)) != problem:
                    log.warning("status.database.away", part=name, error=message)
                problem = message
            await asyncio.sleep(_DATABASE_RETRY_S)

    needing_database: dict[str, Callable[[Callable[[], None]], Task]] = {
        "declared targets": partial(keep_declared_targets, engine, projection),
        "texts": partial(written.run, engine, clock, writer.request_write),
        "scopes": partial(despite_faults, "scopes", keep_scopes, engine, projection, written, is_up_to_date),
        "dispatcher": partial(dispatcher.run, lambda: writer.complete_site, settings.gather_s),
        "restores": partial(despite_faults, "restores", restores.run),
        "notifications": notify_subscribers,
        "customer posts": partial(deliver_customer_posts, engine, support, replica),
        "alerts": partial(despite_faults, "alerts", alerts.run, is_up_to_date, settings.gather_s),
        "alert emails": partial(despite_faults, "alert emails", deliver_alerts, engine, support, clock),
        "conditions": partial(despite_faults, "conditions", rounds.run),
        "activity": partial(despite_faults, "activity", record_activity),
        "brand": partial(despite_faults, "brand", BRANDS.follow, engine, support),
        "webhooks": partial(deliver_calls, engine, rules, clock),
    }
    parts: dict[str, Task] = {
        **_public_parts(settings, config.url, folder, feed, forms),
        "consumer": consumer.run(writer.request_write),
        "results": results.run(),
        "locations": locations.heard.run(),
        "clock": views.watch_clock(writer.request_write, clock),
        "figures": follow_journal(replica, kafka, clock),
        "decisions": despite_faults("decisions", follow_decisions, projection, replica),
        "gauges": despite_faults("gauges", keep_gauges, consumer, projection, views, budgets, clock),
        "budgets": keep_budgets(budgets, replica, clock),
        "quarantine": despite_faults("quarantine", alerts.quarantine.run, support),
        "outages": despite_faults(
            "outages", report_outages, projection, written, replica, support, is_up_to_date, clock
        ),
        "report": keep_report_ready(report, clock),
        "receiver": despite_faults("receiver", keep_receiver_marker, home, consumer, projection),
        "writer": writer.run(partial(heartbeat.beat, "writer")),
        **{name: with_database(name, part) for name, part in needing_database.items()},
    }
    until_ready = {
        "database": _prepare_database(gate, signer, database_ready),
        "keys": _publish_keys(signer, restores),
    }
    address = settings.api_host, settings.api_port
    try:
        await run_service(DATABASE, gate.guard(api), address, parts, None, until_ready)
    finally:
        await events.close()


def _public_parts(
    settings: StatusSettings, url: str, folder: Path, feed: PageFeed, forms: ASGIApp
) -> dict[str, Task]:
    """Returns the tasks behind the public page. "pages" runs the visitors' web server, unless it is deployed
    separately. "origin" is that server's backend, with the page feed and the subscription forms."""
    if settings.origin_port is not None:
        return {"origin": serve_origin(listen(settings.api_host, settings.origin_port), feed, forms)}
    visitors, origin = listen(settings.host, settings.port), listen("127.0.0.1", 0)
    return {
        "origin": serve_origin(origin, feed, forms),
        "pages": run_public_process(visitors, folder, f"http://127.0.0.1:{origin.getsockname()[1]}", url),
    }


async def _prepare_database(gate: NewDatabaseGate, signer: Signer, ready: asyncio.Event) -> None:
    """Opens the database as soon as it answers, and puts the signing key on the page. Raises DatabaseUnusable
    if a newer version has changed the database, or another process uses its file."""
    problem, is_open = "", False
    while True:
        try:
            if not is_open:
                await gate.open()
            is_open = True
            await asyncio.to_thread(signer.choose_key)
            ready.set()
            return
        except DBAPIError as error:
            log.warning("status.database.away", error=database_message(error))
        except (OperatorError, KafkaError) as error:
            if isinstance(error, DatabaseUnusable) and not isinstance(error.__cause__, OperationalError):
                raise
            if str(error) != problem:
                log.warning("status.database.away", error=str(error))
            problem = str(error)
        gate.decided.set()  # staff can change targets without the database
        await asyncio.sleep(_DATABASE_RETRY_S)


async def _publish_keys(signer: Signer, restores: RestoreWatch) -> None:
    """Exchanges the public signing keys with Kafka, as soon as both it and the database answer."""
    await restores.compared.wait()
    while True:
        try:
            await asyncio.to_thread(signer.current_key)
            return
        except (Unavailable, DBAPIError) as error:
            log.warning("status.keys.waiting", kind=type(error).__name__)
        await asyncio.sleep(_KEYS_RETRY_S)
