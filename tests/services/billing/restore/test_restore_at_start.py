"""Billing starts on a database that was restored, and books what Kafka has before it does anything else."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from cli.archive.align_database import align_database
from cli.local.ports import free_port
from garant.client.author import current_author, set_author
from garant.events import SubscriptionChanged
from garant.events.sla import QuarterFigures
from garant.events.terms import terms_event
from services.billing.app import issue_and_update_gauges
from services.billing.credits.ledger import read_entries
from services.billing.invoices.credit_notes import issue_credit_notes, list_credit_notes
from services.billing.restore.database import restore_database
from services.billing.restore.history import list_restores
from services.billing.restore.hold import hold_invoicing
from services.billing.settings import BillingSettings
from services.billing.subscriptions.awaited_months import find_awaited_months
from services.billing.subscriptions.store import read_subscription, record_event
from services.billing.tables import EVENT_OUTBOX, credit_outbox
from shared.database import wall_clock, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import BILLING_CREDITS, CREDITS, MONTHS, TERMS_EVENTS
from tests.cli.kit.archives import publish as publish_outboxes
from tests.kit.plans import QUARTERLY, with_plans
from tests.kit.stored_terms import store_terms
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import CREDIT, billing_database, credit, month_closed, started
from tests.services.billing.kit.goodwill import give_goodwill
from tests.services.billing.kit.restores import PAYOUT, Restorable, lose_database
from tests.services.billing.kit.seller import close_month, issue_credit_note, move_to, rules_with_seller
from tests.services.billing.kit.service import Service, publish, run_service, wait_for


@pytest.fixture
def it(tmp_path: Path) -> Iterator[Restorable]:
    with billing_database("sqlite", tmp_path) as engine:
        it = Restorable(engine, wall_clock, rules_with_seller(tmp_path))
        move_to(it, "CH")
        it.start(starts_on="2025-01-01")
        yield it


async def first_answer(service: Service, method: str, path: str, body: Any = None) -> Any:
    """Asks as soon as the service listens."""
    async with asyncio.timeout(WITHIN_S):
        while True:
            try:
                return await service.request(method, path, body)
            except OSError:
                await asyncio.sleep(0.01)


async def test_nothing_is_paid_issued_held_or_published_twice(
    topics: KafkaSettings, it: Restorable, tmp_path: Path
) -> None:
    it.issue("2025-01-01", it.rules)
    it.cancel("2026-01-01")
    close_month(it, "2025-12")
    it.book(credit("20000.00", period="2025-10"))
    it.dump()
    it.release("S-1/uptime/2025-10")
    it.book(credit("20.00"))
    it.settle(CREDIT, "20.00")
    (number,) = issue_credit_notes(it.engine, it.rules, it.clock)
    await asyncio.to_thread(lose_database, it, topics)

    settings = {"seller_file": it.rules.seller_file, "issue_every_s": 0.1}
    async with run_service(topics, str(it.engine.url), tmp_path, **settings) as service:
        with pytest.raises(AssertionError, match=r"0\.00 is open"):
            await first_answer(service, "POST", "/subscriptions/S-1/settlements", PAYOUT)
        assert await service.request("GET", "/held") == []
        await service.request(
            "POST", "/invoice-hold/release", {"last_number": number}
        )  # although nothing is due
        await asyncio.to_thread(publish, topics, CREDITS, [credit("1.00", period="2025-12")])

        async def published() -> bool:
            return len(await asyncio.to_thread(lambda: list(read_topic(topics, BILLING_CREDITS)))) == 4 + 2

        await wait_for(published)
    (note,) = it.read(list_credit_notes)
    assert (note.number > number, note.total) == (True, 1_08)
    assert set(it.open_amounts().values()) == {"0.00"}


async def test_where_an_invoice_may_be_lost_none_is_issued_until_somebody_gives_the_last_number(
    topics: KafkaSettings, it: Restorable, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An invoice that deducts nothing leaves no event."""
    it.dump()
    (lost,) = it.issue("2025-01-01", it.rules)
    it.book(credit("20.00"))
    await asyncio.to_thread(lose_database, it, topics)
    async with run_service(topics, str(it.engine.url), tmp_path, issue_every_s=0.1) as service:
        with pytest.raises(AssertionError, match="garant invoice resume"):
            await first_answer(service, "POST", "/invoices", {"through": "2025-01-01"})
    assert issue_and_update_gauges(it.engine, it.rules, it.clock) == []
    assert len(it.read(list_restores)) == 1

    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    monkeypatch.setenv("GARANT_BILLING_DATABASE_URL", str(it.engine.url))
    hold_invoicing(tmp_path, it.clock())
    async with run_service(topics, str(it.engine.url), tmp_path) as service:
        with pytest.raises(AssertionError, match="garant invoice resume"):
            await first_answer(service, "POST", "/invoices", {"through": "2025-01-01"})
    await asyncio.to_thread(align_database, topics, "billing", lost.number)
    async with run_service(topics, str(it.engine.url), tmp_path, issue_invoices=False) as service:
        # Without the subscription, none is issued in a year in which more than two billing periods are due.
        asked = {"through": "2025-01-01", "subscription": "S-1"}
        answer = await first_answer(service, "POST", "/invoices", asked)
    assert answer["issued"][0] > lost.number


