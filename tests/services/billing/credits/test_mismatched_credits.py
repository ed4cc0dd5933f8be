"""A credit that rests on another producer's price or date waits until billing and the SLA service agree. The
credits are those of the real projection, for CHF 3,000 a month."""

import asyncio
from datetime import date
from decimal import Decimal
from types import SimpleNamespace

import pytest
from kafka.errors import KafkaTimeoutError
from msgspec.structs import replace

from garant.events import UsageCharged
from garant.events.codec import encode
from garant.events.origin import ORIGIN
from garant.money import Amount
from garant.terms import BUILT_IN, Cap, CreditTerms
from services.billing import consumer
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.subscriptions.mismatches import list_mismatches, read_published_histories
from services.billing.subscriptions.published import store_published
from services.billing.subscriptions.store import read_events, record_event
from services.billing.tables import EVENT_OUTBOX
from shared.kafka.blocking_reader import Record, read_topic
from shared.topics import BILLING_CREDITS, CREDITS, SUBSCRIPTION_EVENTS
from tests.kit import librdkafka
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit import basics
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.credits_only import approved
from tests.services.billing.kit.findings import compare
from tests.services.billing.kit.missed_months import CREDIT, TERMS, TIERS, consume
from tests.services.billing.kit.service import publish as publish_records
from tests.services.billing.kit.service import run_service, wait_for
from tests.services.sla.kit.other_terms import promise, run_quarter, subscribed, uptime
from tests.services.sla.kit.story import HOUR, cancelled, changed, granted, lasting, started

START = started(price="3000.00", term="month", starts_on="2026-11-01")


def price(day, francs):
    return changed(day, price=f"{francs}.00")


def capped(per, percent):
    return promise(uptime(credit=TIERS), credits=CreditTerms(caps=(Cap(per, Decimal(percent)),)))


EVERY_KIND = pytest.mark.parametrize(
    ("terms", "hours"),
    [(TERMS, 2), (promise(), 2), (BUILT_IN, 5), (BUILT_IN, 30), (capped("period", 5), 2)],
    ids=["tiers", "exact", "days", "outage", "cap"],
)


