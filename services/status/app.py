"""The status service's process: it reads events, writes the pages, serves the staff API and notifies
subscribers, until one of these parts fails or it is asked to stop. Another process serves the public.

Kafka, the database and the support service may each be unreachable, even at the start. The existing pages are
then still served, and show how current they are.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import structlog
from fastapi import FastAPI
from kafka.errors import KafkaError
from sqlalchemy.exc import DBAPIError, OperationalError

from garant.errors import OperatorError
from services.audit.replay.worker_processes import prepare_service_workers, stop_service_workers
from services.audit.wiring import Audit, TargetFacts
from services.status.alerts.wiring import wire_alerts
from services.status.api import build_api
from services.status.gauges import keep_gauges
from services.status.impact.wiring import wire_impact
from services.status.page.content.config import PageConfig, load_last_good
from services.status.page.server_process import wait_for_port
from services.status.page.signing_keys.signer import Signer
from services.status.page.wiring import Page
from services.status.registry.wiring import Registry
from services.status.restore_watch import describe_database
from services.status.runtime.process import Process
from services.status.runtime.short_collections import short_collections
from services.status.runtime.tasks import DATABASE_RETRY_S
from services.status.settings import DATABASE, SUPPORT_TOKEN, TOKEN, StatusSettings
from shared.database import Clock, DatabaseUnusable, database_message, open_engine, wall_clock
from shared.restore.new_database import NewDatabaseGate
from shared.restore.watch import RestoreWatch
from shared.security.private_files import make_private_folder
from shared.security.tokens import caller_token, service_token
from shared.service.health import PortTaken, check_port
from shared.service.service_runner import run_service
from shared.settings import KafkaSettings
from shared.web.api import add_conditions, add_portal_routes
from shared.web.peer_client import PeerClient

log = structlog.get_logger()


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
    prepare_service_workers()
    await asyncio.to_thread(make_private_folder, home)
    await asyncio.to_thread(settings.folder_path(home).mkdir, parents=True, exist_ok=True)
    engine = open_engine(settings.engine_url(home), DATABASE)
    support_token = partial(caller_token, SUPPORT_TOKEN, settings.support_token, home)
    support = PeerClient(settings.support_url, support_token, "GARANT_STATUS_SUPPORT")
    with ExitStack() as locks, short_collections():
        gate = NewDatabaseGate(kafka, engine, DATABASE, locks)
        await _run(Process(settings, kafka, home, clock, engine, gate, support), config)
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


async def _run(process: Process, config: PageConfig) -> None:
    """Lets each group add its routes and tasks, and runs them."""
    engine, clock, gate, tasks = process.engine, process.clock, process.gate, process.tasks
    audit = Audit(process.kafka, clock)
    page = Page(process, config, lambda site: registry.monitors.mark_breaches(site))
    registry: Registry = Registry(process, page)
    restores = RestoreWatch(process.kafka, engine, describe_database(engine, process.support, clock), clock)

    page.wire(audit.replica, restores)
    registry.wire(audit.replica, restores)
    wire_impact(process, page, registry, audit.replica)
    conditions = wire_alerts(process, page, registry, audit)
    targets = TargetFacts(page.name_target, page.is_gone, registry.read_spans)
    process.routes.extend(audit.list_routes(targets, page.signer.sign, config.url))
    process.portal_routes.extend(audit.list_portal_routes(targets, page.signer.sign, config.url))
    tasks.lasting.update(audit.list_tasks())
    tasks.add_side_task("changes", audit.changes.follow)
    tasks.add_side_task(
        "gauges", keep_gauges, page.consumer, page.projection, registry.targets, audit.budgets, clock
    )
    tasks.add_with_database("restores", restores.run, is_side_task=True)
    tasks.at_start["database"] = _prepare_database(gate, page.signer, tasks.database_ready)

    api = _build_api(process, page, registry)
    add_conditions(api, conditions)
    address = process.settings.api_host, process.settings.api_port
    try:
        await run_service(DATABASE, gate.guard(api), address, tasks.lasting, None, tasks.at_start)
    finally:
        stop_service_workers()
        await registry.events.close()


def _build_api(process: Process, page: Page, registry: Registry) -> FastAPI:
    api = build_api(
        process.engine,
        service_token(TOKEN, process.settings.token, process.home),
        process.clock,
        lambda: page.projection.config.model_copy(update={"language": page.writer.language}),
        page.webhook_rules,
        process.tasks.heartbeat.stuck,
        page.problems,
        process.routes,
        page.consumer.check_caught_up,
        page.why_missing,
        registry.knows_target,
        lambda: page.projection.state.removed,
    )
    add_portal_routes(api, *process.portal_routes)
    return api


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
        await asyncio.sleep(DATABASE_RETRY_S)
