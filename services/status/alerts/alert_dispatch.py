"""Looks for what staff have to be alerted of, and queues it.

The checkpoints, the alert and its webhook calls are one transaction, in which instances take turns. While
there is nothing new, the checkpoints in memory answer, and the database is left alone.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial

import structlog
from sqlalchemy import Engine
from sqlalchemy.exc import DBAPIError

from garant.client.support.staff_alerts import StaffAlert
from garant.errors import Unavailable
from services.sla.figures.budget_book import BudgetBook
from services.sla.figures.replica import JournalReplica
from services.status.alerts.alert_store import queue_alert
from services.status.alerts.budget_alerts import BudgetWatch
from services.status.alerts.checkpoints import (
    Checkpoints,
    Finding,
    alert_id,
    note_first_start,
    read_checkpoints,
    write_checkpoints,
)
from services.status.alerts.dependents import find_dependents
from services.status.alerts.outage_alerts import find_outage_alerts
from services.status.alerts.pacing import is_held_back, note_sent
from services.status.alerts.quarantine_alerts import QuarantineWatch
from services.status.alerts.recent_outages import TargetOutages, find_recent_outages
from services.status.alerts.target_alerts import find_target_alerts
from services.status.alerts.termination_alerts import TerminationWatch
from services.status.alerts.ticket_alerts import find_ticket_alerts
from services.status.alerts.ticket_events import UrgentTicket
from services.status.history.projection import PageProjection
from services.status.unconfirmed.downtime import ReportedSpan
from shared.database import Clock, lock_name, write_transaction

log = structlog.get_logger()

_CHECK_EVERY_S = 1.0
_LOOK_EVERY = 10
"""Without an event, every tenth check is a look: budgets are used up as time passes."""
_TARGETS_AT_ONCE = 200

_Finder = Callable[[Checkpoints], Iterable[Finding]]


class AlertDispatcher:
    """It must run in the projection's thread. `console_url` is for links; "" for none."""

    def __init__(
        self,
        engine: Engine,
        projection: PageProjection,
        replica: JournalReplica,
        budgets: BudgetBook,
        console_url: str,
        clock: Clock,
        read_spans: Callable[[], Sequence[ReportedSpan]] = list,
    ) -> None:
        self._engine, self._projection, self._clock = engine, projection, clock
        self._replica, self._budgets, self._console_url = replica, budgets, console_url
        self._budget_watch = BudgetWatch(replica, budgets)
        self._termination_watch, self._read_spans = TerminationWatch(replica), read_spans
        self.quarantine = QuarantineWatch()
        self._checkpoints: Checkpoints = {}

    async def run(self, is_up_to_date: Callable[[], bool], gather_s: float, beat: Callable[[], None]) -> None:
        """Runs until it is cancelled or the database fails. What happens within `gather_s` is one alert."""
        await asyncio.to_thread(self.start)
        seen, checks = -1, 0
        while True:
            beat()
            checks += 1
            if is_up_to_date() and (self._events_read() != seen or checks >= _LOOK_EVERY):
                if self._events_read() != seen:
                    await asyncio.sleep(gather_s)
                seen, checks = self._events_read(), 0
                if is_up_to_date():
                    await self.dispatch()
            await asyncio.sleep(_CHECK_EVERY_S)

    def start(self) -> None:
        """Reads the checkpoints. At the first start, alerts begin now. Raises DBAPIError."""
        with write_transaction(self._engine) as connection:
            note_first_start(connection, self._clock())
            self._checkpoints = read_checkpoints(connection)

    async def dispatch(self) -> None:
        """Queues the alerts that are due. Raises DBAPIError."""
        state, now, targets = self._projection.state, self._clock(), list[TargetOutages]()
        try:
            for number, target in enumerate(find_recent_outages(state, self._checkpoints, now), 1):
                if target is not None:
                    targets.append(target)
                if number % _TARGETS_AT_ONCE == 0:
                    await asyncio.sleep(0)
        except Exception as error:  # tickets need none of it
            log.error("status.alerts.failed", kind="target", error=str(error), exc_info=error)
        tickets = dict(state.journal.urgent_tickets)
        self._termination_watch.note_spans(self._read_spans)
        await asyncio.to_thread(self._dispatch_all, targets, tickets, state.terms.zone, now)

    def _events_read(self) -> int:
        state = self._projection.state
        return sum(state.positions.values()) + sum(state.journal.positions.values())

    def _dispatch_all(
        self, targets: Sequence[TargetOutages], tickets: Mapping[str, UrgentTicket], zone: str, now: int
    ) -> None:
        dependents = partial(find_dependents, self._replica, self._budgets, now)
        finders: dict[str, _Finder] = {
            "target": partial(find_target_alerts, targets, dependents, now),
            "ticket": partial(find_ticket_alerts, tickets, self._replica, now),
            "quarantine": partial(self.quarantine.find_alerts, now),
            "budget": partial(self._budget_watch.find_alerts, targets, now),
            "outage": partial(find_outage_alerts, targets, self._budgets, now),
            "termination": partial(self._termination_watch.find_alerts, now),
        }
        for kind, find in finders.items():
            try:
                if _due(find, self._checkpoints, now):
                    self._queue(find, zone, now)
            except Unavailable:
                continue
            except DBAPIError:
                raise
            except Exception as error:  # it must end neither the other kinds nor the public page
                log.error("status.alerts.failed", kind=kind, error=str(error), exc_info=error)

    def _queue(self, find: _Finder, zone: str, now: int) -> None:
        queued = []
        with write_transaction(self._engine) as connection:
            lock_name(connection, "alerts")
            checkpoints = read_checkpoints(connection)
            for finding in _due(find, checkpoints, now):
                changed = dict(finding.checkpoints)
                if finding.describe is not None:
                    changed |= note_sent(finding, checkpoints, now)
                    alert = StaffAlert(
                        alert=alert_id(finding), at=self._clock(), zone=zone, about=finding.describe()
                    )
                    queue_alert(connection, alert, self._console_url)
                    queued.append(alert)
                write_checkpoints(connection, changed, now)
                checkpoints |= changed
        self._checkpoints = checkpoints
        for alert in queued:
            log.info("status.alerted", alert=alert.alert, type=alert.about.type)


def _due(find: _Finder, checkpoints: Checkpoints, now: int) -> list[Finding]:
    return [one for one in find(checkpoints) if not is_held_back(one, checkpoints, now)]
