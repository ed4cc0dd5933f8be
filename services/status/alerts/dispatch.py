"""Finds the alerts to staff that are due, and queues them.

An alert, its bookmarks and its webhook calls are stored in one transaction, under a lock that all instances
share. While there is nothing new, bookmarks are read from memory and the database is not touched.

Each kind of alert is computed in its own thread before that transaction, so a slow kind delays no other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

import structlog
from sqlalchemy import Engine

from garant.client.conditions import ActiveCondition
from garant.client.support.notifications import FIND_CUSTOMER_NAMES
from garant.client.support.staff_alerts import AlertSubject, StaffAlert
from garant.errors import Unavailable
from services.audit.budgets.budget_book import BudgetBook
from services.audit.figures.reported_spans import ReportedSpan
from services.audit.replay.replica import JournalReplica
from services.status.alerts.budget_alerts import BudgetWatch
from services.status.alerts.dependents import find_dependents
from services.status.alerts.outage_alerts import find_outage_alerts
from services.status.alerts.quarantine_alerts import find_quarantine_alerts
from services.status.alerts.recent_outages import TargetOutages, find_recent_outages
from services.status.alerts.store import queue_alert
from services.status.alerts.target_alerts import find_target_alerts
from services.status.alerts.termination_alerts import TerminationWatch
from services.status.alerts.ticket_alerts import find_ticket_alerts
from services.status.page.history.projection import PageProjection
from services.status.page.subscribers.bookmarks import (
    Bookmarks,
    Finding,
    alert_id,
    note_first_start,
    read_bookmarks,
    write_bookmarks,
)
from services.status.page.subscribers.pacing import is_held_back, note_sent
from services.status.runtime.pauses import with_pauses
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.database.queues import list_set_aside, report_failure, setting_aside
from shared.web.peer_client import PeerAway, PeerClient

log = structlog.get_logger()

_QUEUE = "status.new-alerts"
_NAMES_WAIT_S = 2.0
_CHECK_EVERY_S = 1.0
_LOOK_EVERY = 10
"""Every tenth poll looks for alerts even without new events, as a lasting outage uses up downtime budgets."""
_PATIENCE_S = 1.0
"""How long the search for one kind of alert may delay the next kind. Alerts thus usually arrive in order."""

_Finder = Callable[[Bookmarks], Iterable[Finding]]


class AlertDispatcher:
    """Finds and queues alerts. It must run in the projection's thread. An empty `console_url` omits links."""

    def __init__(
        self,
        engine: Engine,
        projection: PageProjection,
        replica: JournalReplica,
        budgets: BudgetBook,
        support: PeerClient,
        console_url: str,
        clock: Clock,
        read_spans: Callable[[], Sequence[ReportedSpan]] = list,
        read_conditions: Callable[[], Sequence[ActiveCondition]] = list,
    ) -> None:
        self._engine, self._projection, self._clock = engine, projection, clock
        self._replica, self._budgets, self._console_url = replica, budgets, console_url
        self._budget_watch = BudgetWatch(replica, budgets)
        self._termination_watch, self._read_spans = TerminationWatch(replica), read_spans
        self._support, self._read_conditions = support, read_conditions
        self._bookmarks: Bookmarks = {}
        self._searches: dict[str, asyncio.Task[None]] = {}

    async def run(self, is_up_to_date: Callable[[], bool], gather_s: float, beat: Callable[[], None]) -> None:
        """Queues alerts until cancelled or the database fails. After a new event it waits `gather_s`, so that
        events of the same kind share one alert."""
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
                    await self.dispatch(_PATIENCE_S)
            await asyncio.sleep(_CHECK_EVERY_S)

    def start(self) -> None:
        """Loads the bookmarks. The very first start also records when alerting began. Raises DBAPIError."""
        with write_transaction(self._engine) as connection:
            note_first_start(connection, self._clock())
            self._bookmarks = read_bookmarks(connection)

    async def dispatch(self, patience_s: float | None = None) -> None:
        """Queues the alerts that are due. If finding one kind of alert takes longer than `patience_s`, that
        search continues in the background, and later calls skip the kind meanwhile. Raises DBAPIError."""
        state, now, targets = self._projection.state, self._clock(), list[TargetOutages]()
        try:
            async for target in with_pauses(find_recent_outages(state, self._bookmarks, now)):
                if target is not None:
                    targets.append(target)
        except Exception as error:  # ticket alerts do not need the outages
            log.error("status.alerts.failed", kind="target", error=str(error), exc_info=error)
        tickets = dict(state.journal.urgent_tickets)
        self._termination_watch.note_spans(self._read_spans)
        dependents = partial(find_dependents, self._replica, self._budgets, now)
        finders: dict[str, _Finder] = {
            "target": partial(find_target_alerts, targets, dependents, now),
            "ticket": partial(find_ticket_alerts, tickets, self._replica, now),
            "quarantine": partial(find_quarantine_alerts, self._read_conditions(), now),
            "budget": partial(self._budget_watch.find_alerts, targets, now),
            "outage": partial(find_outage_alerts, targets, self._budgets, now),
            "termination": partial(self._termination_watch.find_alerts, now),
        }
        for kind, find in finders.items():
            if kind not in self._searches or self._collect_search(kind):
                search = asyncio.to_thread(self._search, kind, find, state.terms.zone, now)
                self._searches[kind] = asyncio.create_task(search)
                await asyncio.wait({self._searches[kind]}, timeout=patience_s)
                self._collect_search(kind)

    def _collect_search(self, kind: str) -> bool:
        """Whether the task finding alerts of `kind` is done. If so, drops it and raises any DBAPIError."""
        if is_done := self._searches[kind].done():
            self._searches.pop(kind).result()
        return is_done

    def _events_read(self) -> int:
        state = self._projection.state
        return sum(state.positions.values()) + sum(state.journal.positions.values())

    def _search(self, kind: str, find: _Finder, zone: str, now: int) -> None:
        try:
            if _due(find, self._bookmarks, now):
                self._queue(find, zone, now)
        except Unavailable:
            return
        except Exception as error:  # it must end neither the other kinds nor the public page
            report_failure(_QUEUE, kind, error)

    def _queue(self, find: _Finder, zone: str, now: int) -> None:
        with read_transaction(self._engine) as connection:
            before = read_bookmarks(connection)
        due = []
        for one in _due(find, before, now):
            with setting_aside(_QUEUE, alert_id(one)):
                due.append((one, one.describe() if one.describe else None))
        customers, queued = [_read_customer_names(self._support, about) for _, about in due], []
        with write_transaction(self._engine) as connection:
            lock_name(connection, "alerts")
            bookmarks = read_bookmarks(connection)
            for (finding, about), names in zip(due, customers, strict=True):
                is_overtaken = any(bookmarks.get(key) != before.get(key) for key in finding.bookmarks)
                if is_overtaken or is_held_back(finding, bookmarks, now):
                    continue  # another instance was quicker, and the next search finds the rest
                with setting_aside(_QUEUE, alert_id(finding), connection):
                    changed = dict(finding.bookmarks)
                    if about is not None:
                        changed |= note_sent(finding, bookmarks, now)
                        alert = StaffAlert(
                            alert=alert_id(finding),
                            at=self._clock(),
                            zone=zone,
                            about=about,
                            customer_names=names,
                        )
                        queue_alert(connection, alert, self._console_url)
                        queued.append(alert)
                    write_bookmarks(connection, changed, now)
                    bookmarks |= changed
        self._bookmarks = bookmarks
        for alert in queued:
            log.info("status.alerted", alert=alert.alert, type=alert.about.type)


def _read_customer_names(support: PeerClient, about: AlertSubject | None) -> dict[str, str]:
    """Reads the names of an alert's customers from support's copy, because events contain no names."""
    rows = (row for field in ("subscriptions", "tickets", "accounts") for row in getattr(about, field, ()))
    if accounts := [row.account for row in rows]:
        with suppress(PeerAway, ValueError):  # an alert with ids is better than none
            return support.get(FIND_CUSTOMER_NAMES, _NAMES_WAIT_S, account=accounts)
    return {}


def _due(find: _Finder, bookmarks: Bookmarks, now: int) -> list[Finding]:
    due = [one for one in find(bookmarks) if not is_held_back(one, bookmarks, now)]
    failed = set(list_set_aside(_QUEUE))
    return [one for one in due if alert_id(one) not in failed] if failed else due
