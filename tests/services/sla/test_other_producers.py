"""The SLA service beside librdkafka: its codecs, its transactions, and the partitions that it chooses."""

from __future__ import annotations

import json
from datetime import date

import pytest
from msgspec.structs import replace

from garant.events import TermsPublished
from garant.events.codec import encode
from garant.terms import BUILT_IN
from shared.kafka.blocking_reader import read_topic
from shared.kafka.ordered_producer import partition_of
from shared.kafka.publish import publish_events
from shared.topics import (
    DEAD_LETTERS,
    JOURNAL,
    PROBE_RESULTS,
    REJECTED,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
)
from tests.kit.librdkafka import CODECS, Raw, open_producer, produce, send
from tests.services.sla.kit.other_producers import (
    answered,
    deadlines,
    opened,
    own_partition,
    started,
    write_as_0_1_0,
)
from tests.services.sla.kit.service import (
    EXPECTED_CREDITS,
    credits_by_name,
    october,
    published,
    replayed,
    sla_service,
    subscription,
    values,
)

pytestmark = pytest.mark.default_partitions


def journalled(settings, *types):
    """The partition and the event of each entry of these types."""
    events = [(one.partition, json.loads(one.value)["event"]) for one in read_topic(settings, JOURNAL)]
    return [(partition, event) for partition, event in events if event["type"] in types]


async def test_an_outage_earns_its_credit_and_transactions_leave_no_lag(topics):
    produce(
        topics,
        TERMS_EVENTS,
        [TermsPublished("taken back", date(2020, 1, 1), False, BUILT_IN)],
        "gzip",
        "abort",
    )
    produce(topics, PROBE_RESULTS, october(), "lz4", "commit")
    produce(topics, PROBE_RESULTS, october("till"), "snappy", "abort")
    produce(topics, SUBSCRIPTION_EVENTS, [subscription()], "zstd", "commit")
    produce(topics, SUBSCRIPTION_EVENTS, [subscription("S-2")], "zstd", "abort")
    async with sla_service(topics) as service:
        await service.until(lambda: credits_by_name(topics) == EXPECTED_CREDITS)
        ends = await service.uptime.ownership.subscriber.consumer.end_offsets(
            service.uptime.ownership.subscriber.consumer.assignment()
        )
        await service.until(
            lambda: all(service.uptime.partitions[one.partition].position + 1 == ends[one] for one in ends)
        )
        while any(any(lag.values()) for lag in (await service.sla.writer.lag()).values()):
            await service.until(lambda: True)
        assert not any("till" in one.states for one in service.uptime.partitions.values())
    assert [event["subscription"] for _, event in journalled(topics, "SubscriptionStarted")] == ["S-1"]
    assert journalled(topics, "TermsPublished") == values(topics, DEAD_LETTERS) == []


async def test_events_reach_their_accounts_partition_once_and_in_order(topics):
    """The tickets are published before the service starts, by two producers that choose different partitions,
    and while it runs. No restart records one again."""
    accounts = [f"A-{number}" for number in range(20)]
    await publish_events(topics, map(started, accounts), "/test")
    await publish_events(topics, [opened(one, f"{one}-ours") for one in accounts], "/test")
    written = produce(topics, TICKET_EVENTS, [answered(one, f"{one}-ours") for one in accounts], "lz4")
    assert sum(own_partition(one) != at for one, (at, _) in zip(accounts, written, strict=True)) > 10
    tickets = [f"{one}-ours" for one in accounts]
    for codecs in (CODECS[:3], CODECS[3:]):
        async with sla_service(topics) as service:
            for codec in codecs:
                produce(topics, TICKET_EVENTS, [opened(one, f"{one}-{codec}") for one in accounts], codec)
                keyless = [Raw(encode(answered(one, f"{one}-{codec}"))) for one in accounts]
                produce(topics, TICKET_EVENTS, keyless, codec)
                tickets += [f"{one}-{codec}" for one in accounts]
            await service.until(lambda: len(set(deadlines(topics, "ResponseMet"))) == len(tickets))  # noqa: B023
    entries = journalled(topics, "TicketOpened", "FirstResponseSent")
    assert sorted(event["ticket"] for _, event in entries) == sorted(tickets * 2)
    assert all(partition == own_partition(event["account"]) for partition, event in entries)
    assert deadlines(topics, "TicketUncovered") == values(topics, REJECTED) == []
    assert published(topics) == replayed(topics)


