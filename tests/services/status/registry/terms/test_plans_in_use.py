"""New terms take neither a plan nor the time zone from the subscriptions in the journal."""

from datetime import date

import msgspec
import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from kafka import KafkaProducer
from msgspec.structs import replace

from garant.errors import Unavailable
from garant.events.codec import encode
from garant.events.terms import terms_event
from garant.terms import BUILT_IN
from services.status.page.history.plans_in_use import (
    KnownSubscriptions,
    SubscriptionsAffected,
    check_subscriptions,
    note_subscription,
)
from services.status.page.history.projection import PageProjection
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot
from services.status.registry.terms.api import terms_routes
from shared.kafka.security import blocking_arguments
from shared.topics import JOURNAL
from tests.kit.plans import with_plans
from tests.kit.waiting import until
from tests.services.sla.kit.story import cancelled, changed, started
from tests.services.status.kit.events import NOW, reading
from tests.services.status.kit.plans import GOLD, entry, journal_of
from tests.services.status.kit.projected_page import SILENT_AFTER, page_config


def version(effective_on, terms):
    return terms_event(effective_on, date.fromisoformat(effective_on), False, terms)


FIRST, WITHOUT_GOLD = (
    version("2026-01-01", with_plans("gold", "silver")),
    version("2027-03-01", with_plans("silver")),
)
TOKYO = version("2026-01-01", replace(BUILT_IN, zone="Asia/Tokyo"))


def is_refused(known, earlier=(FIRST,), new=WITHOUT_GOLD):
    try:
        check_subscriptions(known, earlier, new)
    except SubscriptionsAffected:
        return True
    return False


@pytest.mark.parametrize(
    ("events", "refused"),
    [
        ([GOLD], True),
        ([started()], False),
        ([replace(GOLD, plan="silver")], False),
        ([replace(GOLD, plan="never in the terms")], False),
        ([started(), changed("2028-01-01", plan="gold")], True),
        ([GOLD, changed("2027-03-01", plan=None)], False),
        ([GOLD, changed("2027-03-02", plan=None)], True),
        ([GOLD, changed("2027-01-01", price="1.00")], True),
        ([GOLD, cancelled("2027-03-01")], False),
        ([GOLD, cancelled("2027-03-02")], True),
        ([GOLD, cancelled("2027-03-01"), cancelled(None)], True),
        # What the SLA projection rejects
        ([started(), GOLD], False),
        ([GOLD, cancelled("2020-01-01")], True),
        ([GOLD, changed("2027-01-01", account="other", plan=None)], True),
        ([GOLD, changed("2027-01-01", price="-1.00", plan=None)], True),
    ],
)
def test_a_plan_cannot_be_dropped_while_a_subscription_has_it(events, refused):
    assert is_refused(journal_of(*events)) == refused


def test_an_event_that_the_journal_has_twice_counts_once():
    away = changed("2027-01-01", plan=None)
    known = journal_of(GOLD, away, changed("2027-01-01", plan="gold"))
    note_subscription(known, 0, 3, entry(away, 1))
    assert is_refused(known)


def test_a_plan_may_be_missing_until_the_version_under_which_it_is_first_used():
    known = journal_of(started(), changed("2028-01-01", plan="gold"))
    assert not is_refused(known, [FIRST, version("2028-01-01", with_plans("gold"))])
    assert is_refused(known, [FIRST, version("2028-01-02", with_plans("gold"))])


def test_the_first_terms_choose_another_zone_only_before_the_first_subscription():
    assert not is_refused(journal_of(), [], TOKYO)
    assert is_refused(journal_of(started()), [], TOKYO)
    assert not is_refused(journal_of(started()), [], FIRST)
    assert not is_refused(journal_of(started()), [TOKYO], replace(TOKYO, effective_on=date(2028, 1, 1)))


def test_only_terms_that_depend_on_the_subscriptions_wait_for_the_journal():
    assert not is_refused(None, [], FIRST)
    with pytest.raises(Unavailable):
        is_refused(None)


@pytest.mark.parametrize("path", ["/terms/check", "/terms/check-subscriptions"])
def test_the_api_names_the_plan_and_some_of_its_subscriptions(engine, path):
    projection, api = PageProjection(page_config({"shop": ("app",)}), NOW, SILENT_AFTER), FastAPI()
    projection.note_terms(0, encode(FIRST))
    projection.state.journal.subscriptions = journal_of(
        *(replace(GOLD, subscription=f"S-{number}") for number in range(5))
    )
    api.include_router(terms_routes(engine, projection, None, None, lambda: NOW))
    body = {"version": "2", "effective_on": "2027-03-01", "major": False}
    (problem,) = (
        TestClient(api).post(path, json=body | {"terms": msgspec.to_builtins(BUILT_IN)}).json()["detail"]
    )
    assert problem["loc"] == ["body", "terms", "plans"]
    assert "('gold': S-0, S-1, S-2 and 2 more)" in problem["msg"]


async def test_a_snapshot_without_subscriptions_gets_them_from_the_journal(topics, tmp_path):
    snapshot, producer = (
        tmp_path / "status.snapshot",
        KafkaProducer(**blocking_arguments(topics), retries=300),
    )

    def record(event, offset):
        producer.send(topics.topic(JOURNAL), entry(event, offset), partition=0).get(30)

    record(GOLD, 0)
    async with reading(topics, snapshot) as page:
        await until(lambda: page.projection.knows_subscriptions)
        assert is_refused(page.projection.state.journal.subscriptions)
    state = decode_snapshot(snapshot.read_bytes())
    state.journal.subscriptions = KnownSubscriptions()
    snapshot.write_bytes(encode_snapshot(state))
    record(changed("2027-01-01", plan="silver"), 1)
    async with reading(topics, snapshot) as page:
        await until(lambda: page.projection.knows_subscriptions)
        plans = page.projection.state.journal.subscriptions.by_partition[0]["S-1"].plans
        assert plans.values == ["gold", "silver"]
        record(changed("2027-02-01", plan=None), 2)
        await until(lambda: plans.values == ["gold", "silver", None])
    producer.close()
