"""Rejected events and dead letters: each is listed once, with what it was, until somebody resolves it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import httpx2 as httpx
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec import json
from sqlalchemy import Engine

from garant.events import EventRejected, JournalPosition, MaintenanceCancelled, Source
from garant.events.codec import encode
from garant.time import format_instant
from services.support import metrics
from services.support.gauges import update_gauges
from services.support.installation.rejections.consumer import follow_rejections
from services.support.installation.rejections.rejection import describe_rejection
from services.support.installation.rejections.store import read_last_records, store_rejections
from shared.database import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.kafka.connection import KafkaConnection
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, JOURNAL, REJECTED, SUBSCRIPTION_EVENTS, TERMS_EVENTS, UPTIME_CHANGES
from tests.kit.effort import tries
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import until
from tests.services.sla.kit.service import sla_service, subscription, values

TICKET = Source("ticket.events", 2, 7)


@asynccontextmanager
async def following(kafka: KafkaSettings, engine: Engine) -> AsyncIterator[None]:
    """An instance of support, as far as rejections go."""
    connection = KafkaConnection(kafka, "support")
    connection.connected.set()
    task = asyncio.create_task(follow_rejections(connection, engine, wall_clock))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait({task})
    assert task.cancelled()


def send(kafka, topic, *records, headers=None):
    producer = ordered_producer(kafka.bootstrap)
    for value in records:
        key = b"A-1" if topic is SUBSCRIPTION_EVENTS else None
        producer.send(kafka.topic(topic), key=key, value=value, headers=headers)
    producer.close()


async def caught_up(kafka, engine):
    last = {one.name: record.offset for one in (REJECTED, DEAD_LETTERS) for record in read_topic(kafka, one)}
    await until(lambda: {topic: one.offset for topic, one in read_last_records(engine).items()} == last)


def listed(http, *fields, **query):
    rows = http.get("/rejections", params=query).raise_for_status().json()
    return [tuple(row[field] for field in fields) for row in rows]


async def test_each_event_is_listed_once_and_stays_resolved(
    topics: KafkaSettings, engine: Engine, http: httpx.Client
) -> None:
    started, partitions = encode(subscription()), topics.partitions(JOURNAL)
    assert partitions > 1
    send(topics, SUBSCRIPTION_EVENTS, started, started)
    send(topics, UPTIME_CHANGES, encode(MaintenanceCancelled("shop", "M-1", wall_clock())))
    send(topics, TERMS_EVENTS, b"no json")
    async with following(topics, engine), following(topics, engine):
        async with sla_service(topics) as sla:
            await sla.until(
                lambda: len(values(topics, REJECTED)) > partitions and values(topics, DEAD_LETTERS)
            )
        await caught_up(topics, engine)

    assert set(listed(http, "kind", "topic", "type", "account", "subscription", "target", "reason")) == {
        (
            *("rejected", "subscription.events", "SubscriptionStarted", "A-1", "S-1", None),
            "subscription S-1 has already started",
        ),
        (
            *("rejected", "uptime.changes", "MaintenanceCancelled", None, None, "shop"),
            "maintenance M-1 of target shop was never announced",
        ),
        ("unreadable", "terms.events", None, None, None, None, "not a JSON object"),
    }
    assert listed(http, "rejection") == [(1,), (2,), (3,)]
    entries = [json.decode(value) for value in values(topics, JOURNAL) if b"SubscriptionStarted" in value]
    second = (entries[1]["recorded_at"], entries[1]["source"]["partition"], 1)
    assert listed(http, "rejected_at", "partition", "offset", topic="subscription.events") == [second]

    await asyncio.to_thread(http.post, "/rejections/resolve", json={"rejections": [1, 2]})
    send(topics, REJECTED, *values(topics, REJECTED))  # as after a crash of the SLA service
    send(topics, DEAD_LETTERS, b"no json", headers=[("origin", b"terms.events/0/0/0")])
    async with following(topics, engine):
        await caught_up(topics, engine)
    assert (listed(http, "rejection"), listed(http, "rejection", state="resolved")) == ([(3,)], [(1,), (2,)])


async def test_foreign_records_are_listed_and_hold_up_nothing(
    topics: KafkaSettings, engine: Engine, http: httpx.Client
) -> None:
    nowhere = [JournalPosition(0, 10**9, 0, "00"), JournalPosition(10**6, 0, 0, "00")]
    send(topics, REJECTED, b"\xff", *(encode(EventRejected("no entry", TICKET, one)) for one in nowhere))
    send(topics, DEAD_LETTERS, b"", headers=[("origin", b"a\0/0/0/0"), ("reason", b"\xff\0")])
    send(topics, DEAD_LETTERS, b"[]", headers=[("origin", b"\xff")])
    async with following(topics, engine):
        await caught_up(topics, engine)

    assert sorted(listed(http, "topic", "offset", "kind")) == [
        ("dead.letters", 0, "unreadable"),
        ("dead.letters", 1, "unreadable"),
        ("sla.rejected", 0, "unreadable"),
        ("ticket.events", 7, "rejected"),
    ]


async def test_a_restored_kafka_hides_no_rejection_behind_a_known_offset(
    topics: KafkaSettings, engine: Engine, http: httpx.Client
) -> None:
    restored = topics.model_copy(update={"prefix": f"{topics.prefix}restored-"})
    ensure_topics(restored)
    for kafka, ticket in ((topics, "T-1"), (restored, "T-2")):
        origin = [("origin", b"ticket.events/0/0/0")]
        send(kafka, DEAD_LETTERS, json.encode({"ticket": ticket}), headers=origin)
        async with following(kafka, engine):
            await until(lambda ticket=ticket: (ticket,) in listed(http, "ticket"))
    assert listed(http, "ticket") == [("T-1",), ("T-2",)]


def test_an_event_that_one_service_rejects_and_another_cannot_read_is_one(
    engine: Engine, http: httpx.Client
) -> None:
    as_published, in_journal = (
        b'{ "type": "WorkLogged",\n "ticket": "T-1" }',
        b'{"type":"WorkLogged","ticket":"T-1"}',
    )
    store_rejections(engine, [describe_rejection("rejected", in_journal, TICKET, "no minutes", 1)], {})
    store_rejections(engine, [describe_rejection("unreadable", as_published, TICKET, "no minutes", 2)], {})
    assert listed(http, "kind", "type", "ticket") == [("rejected", "WorkLogged", "T-1")]


VALUES = st.text(max_size=300) | st.just("\0" * 300) | st.integers() | st.lists(st.none())


@pytest.mark.slow
@settings(max_examples=tries(30), derandomize=True, deadline=None, suppress_health_check=list(HealthCheck))
@given(
    st.binary() | st.dictionaries(st.sampled_from(["type", "account", "version"]), VALUES).map(json.encode)
)
def test_any_record_can_be_stored(engine: Engine, http: httpx.Client, record: bytes) -> None:
    source = Source("ticket.events", 0, len(listed(http, "offset")))
    store_rejections(engine, [describe_rejection("unreadable", record, source, "why\0", 0)], {})
    assert listed(http, "offset")[-1] == (source.offset,)


def test_nothing_but_ids_is_kept_of_a_record(engine: Engine, http: httpx.Client) -> None:
    record = b'{"type":"TicketOpened","account":"A-1","sender":"anna@example.ch"}'
    store_rejections(engine, [describe_rejection("unreadable", record, TICKET, "no ticket", 0)], {})
    answer = http.get("/rejections").text
    assert "A-1" in answer
    assert "anna" not in answer


@pytest.fixture
def three(engine: Engine) -> None:
    kinds = ("rejected", "rejected", "unreadable")
    store_rejections(
        engine, [describe_rejection(one, b"{}", None, "why", n) for n, one in enumerate(kinds)], {}
    )


@pytest.mark.usefixtures("three")
def test_who_resolved_first_is_kept_and_the_gauge_falls(engine: Engine, http: httpx.Client, clock) -> None:
    def gauges():
        update_gauges(engine, clock())
        value = metrics.REGISTRY.get_sample_value
        return [value("garant_support_rejections", {"kind": kind}) for kind in ("rejected", "unreadable")]

    assert gauges() == [2, 1]
    ((first,), *_) = listed(http, "rejection")
    for author in ("olga", "bruno"):
        http.post("/rejections/resolve", json={"rejections": [first]}, headers={"Garant-Author": author})
    assert listed(http, "resolved_by", "resolved_at", state="resolved") == [("olga", format_instant(clock()))]
    assert gauges() == [1, 1]


@pytest.mark.usefixtures("three")
def test_with_an_unknown_number_none_is_resolved(http: httpx.Client) -> None:
    ((first,), *_) = listed(http, "rejection")
    answer = http.post("/rejections/resolve", json={"rejections": [first, 10**9]})
    assert answer.status_code == 404
    assert len(listed(http, "rejection")) == 3