async def test_origins_of_different_partitions_are_not_taken_for_repeats(topics):
    def numbered(number, partition):
        return Raw(
            encode(opened("A-1", f"T-{number}")), None, [("origin", b"desk/0/%d/0" % number)], partition
        )

    await publish_events(topics, [started("A-1")], "/test")
    high = numbered(9, 0)
    for record, expected in ((high, ["T-9"]), (numbered(2, 1), ["T-2", "T-9"])):
        produce(topics, TICKET_EVENTS, [high, record])
        async with sla_service(topics) as service:
            await service.until(lambda: sorted(set(deadlines(topics, "ResponseDue"))) == expected)  # noqa: B023
    assert len(journalled(topics, "TicketOpened")) == 2


async def test_an_account_stays_where_0_1_0_has_started_its_subscription(topics):
    """There its credits are granted once, and its tickets are covered. A ticket that was uncovered because it
    went astray gets its deadline."""
    elsewhere = (own_partition("A-1") + 1) % 6
    astray = (own_partition("A-2") + 1) % 6
    for topic, event, partition in (
        (SUBSCRIPTION_EVENTS, subscription(), elsewhere),
        (SUBSCRIPTION_EVENTS, replace(started("A-2"), targets=()), own_partition("A-2")),
        (TICKET_EVENTS, opened("A-2", "T-2"), astray),
    ):
        await write_as_0_1_0(topics, topic, produce(topics, topic, [Raw(encode(event), partition=partition)]))
    await publish_events(topics, [*october(), replace(opened("A-1", "T-1"), subscription="S-1")], "/test")
    for _ in range(2):
        async with sla_service(topics) as service:
            await service.until(lambda: credits_by_name(topics) == EXPECTED_CREDITS)
            await service.until(lambda: set(deadlines(topics, "ResponseDue")) == {"T-1", "T-2"})
    of_account = [
        partition
        for partition, event in journalled(topics, "SubscriptionStarted", "TicketOpened")
        if event["account"] == "A-1"
    ]
    assert of_account == [elsewhere, elsewhere]


async def test_a_ticket_waits_for_the_transaction_that_starts_its_subscription(topics):
    async with sla_service(topics) as service:
        producer = open_producer(topics, transactional=True)
        send(producer, topics.topic(SUBSCRIPTION_EVENTS), [started("A-1")])
        await publish_events(topics, [opened("A-1", "T-1")], "/test")
        while not any(lag["subscription.events"] for lag in (await service.sla.writer.lag()).values()):
            await service.until(lambda: True)
        assert journalled(topics, "TicketOpened") == []
        producer.commit_transaction()
        await service.until(lambda: deadlines(topics, "ResponseDue") == ["T-1"])


async def test_results_in_another_partition_than_their_target_are_reported_once(topics):
    declared, *results = list(october())[:9]
    await publish_events(topics, [declared], "/test")
    elsewhere = (partition_of(b"shop", 12) + 1) % 12
    produce(topics, PROBE_RESULTS, [Raw(encode(one), b"shop", partition=elsewhere) for one in results])
    async with sla_service(topics) as service:
        await service.until(lambda: service.uptime.partitions[elsewhere].position == len(results) - 1)
    (letter,) = read_topic(topics, DEAD_LETTERS)
    assert f"results of shop do not count in partition {elsewhere}" in letter.headers["reason"]
