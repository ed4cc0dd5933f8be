"""Another system publishes subscriptions with librdkafka: on other partitions than ours, and in
transactions."""

from __future__ import annotations

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor, wait
from datetime import date
from pathlib import Path

import pytest

from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.events.codec import encode
from garant.events.origin import ORIGIN
from garant.money import Amount
from services.billing.subscriptions.published import store_published
from services.billing.subscriptions.store import read_events, record_event
from services.billing.tables import EVENT_OUTBOX
from shared.database import wall_clock
from shared.database.outbox_check import compare_with_log
from shared.kafka.blocking_reader import Record, read_topic
from shared.settings import KafkaSettings
from shared.topics import CREDITS, SUBSCRIPTION_EVENTS
from tests.cli.kit.archives import publish as publish_outbox
from tests.kit import librdkafka
from tests.kit.databases import recorded_statements
from tests.kit.librdkafka import Raw
from tests.kit.source_files import ROOT
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import CREDIT, Billing, credit, started
from tests.services.billing.kit.service import publish, run_service, wait_for


def price(cents: int) -> SubscriptionChanged:
    return SubscriptionChanged("A-1", "S-1", date(2025, 6, 1), price=Amount(cents))


@pytest.mark.parametrize("invoiced_by", ["api", "garant"])
async def test_a_subscription_of_another_system_gets_its_credit_booked(
    topics: KafkaSettings, tmp_path: Path, invoiced_by: str
) -> None:
    """Garant's own invoices are only for subscriptions that were started with billing."""

    def publish_all() -> None:
        librdkafka.produce(topics, SUBSCRIPTION_EVENTS, [started(price="1.00")], "lz4", "abort")
        librdkafka.produce(topics, SUBSCRIPTION_EVENTS, [started()], "zstd", "commit")
        publish(topics, CREDITS, [credit("33.27")])

    url = f"sqlite:///{tmp_path / 'billing.db'}"
    async with run_service(topics, url, tmp_path, invoiced_by=invoiced_by) as service:
        await wait_for(service.is_ready)
        await asyncio.to_thread(publish_all)
        (booked,) = await wait_for(lambda: service.request("GET", "/credits"))
        assert (booked["credit"], booked["open"]) == (CREDIT, "33.27")
        if invoiced_by == "api":
            (subscription,) = await wait_for(lambda: service.request("GET", "/subscriptions"))
            assert subscription["price"] == "1200.00"
        else:
            (unsettled,) = (await service.request("GET", "/unsettled"))["credits"]
            assert unsettled["reason"] == "unknown-subscription"


async def test_a_restored_database_gets_a_subscription_back_whose_events_are_in_several_partitions(
    topics: KafkaSettings, billing: Billing, tmp_path: Path
) -> None:
    def publish_all() -> None:
        record_event(billing.engine, started(), wall_clock, is_published=True)
        record_event(billing.engine, price(900_00), wall_clock)
        publish_outbox(topics, billing.engine, EVENT_OUTBOX)
        (ours,) = read_topic(topics, SUBSCRIPTION_EVENTS)
        other = (ours.partition + 1) % topics.partitions(SUBSCRIPTION_EVENTS)
        theirs = [
            Raw(encode(event), b"A-1", partition=other, timestamp=ours.timestamp_ms + later_ms)
            for event, later_ms in ((started(), -1), (price(800_00), 1))
        ]
        librdkafka.produce(topics, SUBSCRIPTION_EVENTS, theirs, transaction="commit")

    await asyncio.to_thread(publish_all)
    async with run_service(
        topics, f"sqlite:///{tmp_path / 'lost.db'}", tmp_path, invoiced_by="api"
    ) as service:
        await wait_for(service.is_ready)
        events = await service.request("GET", "/subscription-events?account=A-1")
    assert [one["event"]["price"] for one in events] == ["1200.00", "900.00", "800.00"]


