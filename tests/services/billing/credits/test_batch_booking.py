"""Credits and months that come in thousands are stored together, with the same result as one by one."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from itertools import groupby
from random import Random

import pytest
from aiokafka.errors import RequestTimedOutError
from msgspec.structs import replace
from sqlalchemy import select

from garant.events.codec import encode
from garant.money import Amount
from garant.time import DAY
from services.billing.credits.holds.release import release_credits
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.credits.limits import CreditLimits
from services.billing.credits.search import find_credits
from services.billing.imports.store import import_rows
from services.billing.metrics import PUBLISHED
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import (
    CREDIT_OUTBOX,
    EVENT_OUTBOX,
    closed_months,
    conflicting_credits,
    credit_events,
    credit_outbox,
    ledger_entries,
    limit_checks,
    positions,
    releases,
)
from shared.database import event_outbox, write_transaction
from shared.database.consumer_offsets import read_offsets
from shared.kafka.blocking_reader import read_topic
from shared.kafka.connection import KafkaConnection
from shared.kafka.ordered_producer import append_records, partition_of
from shared.kafka.publish import send_record
from shared.requests.billing.imports import ImportRow
from shared.topics import BILLING_CREDITS
from tests.kit.databases import SetClock, recorded_statements
from tests.services.billing.kit.basics import ON_BOTH, Billing, billing_database, credit, month_closed
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.service import wait_for

LIMITS = CreditLimits(Amount(9_000), Amount(12_000), "Europe/Zurich")
TABLES = (ledger_entries, limit_checks, credit_events, credit_outbox, conflicting_credits)


def book_together(billing, credits, limits=LIMITS, offsets=None):
    received = [ReceivedCredit(one, encode(one), "sla.credits/0/7/0") for one in credits]
    return book_credits(billing.engine, received, billing.clock, limits, offsets)


def read_rows(billing, table):
    return billing.read(
        lambda connection: connection.execute(select(table).order_by(*table.primary_key)).all()
    )


def random_credits(chance, count):
    """Revisions up and down of few credits, some out of order, repeated, or contradicting others."""
    credits, last = [], {}
    for _ in range(count):
        number, period = chance.randrange(6), f"2025-0{chance.randint(1, 3)}"
        revision, total = last.get((number, period), (0, 0))
        new = chance.randrange(70)
        last[number, period] = revision + 1, new
        whose = {"subscription": f"S-{number}", "account": f"A-{number // 2}", "period": period}
        currency = "EUR" if number == 5 else "CHF"
        one = credit(
            f"{new - total}.00", total=f"{new}.00", revision=revision + 1, currency=currency, **whose
        )
        credits.insert(len(credits) - (chance.random() < 0.2) * chance.randrange(9), one)
        if chance.random() < 0.4:
            other = chance.choice(credits)
            unused = replace(one.journal, index=len(credits))
            wrong = [
                replace(other, terms="other"),
                replace(other, journal=unused),
                replace(other, revision=90),
                replace(other, revision=91, journal=unused, account="A-9"),
                replace(other, revision=92, journal=unused, credit="S-1/uptime/never"),
            ]
            credits.append(other if chance.random() < 0.4 else chance.choice(wrong))
    return credits


@ON_BOTH
def test_credits_booked_together_leave_the_same_tables_as_one_by_one(billing, kind, tmp_path):
    chance, results = Random(1), []
    credits = random_credits(chance, 50)
    (tmp_path / "other").mkdir()
    with billing_database(kind, tmp_path / "other") as engine:
        single = Billing(engine, billing.clock)
        while credits:
            size = chance.randint(5, 30)
            batch, credits = credits[:size], credits[size:]
            results += book_together(billing, batch)
            assert results[-len(batch) :] == [single.book(one, LIMITS) for one in batch]
            for held in billing.held()[:1]:
                for each in (billing, single):
                    each.release(held.credit, key=f"R-{len(results)}")
            billing.clock.now += chance.choice([0, 0, DAY])
        for table in TABLES:
            assert read_rows(billing, table) == read_rows(single, table) != []
    assert set(results) == {"booked", "held", "repeat", "quarantined"}
    assert {row.hold_reason for row in read_rows(billing, limit_checks)} == {
        *(None, "account-day", "day", "held-credit")
    }
    assert len({row.reason for row in read_rows(billing, conflicting_credits)}) >= 3


@ON_BOTH
def test_a_hundred_credits_and_months_take_as_many_statements_as_two(billing):
    def count_statements(numbers):
        with recorded_statements(billing.engine) as statements:
            credits = [credit("1.00", subscription=f"S-{n}", account=f"A-{n}") for n in numbers]
            assert set(book_together(billing, credits, offsets={"sla.credits/0": numbers[-1]})) == {"booked"}
            months = [month_closed("2025-11", f"S-{n}") for n in numbers]
            store_closed_months(billing.engine, months, "sla.credits/0", numbers[-1])
        return len(statements)

    billing.read(accepted_terms)  # or the first booking would load them
    assert count_statements(range(2)) == count_statements(range(2, 102)) <= 28
    assert len(read_rows(billing, credit_outbox)) == len(read_rows(billing, closed_months)) == 102
    assert billing.read(read_offsets, positions) == {"sla.credits/0": 101}


@ON_BOTH
def test_of_a_month_that_comes_several_times_at_once_the_highest_revision_stays(billing):
    months = [replace(month_closed("2025-11"), revision=n, down_ms=n) for n in (1, 3, 2, 3)]
    store_closed_months(billing.engine, months, "sla.credits/0", 0)
    assert [(row.revision, row.down_ms) for row in read_rows(billing, closed_months)] == [(3, 3)]


def test_a_batch_that_fails_leaves_nothing(billing, monkeypatch):
    monkeypatch.setattr("services.billing.credits.ledger.failpoint", lambda _: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        book_together(billing, [credit("1.00"), credit("2.00")], offsets={"sla.credits/0": 1})
    assert not any(read_rows(billing, table) for table in (*TABLES, positions))


def test_a_credit_that_was_released_before_a_restore_is_not_held_amid_others(billing):
    it = Restorable(billing.engine, SetClock())
    it.dump()
    credits = [credit(amount, subscription=f"S-{n}") for n, amount in enumerate(["1.00", "95.00", "96.00"])]
    assert it.book(credits[1], LIMITS) == "held"
    it.release(credits[1].credit)
    published = it.published()
    it.load_dump()
    it.restore_events([], published)
    assert book_together(it, credits) == ["booked", "booked", "held"]
    assert [one.event.credit for one in it.published()] == [credits[1].credit, credits[0].credit]


@pytest.mark.parametrize("kind", ["postgresql"])  # SQLite has one writer at a time
def test_instances_that_book_the_same_credits_in_other_orders_book_each_once_within_the_limit(billing):
    credits = [credit("10.00", subscription=f"S-{n}", account=f"A-{n}") for n in range(50)]
    batches = [Random(seed).sample(credits, len(credits)) for seed in range(4)]
    with ThreadPoolExecutor(4) as pool:
        results = [
            one for some in pool.map(lambda batch: book_together(billing, batch), batches) for one in some
        ]
    assert sorted(results) == ["booked"] * 12 + ["held"] * 38 + ["repeat"] * 150


@pytest.mark.parametrize("kind", ["postgresql"])
def test_a_booking_that_hangs_holds_no_lock_without_a_time_limit(billing):
    with recorded_statements(billing.engine) as statements:
        book_together(billing, [credit("1.00")])
    first = next(str(one) for one in statements if "advisory" in str(one) or "idle_in" in str(one))
    assert "idle_in_transaction_session_timeout" in first


@ON_BOTH
def test_credits_released_together_leave_the_same_tables_as_one_by_one(billing, kind, tmp_path):
    (tmp_path / "other").mkdir()
    with billing_database(kind, tmp_path / "other") as engine:
        single = Billing(engine, billing.clock)
        for each in (billing, single):
            book_together(each, random_credits(Random(2), 50))
        held = {one.credit: one.amount for one in sorted(billing.held(), key=lambda one: one.credit)}
        released = release_credits(billing.engine, held, "R", "anna", "looked at it", billing.clock)
        assert sorted(released) == list(held)
        assert len({one.partition("/")[0] for one in held}) < len(held)
        for one in released:
            single.release(one, key=one)
        assert billing.held() == []
        assert read_rows(billing, credit_events) == read_rows(single, credit_events)
        together, each = (
            [row[:5] + row[6:] for row in read_rows(one, releases)] for one in (billing, single)
        )
        assert together == each


def test_a_release_of_many_passes_over_what_has_changed_or_was_released_under_its_key(billing):
    def release(amounts):
        return release_credits(billing.engine, amounts, "R", "anna", "looked at it", billing.clock)

    held, changed, passed = credits = [
        credit(amount, subscription=f"S-{n}") for n, amount in enumerate(["95.00", "96.00", "1.00"])
    ]
    book_together(billing, credits)
    seen = {held.credit: 9_500, changed.credit: 9_100, passed.credit: 100, "S-9/uptime/2025-11": 1}
    assert release(seen) == [held.credit]
    book_together(billing, [credit("95.00", total="190.00", revision=2, subscription="S-0")])
    assert release({held.credit: 19_000}) == []
    assert billing.held_amounts() == {changed.credit: "96.00", held.credit: "190.00"}


def test_the_first_page_of_held_credits_says_how_many_there_are(billing, http):
    amounts = "95.00", "96.00", "97.00", "1.00"
    book_together(billing, [credit(amount, subscription=f"S-{n}") for n, amount in enumerate(amounts)])
    first, whole = http.get("/held?limit=1"), http.get("/held")
    assert (first.headers["garant-total"], whole.headers["garant-total"]) == ("3", "3")
    assert "garant-total" not in http.get(f"/held{first.links['next']['url']}").headers


def test_the_work_of_listing_held_credits_grows_no_faster_than_their_number(billing):
    def count_steps(connection):
        steps, sqlite = [], connection.connection.driver_connection
        sqlite.set_progress_handler(lambda: steps.append(1), 100)
        assert len(find_credits(connection, "held", limit=10)) == 10
        sqlite.set_progress_handler(None, 0)
        return len(steps)

    credits = [credit("95.00", subscription=f"S-{n}") for n in range(500)]
    book_together(billing, credits[:100])
    few = billing.read(count_steps)
    book_together(billing, credits[100:])
    assert billing.read(count_steps) < 6 * few


def test_the_events_of_an_import_are_neighbours_by_partition_and_in_order_for_each_account(billing):
    sold = {"price": "1200.00", "currency": "CHF", "term": "year", "deployment": "cloud", "language": "fr"}
    sold |= {"targets": ["T-1"], "starts_on": "2025-01-01"}
    rows = [ImportRow(subscription=f"S-{n}", account=f"A-{n % 20}", **sold) for n in range(40)]
    with write_transaction(billing.engine) as connection:
        import_rows(connection, rows, date(2025, 6, 1), billing.clock, 6)
    pending = billing.read(EVENT_OUTBOX.read_unsent)
    assert len(list(groupby(partition_of(one.key, 6) for one in pending))) <= 6
    for n in range(20):
        of_account = [one.event.subscription for one in pending if one.event.account == f"A-{n}"]
        assert of_account == [f"S-{n}", f"S-{n + 20}"]


async def test_the_outbox_sends_neighbours_together_and_nothing_before_what_has_failed(
    billing, topics, monkeypatch
):
    count = topics.partitions(BILLING_CREDITS)
    first = "A-0"
    other = next(
        f"A-{n}" for n in range(99) if partition_of(b"A-%d" % n, count) != partition_of(b"A-0", count)
    )
    accounts = [first] * 5 + [other] * 3 + [first] * 2
    book_together(
        billing, [credit("1.00", subscription=f"S-{n}", account=one) for n, one in enumerate(accounts)]
    )
    pending, sent = billing.read(CREDIT_OUTBOX.read_unsent), []

    async def fail_once(broker, topic, partition, records):
        sent.append(len(records))
        if len(sent) == 2:
            raise RequestTimedOutError
        return await append_records(broker, topic, partition, records)

    async def is_sent():
        return billing.read(CREDIT_OUTBOX.count_unsent)[0] == 0

    monkeypatch.setattr(event_outbox, "append_records", fail_once)
    connection = KafkaConnection(topics, "billing")
    async with connection.broker as broker:
        connection.connected.set()
        publishing = asyncio.create_task(
            event_outbox.publish_outbox(
                connection, billing.engine, CREDIT_OUTBOX, PUBLISHED, billing.clock, lambda: None
            )
        )
        await wait_for(is_sent)
        publishing.cancel()
        await asyncio.wait([publishing])
        for one in pending:  # as an instance of an earlier release repeats them
            topic = topics.topic(BILLING_CREDITS)
            await (await send_record(broker, topic, one.value, key=one.key, headers=one.headers))
    assert sent == [5, 3, 3, 2]
    records = await asyncio.to_thread(lambda: list(read_topic(topics, BILLING_CREDITS)))
    for _, group in groupby(records, lambda one: one.partition):
        found = [(one.key, one.value, list(one.headers.items())) for one in group]
        assert found[: len(found) // 2] == found[len(found) // 2 :]
    assert len(records) == 20