class Vendor:
    """Billing and the SLA service, with the topic subscription.events between them."""

    def __init__(self, billing, terms=TERMS, start=START):
        self.billing, self.topic = billing, []
        self.story = subscribed(terms, price=str(start.price // 100), term=start.term)
        store_terms(billing.engine, terms, version="t", effective_on=date(2026, 1, 1))
        record_event(billing.engine, start, billing.clock)
        self._append(start, is_own=True)

    def _append(self, event, is_own):
        self.billing.clock.now += 1_000
        offset = len(self.topic)
        headers = {ORIGIN: f"{EVENT_OUTBOX.stream}/0/{offset}/0"} if is_own else {}
        self.topic.append(Record(0, offset, int(self.billing.clock()), None, encode(event), headers))
        compare(self.billing, self.topic)

    def publish(self, event):
        """Another producer publishes `event`. Returns what the SLA service makes of it."""
        self._append(event, is_own=False)
        return self.story.record(event)

    def enter(self, event):
        """Staff enter `event`. Returns what the SLA service makes of it."""
        before = len(self.billing.read(read_events, "S-1"))
        record_event(self.billing.engine, event, self.billing.clock)
        assert len(self.billing.read(read_events, "S-1")) == before + 1, "billing must publish it"
        self._append(event, is_own=True)
        return self.story.record(event)

    def calculate_november(self, hours=2):
        self.story.observe("2026-11-01 00:00", "2026-12-01 00:00", lasting("2026-11-20 10:00", hours * HOUR))
        self.story.pass_time("2026-12-01 06:00")
        return list(self.story.emitted)

    def close_november(self, hours=2):
        consume(self.billing, self.calculate_november(hours))

    def reviews(self):
        return {one.review for one in self.billing.held()}

    def mismatches(self):
        found = self.billing.read(lambda one: list(list_mismatches(one, read_published_histories(one))))
        return [one.describe() for _, one in found]


@ON_BOTH
def test_repeating_the_right_price_approves_only_the_revised_total(billing, http):
    vendor = Vendor(billing)
    vendor.enter(price("2026-11-01", 2_100))
    vendor.publish(price("2026-11-01", 21_000))
    detail = "from 2026-11-01, price is 21000.00 in the SLA service and 2100.00 in billing"
    (condition,) = (one for one in http.get("/conditions").json() if one["name"] == "subscription_mismatched")
    assert [(one["subject"], one["detail"]) for one in condition["cases"]] == [("S-1", detail)]
    vendor.close_november()
    assert (vendor.reviews(), approved(billing)) == ({"mismatched"}, [])
    shown = {"field": "price", "since": "2026-11-01", "billing": "2100.00", "sla": "21000.00"}
    assert http.get(f"/credits/{CREDIT}").json()["mismatch"] == shown
    revision = vendor.enter(price("2026-11-01", 2_100))
    assert (vendor.mismatches(), vendor.reviews(), approved(billing)) == ([], {"mismatched"}, [])
    consume(billing, revision)
    assert (billing.held(), approved(billing)) == ([], [(2, "210.00", "210.00")])


@EVERY_KIND
def test_adopting_the_other_price_ends_the_hold_of_every_kind_of_credit(billing, terms, hours):
    vendor = Vendor(billing, terms)
    vendor.publish(price("2026-11-01", 30_000))
    vendor.close_november(hours)
    assert (vendor.reviews(), approved(billing)) == ({"mismatched"}, [])
    assert not vendor.enter(price("2026-11-01", 30_000))
    assert (billing.held(), vendor.mismatches(), len(approved(billing))) == ([], [], 1)


@pytest.mark.parametrize(("terms", "reviews"), [(TERMS, set()), (capped("term", 50), {"mismatched"})])
def test_a_later_price_counts_only_if_it_can_move_a_cap(billing, terms, reviews):
    vendor = Vendor(billing, terms, replace(START, term="year"))
    vendor.publish(price("2027-03-01", 30_000))
    vendor.close_november()
    assert vendor.reviews() == reviews
    consume(billing, vendor.enter(price("2027-03-01", 3_000)))
    assert (billing.held(), len(approved(billing))) == ([], 1)


@pytest.mark.parametrize(
    ("ours", "theirs", "values"),
    [
        ("2026-11-25", None, "empty in the SLA service and 2026-11-25"),
        (None, "2026-11-25", "2026-11-25 in the SLA service and empty"),
    ],
)
@pytest.mark.parametrize("terms", [TERMS, promise()])
def test_an_end_date_is_put_right_by_repeating_it(billing, terms, ours, theirs, values):
    vendor = Vendor(billing, terms)
    if ours:
        vendor.enter(cancelled(ours))
    vendor.publish(cancelled(theirs))
    vendor.close_november()
    assert vendor.mismatches() == [f"from 2026-11-25, ends_on is {values} in billing"]
    assert vendor.reviews() == {"mismatched"}
    consume(billing, vendor.enter(cancelled(ours)))
    assert (billing.held(), vendor.mismatches()) == ([], [])


def test_another_producers_start_that_came_first_decides_the_billing_period(billing):
    record_event(billing.engine, START, billing.clock)
    theirs = Record(1, 0, 1, None, encode(replace(START, term="year")), {})
    ours = Record(0, 0, 2, None, encode(START), {ORIGIN: f"{EVENT_OUTBOX.stream}/0/1/0"})
    compare(billing, [ours, theirs])
    billing.book(basics.credit("10.00", period="2026-11"))
    ((_, mismatch),) = billing.read(lambda one: list(list_mismatches(one, read_published_histories(one))))
    assert (mismatch.field, mismatch.billing, mismatch.sla) == ("term", "month", "year")
    assert [one.review for one in billing.held()] == ["mismatched"]


@pytest.mark.parametrize("late", [price("2026-11-01", 2_000), cancelled("2026-11-25")])
def test_an_event_of_billing_that_is_on_its_way_is_no_mismatch(billing, late):
    vendor = Vendor(billing)
    vendor.publish(price("2026-11-01", 3_000))
    record_event(billing.engine, late, billing.clock)
    vendor.close_november()
    assert vendor.mismatches() == []
    consume(billing, vendor.story.record(late))
    assert (billing.held(), len(approved(billing))) == ([], 1)


@EVERY_KIND
def test_a_wrong_credit_that_is_booked_after_the_correction_is_held(billing, terms, hours):
    vendor = Vendor(billing, terms)
    vendor.publish(price("2026-11-01", 30_000))
    wrong = vendor.calculate_november(hours)
    revision = vendor.enter(price("2026-11-01", 3_000))
    consume(billing, wrong)
    assert (vendor.reviews(), approved(billing)) == ({"mismatched"}, [])
    consume(billing, revision)
    assert (billing.held(), len(approved(billing))) == ([], 1)


def test_of_a_wrong_credit_and_its_revision_in_one_batch_only_the_revision_is_approved(billing):
    vendor = Vendor(billing)
    vendor.publish(price("2026-11-01", 30_000))
    vendor.calculate_november()
    vendor.enter(price("2026-11-01", 3_000))
    credits = enumerate(granted(vendor.story.emitted))
    batch = [ReceivedCredit(one, encode(one), f"sla.credits/0/{n}/0") for n, one in credits]
    book_credits(billing.engine, batch, billing.clock, billing.limits, {})
    assert approved(billing) == [(2, "300.00", "300.00")]


def test_an_outage_after_billings_end_date_stays_held_until_it_is_withdrawn(billing):
    vendor = Vendor(billing, BUILT_IN)
    vendor.enter(cancelled("2026-11-15"))
    vendor.publish(cancelled(None))
    vendor.close_november(30)
    vendor.enter(cancelled("2026-11-15"))
    assert (vendor.reviews(), approved(billing)) == ({"mismatched"}, [])


def test_the_hold_ends_if_the_right_price_gives_the_same_total(billing):
    vendor = Vendor(billing)
    vendor.publish(price("2026-11-30", 3_001))
    vendor.close_november()
    assert vendor.reviews() == {"mismatched"}
    assert not vendor.enter(price("2026-11-30", 3_000))
    assert (billing.held(), approved(billing)) == ([], [(1, "300.00", "300.00")])


def test_a_credit_whose_cap_states_an_outdated_fee_waits_for_a_person(billing, http):
    vendor = Vendor(billing, capped("period", 5))
    vendor.publish(price("2026-11-30", 3_001))
    vendor.close_november()
    assert not vendor.enter(price("2026-11-30", 3_000))
    assert (vendor.reviews(), http.get(f"/credits/{CREDIT}").json()["mismatch"]) == ({"mismatched"}, None)
    billing.release(CREDIT)
    assert approved(billing) == [(1, "150.00", "150.00")]


@pytest.mark.parametrize("basis", ["days", "price", "twelfth"])
@pytest.mark.parametrize("per", [None, "period", "term", "12-months"])
@pytest.mark.parametrize(
    "section",
    [uptime(period="quarter"), uptime(period="quarter", credit=TIERS, share_of="month")],
    ids=["exact", "mean"],
)
def test_billing_finds_the_fee_that_a_right_credit_states(billing, section, per, basis):
    caps = (Cap(per, Decimal("0.01")),) if per else ()
    terms = promise(section, credits=CreditTerms(caps=caps, fee=basis))
    change = price("2026-11-21", 47_111)
    usage = UsageCharged("A-1", "S-1", "2026-11", Amount(77_700), 1)
    outage = lasting("2026-11-20 20:00", 9 * HOUR)
    story = run_quarter(terms, outage, before=(change, usage), starts_on="2026-10-10")
    vendor = Vendor(billing, terms, started(price="36500.00", term="year", starts_on="2026-10-10"))
    vendor.publish(change)
    consume(billing, story.emitted)
    assert vendor.reviews() == {"mismatched"}
    vendor.enter(change)
    assert (billing.held(), len(approved(billing))) == ([], 1)


async def test_the_consumer_reads_each_event_once_and_retries_after_a_timeout(billing, monkeypatch):
    topic, reads, errors = Vendor(billing).topic, [], [KafkaTimeoutError("Failed to get offsets")]

    def read(_kafka, _topic, starts):
        if errors:
            raise errors.pop()
        reads.append(len(new := topic[starts[0] if starts else 0 :]))
        return new

    async def end_offsets(partitions):
        return {partitions[0]: len(topic)}

    monkeypatch.setattr(consumer, "read_topic", read)
    kafka = SimpleNamespace(topic=lambda one: one.name, partitions=lambda _: 1)
    connection = SimpleNamespace(broker=None, kafka=kafka)
    follower = consumer._Consumer(connection, billing.engine, billing.clock, None, None, SUBSCRIPTION_EVENTS)
    for event in replace(START, subscription="S-9"), price("2026-11-01", 1), price("2026-11-01", 2):
        topic.append(Record(0, len(topic), len(topic), None, encode(event), {}))
        await follower._follow_histories(SimpleNamespace(end_offsets=end_offsets))
    assert reads == [2, 1, 1]
    ((_, mismatch),) = billing.read(lambda one: list(list_mismatches(one, read_published_histories(one))))
    assert (mismatch.billing, mismatch.sla) == ("3000.00", "2.00")


def test_events_that_billing_has_stored_are_no_mismatch(billing):
    records = [
        Record(0, n, n, None, encode(one), {}) for n, one in enumerate([START, price("2026-11-01", 9)])
    ]
    store_published(billing.engine, records, billing.clock)
    billing.change_price("2026-11-01", "10.00")
    compare(billing, records)
    assert billing.read(read_published_histories) == {}


def test_a_decrease_takes_effect_and_a_person_can_release_the_rest(billing):
    vendor = Vendor(billing)
    vendor.close_november()
    consume(billing, vendor.publish(price("2026-11-01", 300)))
    assert (billing.held_amounts(), approved(billing)[-1]) == ({CREDIT: "30.00"}, (2, "-270.00", "30.00"))
    billing.release(CREDIT)
    vendor.publish(price("2027-06-01", 301))
    assert billing.held() == []


def test_a_credit_that_was_booked_before_billing_compared_is_held_too(billing):
    vendor = Vendor(billing)
    wrong = price("2026-11-01", 30_000)
    vendor.story.record(wrong)
    vendor.close_november()
    assert billing.held() == []
    vendor.publish(wrong)
    assert billing.held_amounts() == {CREDIT: "3000.00"}


@pytest.mark.parametrize("switches", [False, True], ids=["adopted", "invoiced elsewhere"])
async def test_the_service_holds_the_credit_until_billing_has_the_price(topics, tmp_path, switches):
    change = {"effective_on": "2025-11-01", "price": "21000.00"}
    start = {"account": "A-1", "subscription": "S-1", "deployment": "cloud", "targets": ["app"]}
    start |= {"price": "2100.00", "currency": "CHF", "term": "month", "starts_on": "2025-11-01"}

    def publish_wrong_price():
        librdkafka.produce(topics, SUBSCRIPTION_EVENTS, [price("2025-11-01", 21_000)])
        publish_records(topics, CREDITS, [basics.credit("700.00")])

    async def is_published():
        return await asyncio.to_thread(lambda: list(read_topic(topics, SUBSCRIPTION_EVENTS)))

    async def is_approved():
        return await asyncio.to_thread(lambda: list(read_topic(topics, BILLING_CREDITS)))

    async with run_service(
        topics, f"sqlite:///{tmp_path / 'a.db'}", tmp_path, issue_invoices=False
    ) as service:
        await wait_for(service.is_ready)
        await service.request("POST", "/subscriptions", start | {"language": "en"})
        await wait_for(is_published)
        await asyncio.to_thread(publish_wrong_price)
        (held,) = await wait_for(lambda: service.request("GET", "/held"))
        assert held["review"] == "mismatched"
    if switches:
        async with run_service(
            topics, f"sqlite:///{tmp_path / 'a.db'}", tmp_path, invoiced_by="api"
        ) as service:
            await wait_for(is_approved)
            assert await service.request("GET", "/held") == []
        return
    # An empty database is restored from Kafka.
    async with run_service(
        topics, f"sqlite:///{tmp_path / 'b.db'}", tmp_path, issue_invoices=False
    ) as service:
        await wait_for(service.is_ready)
        (held,) = await wait_for(lambda: service.request("GET", "/held"))
        assert (held["review"], await is_approved()) == ("mismatched", [])
        await service.request("POST", "/subscriptions/S-1/changes", change)
        await wait_for(is_approved)
        assert await service.request("GET", "/held") == []