def test_the_starts_of_an_import_are_stored_together_and_a_wrong_one_spoils_no_other(
    billing: Billing,
) -> None:
    def store(first: int, *events: object) -> int:
        records = [
            Record(0, offset, 1_000, None, encode(one), {}) for offset, one in enumerate(events, first)
        ]
        with recorded_statements(billing.engine) as statements:
            store_published(billing.engine, records, billing.clock)
        return len(statements)

    starts = [started(f"S-{number}") for number in range(60)]
    assert store(0, *starts[:2]) == store(2, *starts[2:50])
    store(48, *starts[48:52])  # two come again
    store(60, starts[52], started("S-52", price="1.00"), starts[53])
    store(70, starts[54], started("S-70", price="-1.00"), starts[55])
    assert [billing.read(read_events, f"S-{number}") for number in range(56)] == [
        [one] for one in starts[:56]
    ]
    assert billing.read(read_events, "S-70") == []
    assert billing.read(EVENT_OUTBOX.count_unsent) == (0, None)


def test_a_clock_that_is_ahead_and_a_repeat_change_nothing(billing: Billing) -> None:
    cancelled = SubscriptionCancelled("A-1", "S-1", date(2026, 1, 1))
    theirs = [(started(), 1), (price(900_00), 2), (price(800_00), 3), (price(900_00), 2)]
    records = [
        Record(0, 0, 1_000, None, encode(cancelled), {}),
        *(
            Record(1, offset, 2_000, None, encode(event), {ORIGIN: f"crm/0/{number}/0"})
            for offset, (event, number) in enumerate(theirs)
        ),
    ]
    store_published(billing.engine, records, billing.clock)
    assert billing.read(read_events, "S-1") == [started(), cancelled, price(900_00), price(800_00)]


def test_our_event_behind_an_open_transaction_is_waited_for_not_missed(
    topics: KafkaSettings, billing: Billing
) -> None:
    producer = librdkafka.open_producer(topics, transactional=True)
    without_time = [(ORIGIN, f"{EVENT_OUTBOX.stream}/0/7/0".encode())]
    partitions = range(topics.partitions(SUBSCRIPTION_EVENTS))
    records = [Raw(encode(started("S-9")), b"A-9", without_time, partition) for partition in partitions]
    librdkafka.send(producer, topics.topic(SUBSCRIPTION_EVENTS), records)
    record_event(billing.engine, started(), wall_clock)
    publish_outbox(topics, billing.engine, EVENT_OUTBOX)
    with ThreadPoolExecutor() as thread:
        comparison = thread.submit(compare_with_log, topics, billing.engine, EVENT_OUTBOX, wall_clock)
        assert not wait([comparison], timeout=1.5).done
        producer.commit_transaction(WITHIN_S)
        comparison.result()


def test_a_change_that_is_read_a_batch_before_its_start_is_not_lost(
    topics: KafkaSettings, billing: Billing
) -> None:
    """S-2 was changed before it started, which the SLA service rejects too."""
    cancelled = SubscriptionCancelled("A-1", "S-1", date(2026, 1, 1))
    too_early = SubscriptionCancelled("A-1", "S-2", date(2026, 1, 1))
    published = [
        (started(), 1),
        (price(900_00), 1),
        (price(800_00), 0),
        (too_early, 0),
        (cancelled, 0),
        (started("S-2"), 1),
    ]
    now = wall_clock()
    raws = [
        Raw(encode(event), b"A-1", partition=partition, timestamp=now + later_ms)
        for later_ms, (event, partition) in enumerate(published)
    ]
    librdkafka.produce(topics, SUBSCRIPTION_EVENTS, raws)
    expected = [started(), price(900_00), price(800_00), cancelled]
    for partition in (0, 1):
        batch = list(read_topic(topics, SUBSCRIPTION_EVENTS, {partition: 0}))
        store_published(billing.engine, batch, billing.clock, topics)
        assert billing.read(read_events, "S-1") == expected
    assert billing.read(read_events, "S-2") == [started("S-2")]


async def test_the_manuals_producer_starts_a_subscription(topics, tmp_path):
    (program,) = re.findall(
        r"```python\n(.*?)```", (ROOT / "docs/how-to/other-producers.md").read_text(), re.S
    )
    program = program.replace("127.0.0.1:29092", topics.bootstrap)
    program = program.replace('"subscription.events"', f'"{topics.prefix}subscription.events"')
    async with run_service(
        topics, f"sqlite:///{tmp_path / 'billing.db'}", tmp_path, invoiced_by="api"
    ) as service:
        await wait_for(service.is_ready)
        await asyncio.to_thread(exec, program, {})
        (subscription,) = await wait_for(lambda: service.request("GET", "/subscriptions"))
        assert (subscription["subscription"], subscription["price"]) == ("S-1", "1200.00")