async def test_a_refund_that_a_lost_void_took_back_is_not_paid_again(
    topics: KafkaSettings, it: Restorable, tmp_path: Path
) -> None:
    """The void opened no credit again, so Kafka has no event that says "void"."""
    (invoice,) = it.issue("2025-01-01", it.rules)
    it.change_price("2025-06-01", "600.00")
    it.cancel("2026-01-01")
    refund = issue_credit_note(it, it.rules, "2025-12")
    it.dump()
    it.void(invoice.number, rules=it.rules)
    await asyncio.to_thread(lose_database, it, topics)
    async with run_service(topics, str(it.engine.url), tmp_path, issue_invoices=False) as service:
        await wait_for(service.is_ready)
    issue_and_update_gauges(it.engine, it.rules, it.clock)
    assert [one.number for one in it.read(list_credit_notes)] == [refund.number]


async def test_plans_terms_and_quarters_come_back_from_kafka(
    topics: KafkaSettings, it: Restorable, tmp_path: Path
) -> None:
    """The dump has neither the terms nor the plans, and the invoice waits for the quarter."""
    it.issue("2025-01-01", it.rules)
    it.dump()
    terms = with_plans("gold", quarterly=QUARTERLY)
    store_terms(it.engine, terms)
    record_event(it.engine, SubscriptionChanged("A-1", "S-1", date(2025, 10, 1), plan="quarterly"), it.clock)
    record_event(it.engine, replace(started(), subscription="S-2", plan="gold"), it.clock)
    it.book(credit("20.00", period="2025-Q4"))
    await asyncio.to_thread(publish, topics, TERMS_EVENTS, [terms_event("1", date(2020, 1, 1), False, terms)])
    await asyncio.to_thread(lose_database, it, topics)

    async with run_service(topics, str(it.engine.url), tmp_path, issue_invoices=False) as service:
        await wait_for(service.is_ready)
        listed = await service.request("GET", "/subscriptions")
        assert [(one["plan"], one["plan_unknown"]) for one in listed] == [
            ("quarterly", False),
            ("gold", False),
        ]
        assert await service.granted() == {"2025-Q4": "20.00"}

        def awaited() -> dict[str, date]:
            year = date(2026, 1, 1), date(2027, 1, 1)
            return it.read(find_awaited_months, [(it.read(read_subscription, "S-1"), year)])

        assert awaited() == {"S-1": date(2025, 12, 1)}
        quarter = QuarterFigures(10**9, 0, 0, 10**7, "99.000", False)
        december = replace(month_closed("2025-12"), met=None, quarter=quarter)
        await asyncio.to_thread(publish, topics, MONTHS, [december])
        await wait_for(lambda: asyncio.to_thread(lambda: not awaited()))
        (month,) = await service.request("GET", "/months?account=A-1&since=2025-12-01")
    assert (month["met"], month["quarter"]["met"]) == (None, False)


async def test_no_money_moves_before_kafka_has_answered_once(
    topics: KafkaSettings, it: Restorable, tmp_path: Path
) -> None:
    it.book(credit("20.00"))
    away = topics.model_copy(update={"bootstrap": f"127.0.0.1:{free_port()}", "wait_s": 15})
    async with run_service(away, str(it.engine.url), tmp_path) as service:
        with pytest.raises(AssertionError, match="try again once Kafka answers"):
            await first_answer(service, "POST", "/subscriptions/S-1/settlements", PAYOUT)
        for path in ("/declines", "/declines/withdrawals", "/goodwill", "/settlements/undo", "/releases"):
            with pytest.raises(AssertionError, match="try again once Kafka answers"):
                await service.request("POST", path, {})
        assert await service.granted() == {"2025-11": "20.00"}
    assert it.open_amounts() == {CREDIT: "20.00"}


async def test_no_credit_is_offered_for_a_batch_before_kafka_has_answered_once(
    topics: KafkaSettings, it: Restorable, tmp_path: Path
) -> None:
    it.book(credit("20.00"))
    away = topics.model_copy(update={"bootstrap": f"127.0.0.1:{free_port()}", "wait_s": 15})
    async with run_service(away, str(it.engine.url), tmp_path, invoiced_by="api") as service:
        listed = await first_answer(service, "GET", "/credit-batches/next")
        assert (listed["waits_for"], await service.request("GET", "/transfers")) == ("start", [])


def test_goodwill_comes_back_whether_kafka_or_the_database_has_lost_it(
    topics: KafkaSettings, it: Restorable
) -> None:
    publish_outboxes(topics, it.engine, EVENT_OUTBOX)
    it.dump()
    id = give_goodwill(it)
    with write_transaction(it.engine) as connection:  # Kafka acknowledged the event, and then lost it
        connection.execute(credit_outbox.update().values(sent_at=it.clock()))
    restore_database(topics, it.engine, BillingSettings(), None, it.clock)
    lose_database(it, topics)
    restore_database(topics, it.engine, BillingSettings(), None, it.clock)
    assert (it.open_amounts(), len(it.published())) == ({id: "20.00"}, 1)
    assert len(it.read(list_restores)) == 1  # the dump is older than the first restore
    assert it.read(list_restores)[0][1] == it.published(EVENT_OUTBOX)[-1].recorded_at


def test_what_is_booked_again_does_not_name_whoever_restores_it(
    topics: KafkaSettings, it: Restorable, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    it.dump()
    it.book(credit("20.00"))
    it.settle(CREDIT, "20.00")
    lose_database(it, topics)
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    monkeypatch.setenv("GARANT_BILLING_DATABASE_URL", str(it.engine.url))
    set_author("root")
    try:
        align_database(topics, "billing", dumped_at=1_000)
        assert current_author() == "root"
    finally:
        set_author(None)
    assert [entry.author for entry in it.read(read_entries, "S-1")] == [None, None]
    assert [until for _, until in it.read(list_restores)] == [1_000]
