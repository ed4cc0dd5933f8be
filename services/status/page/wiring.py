"""Puts together the public page: its history, its files, its web server and its subscribers."""

import asyncio
from collections.abc import Callable
from functools import partial

import structlog
from sqlalchemy.exc import DBAPIError

from garant.errors import Unavailable
from services.audit.replay.replica import JournalReplica
from services.status.page.api import preview_routes
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Site
from services.status.page.history.consumer import EventConsumer
from services.status.page.history.snapshot import follow_decisions, open_projection
from services.status.page.history.target_name import name_of_target
from services.status.page.origin import PageFeed, serve_origin
from services.status.page.scopes import keep_scopes
from services.status.page.server.listening import listen
from services.status.page.server_process import run_public_process
from services.status.page.signing_keys.api import key_routes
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
from services.status.runtime.process import Process
from services.status.runtime.tasks import Beat
from services.status.tables import BRANDS
from shared.restore.watch import RestoreWatch
from shared.web.api import only_when

log = structlog.get_logger()

_KEYS_RETRY_S = 10.0


class Page:
    """The public page and the history of targets behind it, which the other groups read too. `review` marks
    the months of a `Site` whose verdict rests on unconfirmed downtime."""

    def __init__(self, process: Process, config: PageConfig, review: Callable[[Site], Site]) -> None:
        settings, home, clock = process.settings, process.home, process.clock
        self._process, self._folder = process, settings.folder_path(home).absolute()
        snapshot = settings.snapshot_path(home)
        self.projection = open_projection(config, snapshot, clock(), settings.silent_after_ms)
        self.consumer = EventConsumer(process.kafka, self.projection, snapshot, settings.save_every_s, clock)
        self.texts = TextWatcher(home / "status.texts")
        self._feed = PageFeed(self._folder, self._has_page)
        self.writer = PageWriter(
            self.projection, self.consumer, self.texts, self._folder, clock, review, self._feed.note_change
        )
        self.signer = Signer(process.engine, clock, settings.signing_key_file, process.kafka)
        ca_file = None if settings.webhook_ca_file is None else str(settings.webhook_ca_file)
        self.webhook_rules = AddressRules(
            settings.webhook_allow_http,
            settings.webhook_allow_private,
            ca_file,
            private_hosts=settings.private_hosts,
        )

    def problems(self) -> list[str]:
        """Why the page may not be current."""
        found = self.consumer.problems()
        if not found and not self.consumer.caught_up:
            found = ["events from Kafka are still being read"]
        if self.texts.database_away:
            found.append("the database does not answer: see GARANT_STATUS_DATABASE_URL")
        return [*found, self.writer.failure] if self.writer.failure else found

    def why_missing(self) -> list[str]:
        """Why there is no page to show, or nothing if there is one."""
        return [] if self._has_page() else self.problems() or ["the first page is being written"]

    def is_up_to_date(self) -> bool:
        return self.consumer.caught_up and self.projection.consumed_until is None

    def name_target(self, target: str) -> str:
        return name_of_target(self.projection.state, target)

    def is_gone(self, target: str) -> bool:
        targets = self.projection.state.targets
        return target in targets and targets[target].is_gone

    def wire(self, replica: JournalReplica, restores: RestoreWatch) -> None:
        """Adds the page's routes and tasks to the process."""
        process, projection, writer = self._process, self.projection, self.writer
        engine, clock, tasks = process.engine, process.clock, process.tasks
        process.routes.append(preview_routes(engine, projection, lambda: writer.site, clock))
        process.routes.append(key_routes(engine, self.signer))
        tasks.add("consumer", self.consumer.run(writer.request_write))
        tasks.add("writer", writer.run(partial(tasks.heartbeat.beat, "writer")))
        tasks.add_side_task("decisions", follow_decisions, projection, replica)
        tasks.add_with_database("texts", self.texts.run, engine, clock, writer.request_write)
        scopes = engine, projection, self.texts, self.is_up_to_date
        tasks.add_with_database("scopes", keep_scopes, *scopes, is_side_task=True)
        tasks.add_with_database("brand", BRANDS.follow, engine, process.support, is_side_task=True)
        tasks.at_start["keys"] = _publish_keys(self.signer, restores)
        self._wire_server()
        self._wire_subscribers(replica, restores)

    def _wire_server(self) -> None:
        """The task "pages" runs the visitors' web server, unless it is deployed separately. "origin" is that
        server's backend, with the page feed and the subscription forms."""
        process, settings, tasks = self._process, self._process.settings, self._process.tasks
        forms = process.gate.guard(
            build_forms(process.engine, lambda: self.writer.site, process.clock, support=process.support)
        )
        if settings.origin_port is None:
            visitors, origin = listen(settings.host, settings.port), listen("127.0.0.1", 0)
            address = f"http://127.0.0.1:{origin.getsockname()[1]}"
            tasks.add(
                "pages", run_public_process(visitors, self._folder, address, self.projection.config.url)
            )
        else:
            origin = listen(settings.api_host, settings.origin_port)
        tasks.add("origin", serve_origin(origin, self._feed, forms))

    def _wire_subscribers(self, replica: JournalReplica, restores: RestoreWatch) -> None:
        process, projection, writer = self._process, self.projection, self.writer
        engine, clock, support, tasks = process.engine, process.clock, process.support, process.tasks
        audience = audience_routes(engine, lambda: projection.config, replica, support, clock)
        process.routes.append(only_when(self.consumer.check_caught_up, audience))
        dispatcher = Dispatcher(
            engine,
            clock,
            lambda post: find_parts(projection.config, self.name_target, post),
            lambda: writer.private_posts,
        )

        async def notify_subscribers(beat: Beat) -> None:
            await restores.wait(beat)
            await deliver_notifications(engine, support, clock, beat)

        tasks.add_with_database(
            "dispatcher", dispatcher.run, lambda: writer.complete_site, process.settings.gather_s
        )
        tasks.add_with_database("notifications", notify_subscribers)
        tasks.add_with_database("customer posts", deliver_customer_posts, engine, support, replica)
        tasks.add_with_database("webhooks", deliver_calls, engine, self.webhook_rules, clock)

    def _has_page(self) -> bool:
        """A page that was written while the database was empty must not replace the public copies."""
        return self.writer.has_page and (self.writer.has_texts or not self._process.gate.condition)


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
