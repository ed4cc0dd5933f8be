"""What tests/system/oracle makes of a running installation's journal."""

import json
from collections import defaultdict
from copy import deepcopy
from dataclasses import dataclass, field

from shared.kafka.blocking_reader import read_topic
from shared.topics import JOURNAL
from tests.system.oracle.clock import later, parse, show
from tests.system.oracle.credits import SubscriptionView, money
from tests.system.oracle.history import record_event
from tests.system.oracle.model import Oracle

_AFTER_THE_STORY = parse("2030-01-01T00:00:00.000Z")


@dataclass
class Results:
    """The latest of the oracle's events about each month and each credit."""

    months: dict = field(default_factory=dict)
    """By subscription and month."""
    credits: dict = field(default_factory=dict)

    def add(self, events):
        for event in events:
            assert event["type"] != "EventRejected", event
            if event["type"] == "MonthClosed":
                self.months[event["subscription"], event["month"]] = event
            elif event["type"] in ("CreditGranted", "CreditAdjusted"):
                self.credits[event["credit"]] = event


def judged_figures(month):
    """The figures of the period that a `MonthClosed` ends: its year's, its quarter's or its own."""
    return month.get("year") or month.get("quarter") or month


class JournalOracle:
    """Runs an oracle for each partition of the journal."""

    def __init__(self, kafka):
        self._kafka = kafka
        self._oracles = defaultdict(lambda: Oracle(_AFTER_THE_STORY))
        self._entries = defaultdict(dict)
        self._results = Results()

    def read_journal(self):
        """Applies the entries that are new."""
        for record in read_topic(self._kafka, JOURNAL):
            if record.offset not in (entries := self._entries[record.partition]):
                entries[record.offset] = json.loads(record.value)
                self._results.add(self._oracles[record.partition].apply(entries[record.offset]))

    def has_recorded(self, events):
        """Whether the journal's partitions have these events about targets."""
        self.read_journal()
        partitions = [[entry["event"] for entry in entries.values()] for entries in self._entries.values()]
        return bool(partitions) and all(event in recorded for recorded in partitions for event in events)

    def results_at(self, now):
        """What is closed and granted at `now` (ms), whether or not Garant has noticed the time."""
        self.read_journal()
        results = Results(dict(self._results.months), dict(self._results.credits))
        for oracle in self._oracles.values():
            entry = {"recorded_at": show(max(now, oracle.now)), "event": {"type": "ClockAdvanced"}}
            results.add(deepcopy(oracle).apply(entry))
        return results

    def forecast(self, subscription, period):
        """The figures and the credit with which `period` closes if every target keeps its last state."""
        histories = (oracle.history for oracle in self._oracles.values())
        history = deepcopy(next(history for history in histories if subscription in history.starts))
        ends_at, last_month = history.day_start(period.after), later(period.after, -1)
        observed = {"type": "TargetsObserved", "targets": list(history.states), "through": show(ends_at)}
        record_event(history, observed, ends_at)
        view = SubscriptionView(history, subscription, ends_at, _AFTER_THE_STORY, {last_month})
        credit = view.expected_credits().get(f"{subscription}/uptime/{period.name}")
        return judged_figures(view.month_figures(last_month)), money(credit.total if credit else 0)
