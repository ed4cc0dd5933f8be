"""The round that the status service makes every minute: collect all conditions, tell staff, send the
heartbeat."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence

import structlog

from garant.client import BILLING, SLA
from garant.client.conditions import ActiveCondition, ConditionCase, ConditionKind
from garant.time import SECOND
from services.status import metrics
from services.status.alerts.conditions.finders import find_in_alerts, find_in_events, would_nobody_be_told
from services.status.alerts.conditions.heartbeat import list_obstacles, send_heartbeat
from services.status.alerts.conditions.store import record_round
from services.status.page.history.projection import PageProjection
from services.status.registry.locations.findings import find_in_locations, list_agents_conditions
from services.status.registry.locations.location_view import LocationViews
from services.status.registry.maintenance.notice import find_unreviewed
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.unconfirmed.disagreements import find_disagreements
from services.status.registry.unconfirmed.watch import MonitorWatch
from services.status.runtime.process import Process
from shared.conditions.collect import collect_conditions, drop_pending
from shared.conditions.declarations import Finding
from shared.conditions.watch import ConditionWatch
from shared.database import write_transaction
from shared.web.api import Check

log = structlog.get_logger()

_FIRST_ROUND_S = 15.0
"""The delay before the first round, because the other services may still be starting."""


class ConditionRounds:
    """Periodically collects the conditions (operational problems) of all services. `ready` is this service's
    readiness check. `watch` holds this service's own conditions, and also those of processes that no other
    service polls, such as agents. `found` has all conditions of the latest round."""

    def __init__(
        self,
        process: Process,
        projection: PageProjection,
        results: LatestResults,
        locations: LocationViews,
        monitors: MonitorWatch,
        ready: Check,
    ) -> None:
        self._settings, self._engine, self._support = process.settings, process.engine, process.support
        self._projection, self._results, self._ready = projection, results, ready
        self._locations, self._monitors, self._clock = locations, monitors, process.clock
        self._heartbeat_problem, self._was_unheard = "", False
        self.found: Sequence[ActiveCondition] = ()
        self.watch = ConditionWatch("status", metrics.REGISTRY, ready, self._find, self._clock)

    async def run(self, beat: Callable[[], None]) -> None:
        """Repeats `make_round` until cancelled or the database fails. A failed round sends no heartbeat."""
        every_s = self._settings.conditions_every_s
        await asyncio.sleep(min(every_s, _FIRST_ROUND_S))
        while True:
            beat()
            started = time.monotonic()
            await self.make_round()
            await asyncio.sleep(every_s - (time.monotonic() - started))

    async def make_round(self) -> None:
        """Collects all conditions, alerts staff to changes, and sends the heartbeat. Raises DBAPIError."""
        services = [(SLA.name, SLA.url), (BILLING.name, BILLING.url), ("support", self._settings.support_url)]
        # Passed-on conditions are up to a round old, so leave out the services that the console asks itself.
        others = [one for one in self._settings.also_watched if one[0] not in dict(services)]
        services += [one for one in self._settings.also_watched if one not in others]
        if not self._projection.state.locations:  # the receiver need not run until a location exists
            others = [one for one in others if one[0] != "receiver"]
        sent = list_agents_conditions(self._projection.state, self._locations, self._clock())
        self.watch.passed_on = await asyncio.to_thread(collect_conditions, others, sent)
        self.found = found = await asyncio.to_thread(collect_conditions, services, await self.watch.read())
        holding = drop_pending(found)
        metrics.CONDITIONS.clear()
        for one in holding:
            metrics.CONDITIONS.labels(one.name, one.urgency, one.role).set(len(one.cases))
        await asyncio.to_thread(self._tell, found, self._projection.state.terms.zone)
        if url := self._settings.heartbeat_url.get_secret_value():
            if obstacles := list_obstacles(holding):
                log.warning("status.heartbeat.withheld", conditions=obstacles)
            else:
                self._heartbeat_problem = await asyncio.to_thread(send_heartbeat, url)

    def _tell(self, found: Sequence[ActiveCondition], zone: str) -> None:
        choice = self._settings.condition_alerts
        # Do not send "nobody would be alerted" to somebody who was invited during this round.
        is_unheard = any(one.name == "nobody_alerted" for one in found)
        has_readers = bool(found) and not is_unheard and not self._is_unheard()

        def is_wanted(kind: ConditionKind) -> bool:
            return has_readers and (choice == "all" or (choice == "without-rule" and not kind.rules))

        with write_transaction(self._engine) as connection:
            record_round(connection, found, is_wanted, self._clock(), zone, self._settings.console_url)

    async def _find(self) -> list[Finding]:
        if self._ready():
            return []  # without Kafka or the database, the answers would be wrong
        found = [*find_in_events(self._projection.state, self._results, self._clock())]
        found += await asyncio.to_thread(find_in_alerts, self._engine, self._clock())
        found += find_in_locations(self._projection.state, self._locations, self._results, self._clock())
        found += await self._monitors.find_conditions()
        for name, lost_ms in (await find_unreviewed(self._engine, self._projection.state)).items():
            found.append(("maintenance_lost_notice", ConditionCase(subject=name, value=lost_ms / SECOND)))
        found += await find_disagreements(self._engine, self._projection.state, self._results, self._clock())
        if self._heartbeat_problem:
            found.append(("heartbeat_failing", ConditionCase(detail=self._heartbeat_problem)))
        if self._settings.condition_alerts != "none" and await asyncio.to_thread(self._is_unheard):
            found.append(("nobody_alerted", ConditionCase()))
        return found

    def _is_unheard(self) -> bool:
        self._was_unheard = would_nobody_be_told(
            self._engine, self._support, self._clock(), self._was_unheard
        )
        return self._was_unheard
