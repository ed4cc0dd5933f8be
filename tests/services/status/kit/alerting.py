"""Status services without Kafka: a test publishes events and lets time pass, and reads the alerts."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from datetime import date

from garant import events
from garant.errors import Unavailable
from garant.events.codec import encode, encode_entry
from garant.time import MINUTE, Instant
from services.audit.budgets.budget_book import BudgetBook
from services.audit.replay.replica import JournalReplica
from services.status.alerts.dispatch import AlertDispatcher
from services.status.alerts.store import list_alerts
from services.status.page.history.projection import PageProjection
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot
from shared.database import read_transaction
from shared.topics import TOPIC_OF, UPTIME_CHANGES
from shared.web.peer_client import PeerClient
from tests.services.sla.kit.story import instant
from tests.services.status.kit.projected_page import SILENT_AFTER, page_config

CONSOLE = "https://console.acme.example"


class Instance:
    """One process. No target is on its public page."""

    def __init__(self, installation, snapshot=None):
        self._installation, self.replica = installation, JournalReplica()
        state = snapshot and decode_snapshot(snapshot)
        self.projection = PageProjection(page_config({"www": ["www"]}), installation.now, SILENT_AFTER, state)
        self.budgets, self.replica.problem, self._applied = BudgetBook(self.replica), None, 0
        self.dispatcher = AlertDispatcher(
            *(installation.engine, self.projection, self.replica, self.budgets, installation.support),
            *(CONSOLE, installation.clock),
            read_conditions=lambda: installation.conditions,
        )
        self.dispatcher.start()

    def read(self):
        changes, journal = self._installation.changes, self._installation.journal
        for offset in range(self.projection.positions.get(f"{UPTIME_CHANGES.name}/0", 0), len(changes)):
            self.projection.apply(UPTIME_CHANGES, 0, offset, changes[offset])
        positions = self.projection.state.journal.positions
        for offset in range(positions.get("journal", 0), len(journal)):
            self.projection.note_entry(0, offset, journal[offset])
        for offset in range(self._applied, len(journal)):
            self.replica.apply(0, offset, journal[offset])
        self._applied = positions["journal"] = len(journal)

    def look(self):
        with suppress(Unavailable):
            self.budgets.update(self._installation.now)
        asyncio.run(self.dispatcher.dispatch())


class AlertingStatus:
    """It begins on 10 November, which allows 216 minutes down at 99.5%. `targets` were up all month."""

    def __init__(self, engine, *before, targets=("app",), is_started=True):
        self.engine, self.now, self.targets = engine, int(instant("2026-11-01 00:00")), targets
        self.changes, self.journal, self._unjournaled, self._seen = [], [], [], set()
        self.is_sla_away, self.instance, self.conditions = False, None, []
        self.support = PeerClient("nowhere", str, "X")
        self.publish(*before)
        self.up(*targets)
        self.now = int(instant("2026-11-10 12:00"))
        self.wait(0)
        if is_started:
            self.start()

    def clock(self):
        return Instant(self.now)

    def publish(self, *published):
        self.changes += [encode(one) for one in published if TOPIC_OF[type(one)] is UPTIME_CHANGES]
        self._unjournaled += published
        if not self.is_sla_away:
            self.journal += [encode_entry(self.now, encode(one), None) for one in self._unjournaled]
            self._unjournaled = []

    def down(self, *targets, because=()):
        self._change("down", targets, tuple(events.Evidence(*one) for one in because))

    def up(self, *targets):
        self._change("up", targets, ())

    def _change(self, state, targets, because):
        now = self.clock()
        self.publish(
            *(events.TargetStateChanged(one, now, state, now, because) for one in targets or ["app"])
        )

    def start(self, *, keeps_snapshot=False):
        """A new process takes the place of the last one."""
        snapshot = encode_snapshot(self.instance.projection.state) if keeps_snapshot else None
        self.instance = Instance(self, snapshot)

    def wait(self, minutes):
        """Time passes, and the service is stopped."""
        self.now += int(minutes * MINUTE)
        for start in range(0, len(self.targets), 1_000):
            self.publish(events.TargetsObserved(tuple(self.targets[start : start + 1_000]), self.clock()))

    def alerts(self, minutes=0, only=""):
        """Time passes, and the service looks. Returns the new alerts whose type begins with `only`."""
        self.wait(minutes)
        self.instance.read()
        self.instance.look()
        return self.new_alerts(only)

    def new_alerts(self, only=""):
        with read_transaction(self.engine) as connection:
            found = [one for one in list_alerts(connection, 1_000) if one.alert not in self._seen]
        self._seen.update(one.alert for one in found)
        return sorted((one for one in found if one.about.type.startswith(only)), key=lambda one: one.title)

    def titles(self, minutes=0, only=""):
        return [one.title for one in self.alerts(minutes, only)]


def published(terms):
    return events.TermsPublishedV2("t", date(2026, 1, 1), False, terms)


def words(alert):
    return "\n".join(alert.lines).replace("\u00a0", " ")
