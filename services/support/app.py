"""The support service's process. It serves the HTTP API, receives and sends emails, and consumes and
publishes Kafka events, until one of these tasks ends.

Kafka, the mailbox and the mail relay may be unreachable, even at startup. The tasks that need them wait.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import structlog
from aiokafka.errors import KafkaError
from sqlalchemy import Engine

from garant.errors import OperatorError
from services.support import metrics
from services.support.api import build_api
from services.support.consumer import TOPICS, fill_targets, read_positions, subscribe, wait_for_subscriptions
from services.support.gauges import update_gauges, update_poll_gauge
from services.support.installation.rejections.consumer import follow_rejections
from services.support.mail.imap.mailbox import MailboxState
from services.support.mail.sending.delivery import deliver_emails
from services.support.mail.sending.packed_emails import pack_emails
from services.support.mail.sending.placeholder_sender import replace_placeholder_sender
from services.support.notifications.pending_notifications import ensure_notifications_start
from services.support.notifications.terms_notices import NoticeGate
from services.support.notifications.write_notifications import write_notifications
from services.support.restore_watch import describe_database
from services.support.settings import TOKEN, SupportSettings
from services.support.tables import EVENT_OUTBOX, SUPPORT_DATABASE, terms_records
from services.support.tickets.help_desks.polling import poll_help_desks
from services.support.tickets.help_desks.registry import desks_in_use
from services.support.tickets.inbox.smtp_server import start_smtp_servers
from services.support.tickets.inbox.watch_mailbox import mailbox_problems, watch_mailbox
from services.support.tickets.restore_database import restore_at_start
from services.support.tickets.undelivered_replies import watch_replies
from services.support.tickets.without_support import watch_new_tickets
from shared.database import Clock, WriteWatch, open_engine, wall_clock, write_transaction
from shared.database.event_outbox import publish_outbox
from shared.kafka.connection import KafkaConnection
from shared.restore.new_database import NewDatabaseGate
from shared.restore.watch import RestoreWatch
from shared.runtime.metrics import update_lag
from shared.runtime.shared_process import return_large_blocks
from shared.security.tokens import service_token
from shared.service.health import Heartbeat, check_port
from shared.service.service_runner import Task, run_service
from shared.settings import DatabaseSettings, KafkaSettings
from shared.terms.follower import TermsFollower

log = structlog.get_logger()

_WAIT_FOR_KAFKA_S = 30.0
_GAUGES_EVERY_S = 5.0
_CATCH_UP_RETRY_S = 5.0
_CATCH_UP_MOST_S = 300.0


async def serve(
    settings: SupportSettings, kafka: KafkaSettings, home: Path, clock: Clock = wall_clock
) -> None:
    """Runs the support service until SIGTERM or SIGINT. If one of its tasks fails, the exception ends the
    process. Raises DatabaseUnusable, PortTaken, BrokerUnreachable, TopicMismatch or RecordsMissing."""
    logging.getLogger("mail.log").setLevel(logging.CRITICAL)  # it would log senders and recipients
    return_large_blocks()
    check_port(settings.host, settings.port, "GARANT_SUPPORT_PORT")
    for port, name in (
        (settings.smtp_listen_port, "SMTP_LISTEN_PORT"),
        (settings.lmtp_listen_port, "LMTP_LISTEN_PORT"),
    ):
        if port:
            check_port(settings.mail_listen_host, port, f"GARANT_SUPPORT_{name}")
    engine = open_engine(settings.engine_url(home), SUPPORT_DATABASE)
    with ExitStack() as locks:
        locks.callback(engine.dispose)
        database = NewDatabaseGate(kafka, engine, SUPPORT_DATABASE, locks)
        if not await database.open_serving((settings.host, settings.port), DatabaseSettings().wait_s):
            return
        with write_transaction(engine) as connection:
            ensure_notifications_start(connection, clock)  # on the first start, stores the current time
            replace_placeholder_sender(connection, settings.address)
        await _run(settings, kafka, engine, service_token(TOKEN, settings.token, home), clock)


async def _run(
    settings: SupportSettings, kafka: KafkaSettings, engine: Engine, token: str, clock: Clock
) -> None:
    heartbeat, connection = Heartbeat("consumer"), KafkaConnection(kafka, "support")
    may_ingest, mailbox = asyncio.Event(), MailboxState()
    subscriber = subscribe(connection, engine, settings, clock, heartbeat.busy)
    terms = TermsFollower(connection, engine, terms_records, settings.set_zone)
    notices = NoticeGate(engine, partial(_catch_up_for_notices, engine, connection, subscriber, terms))
    restores = RestoreWatch(
        kafka, engine, describe_database(engine, clock), clock, connection.connected.is_set
    )

    def ready() -> list[str]:
        email_problems = mailbox_problems(settings, mailbox, watched=may_ingest.is_set())
        return connection.problems(subscriber) + email_problems

    def beat(part: str) -> Callable[[], None]:
        return lambda: heartbeat.beat(part)

    async def catch_up() -> None:
        # Repeat any lost erasures and opt-outs first. Otherwise events and emails that are read again after a
        # restore could cause emails to people who have left.
        await restores.compared.wait()
        await asyncio.to_thread(terms.catch_up)
        await asyncio.to_thread(restore_at_start, kafka, engine, clock)
        await asyncio.to_thread(fill_targets, engine, kafka)

    parts: dict[str, Task] = {
        "consumer": connection.run(catch_up),
        "restores": restores.run(),
        "terms": terms.run(),
        "outbox": publish_outbox(
            connection,
            engine,
            EVENT_OUTBOX,
            metrics.PUBLISHED,
            clock,
            beat("outbox"),
        ),
        "notifications": write_notifications(
            engine, settings, clock, beat("notifications"), notices.is_released
        ),
        "notices": notices.run(),
        "new tickets": watch_new_tickets(engine, settings, clock, beat("new tickets")),
        "replies": watch_replies(engine, clock, beat("replies")),
        "rejections": follow_rejections(connection, engine, clock),
        "packing": pack_emails(engine),
        "gauges": _gauges_loop(kafka, engine, subscriber, mailbox, clock, beat("gauges"), settings),
    }
    if settings.imap_host:
        parts["mailbox"] = watch_mailbox(engine, settings, clock, mailbox, may_ingest)
    if any(desk.is_polled for desk in desks_in_use(settings)):
        parts["help desks"] = poll_help_desks(engine, settings, clock, may_ingest)
    if (relay := settings.relay()) is not None:
        parts["delivery"] = deliver_emails(
            engine, relay, settings.delivery(), clock, beat("delivery"), restores
        )
    api = build_api(engine, settings, token, clock, heartbeat.stuck, ready, mailbox)
    for problem in mailbox_problems(settings, mailbox, watched=False):
        log.warning("support.problem", problem=problem)
    smtp_servers = await start_smtp_servers(engine, settings, clock, may_ingest)
    try:
        address = (settings.host, settings.port)
        passing = {
            "subscriptions": _wait_for_subscriptions(engine, connection, subscriber, restores, may_ingest)
        }
        await run_service(SUPPORT_DATABASE, api, address, parts, connection, passing)
    finally:
        for server in smtp_servers:
            server.close()


async def _wait_for_subscriptions(
    engine: Engine,
    connection: KafkaConnection,
    subscriber: Any,
    restores: RestoreWatch,
    may_ingest: asyncio.Event,
) -> None:
    """Set `may_ingest` once all subscriptions have been read from Kafka. Ingesting must wait for them,
    because a new ticket is tied permanently to the subscription that covers it.

    The delay does no harm, since deadlines run from an email's receipt. If Kafka is unreachable, the wait
    ends after 30 seconds. It goes on if no event was ever consumed, or after a possible restore.
    """
    try:
        async with asyncio.timeout(_WAIT_FOR_KAFKA_S):
            await connection.connected.wait()
    except TimeoutError:
        # If the database is or may be restored from a backup, it must catch up before emails are ingested.
        is_catching_up = connection.was_reached or restores.is_restored
        if await asyncio.to_thread(read_positions, engine) and not is_catching_up:
            log.warning("support.email.without_kafka")
            may_ingest.set()
            return
        await connection.connected.wait()
    await wait_for_subscriptions(subscriber.consumer, connection.kafka, engine)
    may_ingest.set()


async def _catch_up_for_notices(
    engine: Engine, connection: KafkaConnection, subscriber: Any, terms: TermsFollower
) -> None:
    """Wait until support has read the terms and subscription events that are on Kafka now. The wait for the
    subscriptions ends after five minutes at most."""
    await connection.connected.wait()
    while True:
        try:
            await asyncio.to_thread(terms.catch_up)
            # Time out, since a partition that ends with a transaction marker never looks fully consumed.
            async with asyncio.timeout(_CATCH_UP_MOST_S):
                return await wait_for_subscriptions(subscriber.consumer, connection.kafka, engine)
        except TimeoutError:
            log.warning("support.notices.subscriptions_behind")
            return None
        except (KafkaError, OperatorError, OSError) as error:
            log.warning("support.notices.waiting", error=str(error) or type(error).__name__)
        await asyncio.sleep(_CATCH_UP_RETRY_S)


async def _gauges_loop(
    kafka: KafkaSettings,
    engine: Engine,
    subscriber: Any,
    mailbox: MailboxState,
    clock: Clock,
    progress: Callable[[], None],
    settings: SupportSettings,
) -> None:
    writes = WriteWatch(engine)
    while True:
        await asyncio.to_thread(update_gauges, engine, clock(), settings.sending_limits())
        if desks_in_use(settings):
            await asyncio.to_thread(update_poll_gauge, engine, settings, clock())
        metrics.MAILBOX.set(mailbox.connected)
        await update_lag(metrics.LAG, subscriber, kafka, TOPICS)
        progress()
        await asyncio.sleep(_GAUGES_EVERY_S)
        await writes.wait(0)  # waits longer only while the database is idle
