"""The billing service with a real broker: every credit is booked once, and every event is published."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from kafka import KafkaConsumer, TopicPartition
from sqlalchemy import text
from structlog.testing import capture_logs

from cli.archive.align_database import align_database
from cli.local.ports import free_port
from garant.events import SubscriptionCancelled
from garant.events.codec import decode_billing_event, encode
from garant.events.origin import ORIGIN
from services.billing import metrics
from services.billing.app import serve
from services.billing.invoices.store import list_invoices
from services.billing.subscriptions.store import record_event
from services.billing.tables import BILLING_DATABASE, positions
from shared.database import (
    DatabaseUnusable,
    migrate,
    open_engine,
    read_transaction,
    wall_clock,
    write_transaction,
)
from shared.database.consumer_offsets import read_offsets
from shared.database.outbox_check import DatabaseOutOfSync
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.cloudevents import DEAD_LETTER_REASON
from shared.settings import KafkaSettings
from shared.topics import BILLING_CREDITS, CREDITS, DEAD_LETTERS, MONTHS, QUOTA, SUBSCRIPTION_EVENTS
from tests.kit.databases import SetClock, empty_url
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import (
    ADDRESS,
    billing_database,
    book,
    credit,
    month_closed,
    quota_warning,
    started,
)
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.service import (
    SUBSCRIPTION,
    Service,
    make_settings,
    publish,
    run_service,
    wait_for,
)

NEW_YEAR = f"{datetime.now(UTC).year}-01-01"


async def wait_for_published(kafka: KafkaSettings, count: int) -> list[Record]:
    """Waits until `count` events of subscriptions are on Kafka."""

    async def read() -> list[Record]:
        records = await asyncio.to_thread(read_published, kafka)
        return records if len(records) == count else []

    return await wait_for(read)


async def wait_until_consumed(kafka: KafkaSettings) -> None:
    """Waits until the consumer group has committed all credits."""

    async def is_consumed() -> bool:
        return await asyncio.to_thread(read_lag, kafka) == 0

    await wait_for(is_consumed)


def read_lag(kafka: KafkaSettings) -> int:
    """How many records of sla.credits the consumer group has not committed."""
    consumer = KafkaConsumer(bootstrap_servers=kafka.bootstrap, group_id=kafka.group("billing"))
    try:
        name = kafka.topic(CREDITS)
        partitions = [TopicPartition(name, number) for number in consumer.partitions_for_topic(name) or ()]
        ends = consumer.end_offsets(partitions)
        return sum(ends[partition] - (consumer.committed(partition) or 0) for partition in partitions)
    finally:
        consumer.close()


def read_published(kafka: KafkaSettings) -> list[Record]:
    return list(read_topic(kafka, SUBSCRIPTION_EVENTS))


@pytest.fixture
def url(tmp_path: Path) -> str:
    return f"sqlite:///{tmp_path / 'billing.db'}"


async def test_the_service_stores_what_it_consumes_and_publishes_subscriptions(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    credits = [credit("33.27"), credit("33.27"), credit("-13.27", revision=2, total="20.00")]
    held = credit("10000.01", subscription="S-2", account="A-2")
    publish(topics, CREDITS, [b"\xff no json", b'{"type":"CreditForgotten"}', b"", *credits, held])
    publish(topics, QUOTA, [quota_warning(), quota_warning(), b"no json", quota_warning(90, at=1)])
    publish(topics, MONTHS, [b"no json", month_closed("2025-12")])
    with capture_logs() as logs:
        async with run_service(topics, url, tmp_path, issue_invoices=False) as service:
            await wait_for(service.is_ready)
            await service.request("POST", "/subscriptions", SUBSCRIPTION | {"starts_on": "2026-01-01"})
            change = {"effective_on": "2027-01-01", "price": "900.00"}
            await service.request("POST", "/subscriptions/S-1/changes", change)
            await wait_for_published(topics, 2)
            await wait_until_consumed(topics)
            assert await service.granted() == {"2025-11": "20.00"}

            async def warnings() -> bool:
                return len(await service.request("GET", "/subscriptions/S-1/quota-warnings")) == 2

            async def complete_draft() -> Any:
                (draft,) = await service.request("GET", "/drafts")
                return draft["waits_for_month"] is None and draft

            await wait_for(warnings)
            assert (await wait_for(complete_draft))["total"] == "1180.00"
            assert [one["credit"] for one in await service.request("GET", "/held")] == [held.credit]
    levels = {one["event"]: one["log_level"] for one in logs}
    assert (levels["billing.credit.booked"], levels["billing.credit.held"]) == ("info", "error")

    dead = list(read_topic(topics, DEAD_LETTERS))
    assert sorted(record.headers[ORIGIN].split("/")[0] for record in dead) == [
        *["sla.credits"] * 3,
        "sla.months",
        "sla.quota",
    ]
    assert all(record.headers[DEAD_LETTER_REASON] for record in dead)
    published = read_published(topics)
    assert published[0].value == encode(started(starts_on="2026-01-01"))
    assert [record.headers[ORIGIN] for record in published] == [
        "billing.outbox/0/1/0",
        "billing.outbox/0/2/0",
    ]


async def test_another_system_publishes_subscriptions_and_gets_what_to_deduct(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    unknown = SubscriptionCancelled("A-1", "S-9", None)
    publish(topics, SUBSCRIPTION_EVENTS, [b"no json", unknown, started(), started()])
    publish(topics, CREDITS, [credit("33.27")])
    async with run_service(topics, url, tmp_path, invoiced_by="api", issue_every_s=0.1) as service:
        await wait_for(service.is_ready)

        async def credits() -> Any:
            rows = await service.request("GET", "/credits?status=open")
            return rows and rows[0]["reference"] and rows

        (found,) = await wait_for(credits)
        assert (await service.request("GET", "/subscriptions/S-1"))["price"] == "1200.00"
        settlement = {"settlement": found["reference"], "credit": found["credit"], "amount": found["open"]}
        await service.request("POST", "/subscriptions/S-1/settlements", {**settlement, "document": "INV-1"})

        async def published() -> Any:
            records = await asyncio.to_thread(read_topic, topics, BILLING_CREDITS)
            events = [decode_billing_event(record.value or b"") for record in records]
            return len(events) == 2 and events

        approved, settled = await wait_for(published)
    assert (approved.revision, approved.total) == (1, 33_27)
    assert (settled.amount, settled.document) == (33_27, "INV-1")
    assert len(list(read_topic(topics, SUBSCRIPTION_EVENTS))) == 4


async def test_the_service_transfers_only_the_credits_whose_quiet_period_is_over(
    topics: KafkaSettings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "credits.csv"
    monkeypatch.setenv("GARANT_BILLING_CSV_FILE", str(file))
    with billing_database("sqlite", tmp_path) as engine:
        book(engine, credit("5.00"), wall_clock)
        book(engine, credit("7.00", subscription="S-2"), SetClock("2026-01-15T12:00:00.000Z"))
        settings = {"invoiced_by": "csv", "issue_every_s": 0.1, "quiet_minutes": 60}
        async with run_service(topics, str(engine.url), tmp_path, **settings):
            await wait_for(lambda: asyncio.to_thread(lambda: file.exists() and "S-2/" in file.read_text()))
    assert "S-1/" not in file.read_text()


async def test_the_choice_of_another_system_holds_at_once_and_after_a_restart(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    publish(topics, CREDITS, [credit("33.27")])
    for is_first in (True, False):
        async with run_service(topics, url, tmp_path, issue_every_s=0.1) as service:
            await wait_for(service.is_ready)
            if is_first:
                await service.request("PUT", "/seller/issuer", {"invoiced_here": False})
            await wait_for(lambda: service.request("GET", "/transfers"))
            assert not (await service.request("GET", "/seller"))["invoiced_here"]


async def test_a_restored_database_gets_back_what_both_systems_published_about_subscriptions(
    topics: KafkaSettings, url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish(topics, SUBSCRIPTION_EVENTS, [started()])
    async with run_service(topics, url, tmp_path, invoiced_by="api") as service:
        await wait_for(lambda: is_known(service))
        change = {"effective_on": "2025-06-01", "price": "900.00"}
        await service.request("POST", "/subscriptions/S-1/changes", change)
        await wait_for_published(topics, 2)

    restored = f"sqlite:///{tmp_path / 'restored.db'}"
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    monkeypatch.setenv("GARANT_BILLING_DATABASE_URL", restored)
    monkeypatch.setenv("GARANT_BILLING_INVOICED_BY", "api")
    for _ in range(2):  # the second time, nothing is missing
        report = await asyncio.to_thread(align_database, topics, "billing")
        assert "subscription.events: billing reads what it lacks when it starts, 0 events" in report
        async with run_service(topics, restored, tmp_path, invoiced_by="api") as service:

            async def has_price() -> bool:
                known = await is_known(service)
                return known and (await service.request("GET", "/subscriptions/S-1"))["price"] == "900.00"

            await wait_for(has_price)
            events = await service.request("GET", "/subscription-events?account=A-1")
            assert [one["event"]["type"] for one in events] == ["SubscriptionStarted", "SubscriptionChanged"]


async def is_known(service: Service) -> bool:
    """Whether the service runs and has a subscription."""
    return await service.is_ready() and bool(await service.request("GET", "/subscriptions"))


async def test_no_invoice_is_issued_while_that_is_switched_off(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    """After a restore, customers may have invoices that the database lacks."""
    metrics.SUBSCRIPTIONS_TO_APPROVE.set(0)
    async with run_service(topics, url, tmp_path, issue_invoices=False, issue_every_s=0.1) as service:
        await wait_for(service.is_ready)
        await service.request("POST", "/subscriptions", SUBSCRIPTION | {"targets": [], "starts_on": NEW_YEAR})
        await service.request("PUT", "/customers/A-1", {"name": "Muster AG", **ADDRESS})
        many_terms = {"subscription": "S-2", "starts_on": "2015-01-01"}
        await service.request("POST", "/subscriptions", SUBSCRIPTION | many_terms)

        async def has_looked() -> bool:
            return bool(metrics.SUBSCRIPTIONS_TO_APPROVE.collect()[0].samples[0].value)

        await wait_for(has_looked)
        assert await service.request("GET", "/invoices") == []
    async with run_service(topics, url, tmp_path, issue_every_s=0.1) as service:
        await wait_for(service.is_ready)
        await wait_for(lambda: service.request("GET", "/invoices"))


async def test_a_service_that_is_killed_between_two_steps_books_and_publishes_everything(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    engine = open_engine(url, BILLING_DATABASE)
    migrate(engine, BILLING_DATABASE)
    record_event(engine, started(), wall_clock)
    engine.dispose()
    environment = {
        **os.environ,
        "GARANT_HOME": str(tmp_path),
        "GARANT_BILLING_DATABASE_URL": url,
        "GARANT_BILLING_PORT": str(free_port()),
    }
    command = [sys.executable, "-c", "from cli.main import run; run()", "run", "billing"]
    for failpoint, credits in (("outbox.published", []), ("billing.record.stored", [credit("33.27")])):
        publish(topics, CREDITS, credits)
        killed = await asyncio.to_thread(
            subprocess.run, command, env=environment | {"GARANT_FAILPOINTS": failpoint}, timeout=WITHIN_S
        )
        assert killed.returncode == -signal.SIGKILL, failpoint
    with read_transaction(engine) as connection:  # by this a restore tells a database that is too new
        assert list(read_offsets(connection, positions).values()) == [0]
    engine.dispose()
    async with run_service(topics, url, tmp_path) as service:
        await wait_until_consumed(topics)
        entries = await service.request("GET", "/subscriptions/S-1/ledger")
        assert [entry["kind"] for entry in entries].count("credit") == 1

        async def is_repeated() -> bool:
            return len(await asyncio.to_thread(read_published, topics)) > 1

        await wait_for(is_repeated)
    first, *repeated = read_published(topics)
    assert {(one.value, str(one.headers)) for one in repeated} == {(first.value, str(first.headers))}


async def test_a_database_restored_from_a_backup_books_the_credits_since_then(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    """The consumer group is beyond them, but the database has its own offsets."""
    publish(topics, CREDITS, [credit("10.00")])
    async with run_service(topics, url, tmp_path) as service:
        await wait_for(service.is_ready)
        await wait_until_consumed(topics)
    database = Restorable(open_engine(url, BILLING_DATABASE), SetClock())
    database.dump()  # a copy of the file would lack what is still in the write-ahead log
    publish(topics, CREDITS, [credit("20.00", revision=2, total="30.00")])
    async with run_service(topics, url, tmp_path) as service:
        await wait_for(service.is_ready)
        await wait_until_consumed(topics)
    assert list(database.open_amounts().values()) == ["30.00"]
    database.load_dump()
    assert list(database.open_amounts().values()) == ["10.00"]
    database.engine.dispose()
    async with run_service(topics, url, tmp_path) as service:
        await wait_for(service.is_ready)

        async def is_booked() -> bool:
            return await service.granted() == {"2025-11": "30.00"}

        await wait_for(is_booked)
        entries = await service.request("GET", "/subscriptions/S-1/ledger")
        assert [entry["amount"] for entry in entries] == ["10.00", "20.00"]


async def test_a_database_that_was_not_resynchronised_issues_no_invoice(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    """Its numbers may be on invoices that customers have."""
    async with run_service(topics, url, tmp_path) as service:
        await wait_for(service.is_ready)
        await service.request("POST", "/subscriptions", SUBSCRIPTION)
        await wait_for_published(topics, 1)
    restored = f"sqlite:///{tmp_path / 'restored.db'}"
    engine = open_engine(restored, BILLING_DATABASE)
    migrate(engine, BILLING_DATABASE)
    record_event(engine, started("S-2", starts_on=NEW_YEAR), wall_clock)
    with pytest.raises(DatabaseOutOfSync):
        await serve(make_settings(restored), topics, tmp_path)
    with read_transaction(engine) as connection:
        assert list_invoices(connection) == []
    engine.dispose()


async def test_a_credit_that_cannot_be_booked_ends_the_service_and_is_not_skipped(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    engine = open_engine(url, BILLING_DATABASE)
    migrate(engine, BILLING_DATABASE)
    with write_transaction(engine) as connection:
        connection.execute(text("ALTER TABLE limit_checks RENAME TO elsewhere"))
    publish(topics, CREDITS, [credit("33.27")])
    settings = make_settings(url)
    with pytest.raises(DatabaseUnusable, match="limit_checks"):
        await serve(settings, topics, tmp_path)
    assert read_lag(topics) == 1
    with write_transaction(engine) as connection:
        connection.execute(text("ALTER TABLE elsewhere RENAME TO limit_checks"))
    engine.dispose()
    async with run_service(topics, url, tmp_path) as service:
        await wait_for(service.is_ready)
        await wait_until_consumed(topics)
        assert await service.granted() == {"2025-11": "33.27"}


async def test_without_kafka_subscriptions_are_recorded_and_published_later(
    topics: KafkaSettings, url: str, tmp_path: Path
) -> None:
    port = free_port()
    away = topics.model_copy(update={"bootstrap": f"127.0.0.1:{port}"})
    async with run_service(away, url, tmp_path) as service:

        async def start_subscription() -> Any:
            with contextlib.suppress(OSError):
                return await service.request("POST", "/subscriptions", SUBSCRIPTION)

        await wait_for(start_subscription)
        assert not await service.is_ready()
        async with forward(port, topics.bootstrap):
            (record,) = await wait_for_published(topics, 1)
    assert record.value == encode(started())


@contextlib.asynccontextmanager
async def forward(port: int, address: str) -> AsyncIterator[None]:
    """Forwards connections to `port` to the broker at `address`."""
    host, _, target = address.partition(":")

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(65_536):
            writer.write(data)
        writer.close()

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        to_broker = await asyncio.open_connection(host, int(target))
        with contextlib.suppress(ConnectionError):
            await asyncio.gather(copy(reader, to_broker[1]), copy(to_broker[0], writer))

    server = await asyncio.start_server(connect, "127.0.0.1", port)
    try:
        yield
    finally:
        server.close()


@pytest.mark.needs("postgresql")
async def test_two_instances_on_postgresql_share_the_work(topics: KafkaSettings, tmp_path: Path) -> None:
    with empty_url("postgresql", tmp_path) as url:
        async with run_service(topics, url, tmp_path) as second:
            async with run_service(topics, url, tmp_path) as first:
                await wait_for(first.is_ready)
                await wait_for(second.is_ready)
                for number in range(6):
                    body = SUBSCRIPTION | {"subscription": f"S-{number}", "account": f"A-{number}"}
                    await (first, second)[number % 2].request("POST", "/subscriptions", body)
                publish(topics, CREDITS, [credit("1.00", subscription=f"S-{n}") for n in range(6)])
                await wait_until_consumed(topics)
                await wait_for_published(topics, 6)
                for number in range(6):
                    assert await first.granted(f"S-{number}") == {"2025-11": "1.00"}
            await second.request("POST", "/subscriptions", SUBSCRIPTION | {"subscription": "S-6"})
            await wait_for_published(topics, 7)
    origins = [record.headers[ORIGIN] for record in read_published(topics)]
    assert sorted(origins) == [f"billing.outbox/0/{number}/0" for number in range(1, 8)]
