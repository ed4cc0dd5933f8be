"""The SLA service on a real Kafka: what it publishes, and what it does with records that it cannot use."""

from __future__ import annotations

import json
from datetime import date

from msgspec.structs import replace

from garant.events import TermsPublished, TicketClosed, TicketOpened
from garant.events.codec import encode
from garant.terms import BUILT_IN, WEEKDAYS, Week
from garant.time import HOUR, MINUTE, Instant
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import (
    DEAD_LETTERS,
    DEADLINES,
    MONTHS,
    PROBE_RESULTS,
    QUOTA,
    REJECTED,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
    UPTIME_CHANGES,
)
from tests.kit.waiting import until
from tests.services.sla.kit.service import (
    EXPECTED_CREDITS,
    OCTOBER,
    StartSla,
    credits_by_name,
    october,
    produce,
    published,
    replayed,
    sla_service,
    subscription,
    values,
)


async def test_an_outage_becomes_a_credit_and_invalid_records_do_no_harm(topics: KafkaSettings) -> None:
    """Replaying the journal gives the very bytes that were published."""
    wrong_topic = encode(subscription("S-9"))
    unreadable = [
        (UPTIME_CHANGES, b"\xff\x00 poison", None),
        (PROBE_RESULTS, b'{"type":"ProbeResult"}', None),
        (SUBSCRIPTION_EVENTS, b"[1]", None),
        (TICKET_EVENTS, wrong_topic, None),
        (TICKET_EVENTS, b'{"type":"TicketClosed"}', b"not/ours"),
    ]
    unknown = b'{"type":"SubscriptionPaused","account":"A-1"}'
    produce(topics, *unreadable, (SUBSCRIPTION_EVENTS, unknown, None))
    await publish_events(topics, [*october(), subscription()], "/test")
    async with sla_service(topics) as service:
        await service.until(lambda: credits_by_name(topics) == EXPECTED_CREDITS and values(topics, MONTHS))
        await service.until(lambda: len(values(topics, DEAD_LETTERS)) >= len(unreadable))
        await service.until(lambda: published(topics) == replayed(topics))
    dead_letters = list(read_topic(topics, DEAD_LETTERS))
    assert {record.value for record in dead_letters} == {value for _, value, _ in unreadable}
    sources = {record.headers["origin"].split("/")[0] for record in dead_letters}
    assert sources == {topic.name for topic, _, _ in unreadable}
    (rejected,) = [json.loads(value) for value in values(topics, REJECTED)]
    assert "SubscriptionPaused" in rejected["reason"]
    assert rejected["source"]["topic"] == SUBSCRIPTION_EVENTS.name


async def test_an_unreadable_record_is_reported_once_also_after_a_restart(topics: KafkaSettings) -> None:
    produce(topics, (TERMS_EVENTS, b"poison", None), (TICKET_EVENTS, b"poison", None))
    async with sla_service(topics) as service:
        await service.until(lambda: len(values(topics, DEAD_LETTERS)) == 2)
    unknown = b'{"type":"Unknown"}'
    async with sla_service(topics) as service:
        produce(topics, (TERMS_EVENTS, unknown, None), (TICKET_EVENTS, unknown, None))
        expected = topics.account_partitions + 1  # terms are rejected in each partition
        await service.until(lambda: len(set(values(topics, REJECTED))) == expected)
    assert len(values(topics, DEAD_LETTERS)) == 2
    assert published(topics) == replayed(topics)


async def test_time_alone_puts_tickets_at_risk_and_misses_them_also_after_a_restart(
    topics: KafkaSettings,
) -> None:
    """Support is open round the clock, and a response is due within an hour."""
    always = Week(**dict.fromkeys(WEEKDAYS, (("00:00", "24:00"),)))
    terms = replace(BUILT_IN, support=replace(BUILT_IN.support, week=always, news_grace_minutes=0))
    now = OCTOBER + 24 * HOUR
    opened = TicketOpened("A-1", "S-1", "T-1", "down", "account", Instant(now))
    await publish_events(
        topics, [TermsPublished("t", date(2026, 1, 1), False, terms), subscription()], "/test"
    )

    def types() -> list[str]:
        return [json.loads(value)["type"] for value in dict.fromkeys(values(topics, DEADLINES))]

    async with sla_service(topics, lambda: now) as service:
        await service.until(lambda: values(topics, QUOTA))
        await publish_events(topics, [opened], "/test")
        await service.until(lambda: types() == ["ResponseDue"])
        now += 45 * MINUTE
        await service.until(lambda: types() == ["ResponseDue", "ResponseAtRisk"])
    now += 15 * MINUTE + 1
    async with sla_service(topics, lambda: now) as service:
        await service.until(lambda: types() == ["ResponseDue", "ResponseAtRisk", "ResponseMissed"])
    assert published(topics) == replayed(topics)


async def test_an_origin_counts_on_its_own_topic_only_also_after_a_restart(topics: KafkaSettings) -> None:
    """Whoever may write tickets uses an origin of billing there, with a high number: it does no harm."""

    def subscriptions() -> set[str]:
        return {json.loads(value)["subscription"] for value in values(topics, QUOTA)}

    closed = encode(TicketClosed("A-1", "T-1", OCTOBER))
    first, second = encode(subscription("S-1")), encode(subscription("S-2"))
    produce(topics, (TICKET_EVENTS, closed, b"billing.outbox/0/1000000/0"))
    async with sla_service(topics) as service:
        await service.until(lambda: values(topics, REJECTED))
        produce(topics, (SUBSCRIPTION_EVENTS, first, b"billing.outbox/0/1/0"))
        await service.until(lambda: subscriptions() == {"S-1"})
    async with sla_service(topics) as service:
        produce(topics, (SUBSCRIPTION_EVENTS, first, b"billing.outbox/0/1/0"))
        produce(topics, (SUBSCRIPTION_EVENTS, second, b"billing.outbox/0/2/0"))
        await service.until(lambda: subscriptions() == {"S-1", "S-2"})
    assert len(values(topics, REJECTED)) == 1  # the repeated start is not in the journal


async def test_when_one_of_two_instances_is_killed_the_other_takes_over(
    topics: KafkaSettings, start_sla: StartSla
) -> None:
    first, second = start_sla("a"), start_sla("b")
    await until(lambda: first.ready and second.ready)
    events = [*october(), *october("mail"), subscription(), subscription("S-2", "mail")]
    await publish_events(topics, events[:2_000], "/test")
    first.kill()
    await publish_events(topics, events[2_000:], "/test")
    expected = {**EXPECTED_CREDITS, "S-2/outage/2026-10-10T00:00:00.000Z": "6.58"}
    await until(lambda: credits_by_name(topics) == expected)
    await until(lambda: published(topics) == replayed(topics))
