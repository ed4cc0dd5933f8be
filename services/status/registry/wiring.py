"""Puts together the routes with which staff declare things, and the tasks that keep them informed."""

import asyncio
from functools import partial

from fastapi import APIRouter

from services.audit.figures.reported_spans import ReportedSpan
from services.audit.replay.replica import JournalReplica
from services.status.page.wiring import Page
from services.status.registry.activity import record_published
from services.status.registry.corrections.api import correction_routes, exclusion_routes
from services.status.registry.locations.api import location_routes
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.locations.receiver_marker import keep_receiver_marker
from services.status.registry.maintenance.api import maintenance_routes
from services.status.registry.outage_import.api import import_routes
from services.status.registry.targets.api import target_routes
from services.status.registry.targets.declared_targets import keep_declared_targets
from services.status.registry.targets.in_use import check_unused
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.measuring import measuring_routes
from services.status.registry.targets.reference_hosts import needs_reference_hosts
from services.status.registry.targets.target_view import TargetViews
from services.status.registry.terms.api import terms_routes
from services.status.registry.turns import PublishingTurns
from services.status.registry.unconfirmed.api import unconfirmed_routes
from services.status.registry.unconfirmed.disagreements import disagreement_routes, interval_of
from services.status.registry.unconfirmed.watch import MonitorWatch
from services.status.runtime.event_publisher import EventPublisher
from services.status.runtime.process import Process
from services.status.runtime.tasks import Beat
from shared.locations.heard import HeardLocations
from shared.restore.watch import RestoreWatch
from shared.topics import TERMS_EVENTS
from shared.web.api import only_when


class Registry:
    """Targets and locations as staff see them, and the publisher of staff's events."""

    def __init__(self, process: Process, page: Page) -> None:
        kafka, engine, clock, projection = process.kafka, process.engine, process.clock, page.projection
        self._process, self._page = process, page
        self.results = LatestResults(
            kafka, clock, projection.note_declaration, lambda one: interval_of(projection.state, one)
        )
        self.monitors = MonitorWatch(engine, projection, self.results, clock)
        turns = PublishingTurns(page.consumer, engine, lambda: page.texts.database_away)
        self.events = EventPublisher(kafka, clock, turns.take)
        self.targets = TargetViews(projection, self.results, process.settings.silent_after_ms)
        self.locations = LocationViews(projection, HeardLocations(kafka, "garant-status-locations"))

    def knows_target(self, target: str) -> bool:
        removed = self._page.projection.state.removed
        return target in removed or self.targets.find(target, self._process.clock()) is not None

    async def read_spans(self, signed: bool = False) -> list[ReportedSpan]:
        if signed:  # A signed statement is permanent, so it waits for fresh data. A page need not.
            self._page.consumer.check_caught_up()
            await self.monitors.read_spans()
        return self.monitors.spans_until_now()

    def wire(self, replica: JournalReplica, restores: RestoreWatch) -> None:
        """Adds the registry's routes and tasks to the process."""
        process, page, tasks = self._process, self._page, self._process.tasks

        async def record_activity(beat: Beat) -> None:
            while not restores.compared.is_set():  # rows from Kafka would hide since when rows are lost
                beat()
                await asyncio.sleep(0.5)
            await record_published(process.engine, process.kafka, process.clock, beat)

        process.routes.extend(self._list_routes(replica))
        tasks.add("results", self.results.run())
        tasks.add("locations", self.locations.heard.run())
        tasks.add("clock", self.targets.watch_clock(page.writer.request_write, process.clock))
        tasks.add_side_task("receiver", keep_receiver_marker, process.home, page.consumer, page.projection)
        tasks.add_with_database("declared targets", keep_declared_targets, process.engine, page.projection)
        tasks.add_with_database("activity", record_activity, is_side_task=True)

    def _list_routes(self, replica: JournalReplica) -> list[APIRouter]:
        process, projection, consumer = self._process, self._page.projection, self._page.consumer
        engine, clock, receiver_url = process.engine, process.clock, process.settings.receiver_url
        views, results, events = self.targets, self.results, self.events
        needing_all_events = (
            correction_routes(projection, views, events, clock),
            exclusion_routes(projection, views, replica, events, clock),
            target_routes(projection, views, results, events, clock, partial(check_unused, replica)),
            import_routes(projection, views, events, process.kafka, clock),
            location_routes(projection, self.locations, views, results, events, receiver_url, clock),
            maintenance_routes(engine, projection, self._page.texts, replica, events, clock),
            measuring_routes(projection, views, clock, partial(needs_reference_hosts, projection, results)),
            disagreement_routes(engine, projection, clock),
        )
        terms = terms_routes(engine, projection, events, process.support, clock)
        return [
            *(only_when(consumer.check_caught_up, routes) for routes in needing_all_events),
            only_when(partial(consumer.check_caught_up, TERMS_EVENTS), terms),
            unconfirmed_routes(consumer, replica, self.monitors, clock),
        ]
