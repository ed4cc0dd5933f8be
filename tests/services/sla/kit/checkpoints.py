"""Writes a journal's checkpoints on a broker, and reads what was stored."""

from __future__ import annotations

import json
from contextlib import closing
from datetime import date

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.main import app
from garant.events import (
    DowntimeCorrected,
    MaintenanceAnnounced,
    SubscriptionChanged,
    TargetsObserved,
    TicketOpened,
    WorkLogged,
)
from garant.time import DAY, HOUR, Instant, format_instant, parse_instant
from services.sla.checkpoints import store
from services.sla.checkpoints.store import CheckpointReader
from services.sla.runtime.fetching.range_reader import open_range_reader
from shared.kafka.blocking_reader import read_topic
from shared.topics import JOURNAL, SLA_STATE, TOPIC_OF
from tests.kit.ordered_producer import ordered_producer
from tests.services.audit.kit.example_journal import (
    changed,
    emitted_events,
    journal,
    october_with_outages,
    started,
    terms,
)

OUTAGE_END = parse_instant("2026-10-11T06:00:00.000Z")


def history(days=100):
    """October of three subscriptions, a ticket, and months later two corrections of the long outage."""
    start = parse_instant("2026-10-01T12:00:00.000Z")
    events = [
        *october_with_outages(),
        ("2026-09-30T22:00:00.000Z", started(account="A-0", subscription="S-0", targets=("shop", "mail"))),
        ("2026-09-30T22:00:00.000Z", started(account="A-2", subscription="S-2", targets=("mail",))),
        ("2026-09-30T22:00:00.000Z", replace(changed("2026-09-30T22:00:00.000Z", "up"), target="mail")),
        ("2026-10-02T08:00:00.000Z", TicketOpened("A-1", "S-1", "T-1", "down", "account", start)),
        ("2026-10-03T08:00:00.000Z", WorkLogged("A-1", "T-1", "1", 50, start)),
        (
            "2026-10-04T08:00:00.000Z",
            MaintenanceAnnounced("shop", "M", OUTAGE_END, Instant(OUTAGE_END + HOUR), start),
        ),
        ("2026-10-05T08:00:00.000Z", replace(terms("exact"), effective_on=date(2026, 10, 15))),
        ("2026-11-20T08:00:00.000Z", SubscriptionChanged("A-2", "S-2", date(2026, 10, 5), targets=("shop",))),
    ]
    for day in range(days):
        at = Instant(start + day * DAY)
        events.append((format_instant(at), TargetsObserved(("mail", "shop"), at)))
        if day in (60, 90):
            end = Instant(OUTAGE_END + day // 30 * DAY)
            events.append(
                (format_instant(at), DowntimeCorrected("shop", OUTAGE_END, end, "down", "late", "anna", at))
            )
    return sorted(events, key=lambda one: one[0])


RECORDS = journal(history())


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr(store, "INTERVAL", 10)


def in_order(settings):
    return closing(ordered_producer(settings.bootstrap))


def send(settings, topic, values, partition=0):
    with in_order(settings) as producer:
        for value in values:
            producer.send(settings.topic(topic), value, b"A-1", partition=partition)
        producer.flush()


def record(settings, records, start=0, published=None):
    """Writes `records` from offset `start` on to the journal, and publishes their events or `published`."""
    with in_order(settings) as producer:
        for one in records[start:]:
            headers = [(name, text.encode()) for name, text in one.headers.items()]
            producer.send(settings.topic(JOURNAL), one.value, partition=0, headers=headers)
        for event, data in emitted_events(records) if published is None else published:
            if event.journal.offset >= start:
                producer.send(settings.topic(TOPIC_OF[type(event)]), data, partition=0)
        producer.flush()


def catalog_of(settings):
    with open_range_reader(settings) as connection:
        found = CheckpointReader(connection).find_catalog(0)
    return found and found[1]


def kept_pieces(settings):
    """What compaction leaves of the checkpoints, by key."""
    last_values = {one.key: one.value for one in read_topic(settings, SLA_STATE)}
    return {key: value for key, value in last_values.items() if value and key.startswith(b"checkpoint/")}


def listed_keys(settings):
    return {key for stored in catalog_of(settings).stored for key in stored.keys}


def garant(*arguments):
    result = CliRunner().invoke(app, arguments)
    return result.exit_code, " ".join(result.stdout.split())


def wrong_checkpoints():
    found = CliRunner().invoke(app, ["verify", "--json", "--probe-days", "1"]).stdout.splitlines()
    return [one["id"] for one in map(json.loads, found) if one["kind"] == "changed-checkpoint"]
