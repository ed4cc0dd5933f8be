"""After a change of subscription, new tickets and the quota of open ones are the successor's."""

from __future__ import annotations

import asyncio
import signal
from datetime import date

import pytest
from msgspec.structs import replace
from sqlalchemy import delete, update

from cli.local.ports import free_port
from garant.client.support.contacts import Contact
from garant.events.codec import encode
from garant.terms import BUILT_IN, Plan
from services.support.app import serve
from services.support.consumer import fill_targets
from services.support.tables import SUPPORT_DATABASE, positions, subscriptions, target_changes
from services.support.tickets.subscriptions.store import apply_subscription_events
from services.support.tickets.subscriptions.successors import find_current_subscription
from shared.database import migrate, open_engine, write_transaction
from shared.database.consumer_offsets import advance_offsets, partition_name
from shared.kafka import earlier_events
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import SUBSCRIPTION_EVENTS
from tests.kit.stored_terms import store_terms
from tests.kit.waiting import eventually
from tests.services.sla.kit.story import Story, cancelled, changed, started
from tests.services.sla.kit.successors import MARKER, used
from tests.services.support.kit.basics import (
    ANNA,
    Inbox,
    add_quota,
    email,
    open_ticket,
    set_deadline,
    support_settings,
)
from tests.services.support.kit.notifications import Support

CHANGE = "2026-11-05"
FIRST = started(starts_on="2025-01-01")
NAMED = replace(cancelled(CHANGE), successor="S-2"), started("S-2", targets=("new",), starts_on=CHANGE)
TWO_STEPS = started("S-2", starts_on=CHANGE), cancelled(CHANGE)
UNRELATED = started("S-2", targets=("other",), starts_on=CHANGE), cancelled(CHANGE)


@pytest.mark.parametrize(
    ("published", "day", "expected"),
    [
        (NAMED, CHANGE, "S-2"),
        (NAMED, "2026-11-04", "S-1"),
        ((*NAMED, cancelled(None)), CHANGE, "S-1"),
        ((*NAMED, cancelled(CHANGE)), CHANGE, "S-1"),
        (TWO_STEPS, CHANGE, "S-2"),
        ((started("S-2", starts_on="2026-11-04"), cancelled(CHANGE)), CHANGE, "S-2"),
        ((started("S-2", "B-1", starts_on=CHANGE), cancelled(CHANGE)), CHANGE, "S-1"),
        (UNRELATED, CHANGE, "S-1"),
        ((*UNRELATED, changed("2026-03-01", targets=("other",))), CHANGE, "S-2"),
        ((*TWO_STEPS, cancelled("2026-12-01", "S-2"), started("S-3", starts_on="2026-12-01")), CHANGE, "S-2"),
        (
            (*TWO_STEPS, cancelled("2026-11-09", "S-2"), started("S-3", starts_on="2026-11-09")),
            "2026-11-09",
            "S-3",
        ),
    ],
)
def test_support_follows_the_successors_of_the_sla_service(engine, published, day, expected):
    Support(engine).consume(FIRST, *published)
    with engine.connect() as connection:
        assert find_current_subscription(connection, "S-1", date.fromisoformat(day)) == expected


@pytest.mark.parametrize(("preferred", "other_starts_on"), [("S-1", "2024-01-01"), (None, "2026-01-01")])
def test_an_email_gets_the_successor_and_not_another_subscription(engine, clock, preferred, other_starts_on):
    support = Support(engine, Contact("C-1", "A-1", (ANNA,), "Anna", "it", subscription=preferred))
    support.consume(FIRST, started("S-0", targets=("other",), starts_on=other_starts_on), *NAMED)
    inbox = Inbox(engine, clock)
    inbox.receive_one(email())
    assert inbox.events()[0].subscription == "S-2"


def test_a_request_that_names_the_old_subscription_gets_the_one_of_its_day(engine, http):
    Support(engine).consume(FIRST, *NAMED)
    opened = open_ticket(http), open_ticket(http, received_at="2026-11-04T12:00:00.000Z")
    assert [http.get(f"/tickets/{one}").json()["subscription"] for one in opened] == ["S-2", "S-1"]


def test_an_open_ticket_shows_and_uses_the_quota_of_the_successor(engine, http):
    store_terms(engine, replace(BUILT_IN, plans={"free": Plan(quota=None)}))
    support = Support(engine)
    support.consume(replace(FIRST, plan="free"))
    ticket = open_ticket(http, kind="unclassified")
    support.consume(*TWO_STEPS)
    add_quota(engine, "S-2", used=20, included=120)
    assert http.get(f"/tickets/{ticket}").json()["quota"]["subscription"] == "S-2"
    assert http.post(f"/tickets/{ticket}/work", json={"minutes": 20}).json()["has_quota"]
    assert [one["ticket"] for one in http.get("/worklist").json()["unclassified"]] == [ticket]


def forget_targets(engine, *names):
    """Leaves the subscriptions as release 0.6.0 stores them."""
    with write_transaction(engine) as connection:
        connection.execute(delete(target_changes).where(target_changes.c.subscription.in_(names)))
        connection.execute(update(subscriptions).values(successor=None))


def current(engine):
    with engine.connect() as connection:
        return find_current_subscription(connection, "S-1", date.fromisoformat(CHANGE))


@pytest.mark.parametrize("unknown", [("S-1",), ("S-2",), ("S-1", "S-2")])
def test_unknown_targets_do_not_count_as_no_targets(engine, unknown):
    Support(engine).consume(
        replace(FIRST, targets=()), started("S-2", targets=(), starts_on=CHANGE), cancelled(CHANGE)
    )
    assert current(engine) == "S-2"
    forget_targets(engine, *unknown)
    assert current(engine) == "S-1"


@pytest.mark.parametrize(
    ("published", "unknown", "expected"),
    [
        (UNRELATED, ("S-1", "S-2"), "S-1"),
        (TWO_STEPS, ("S-1", "S-2"), "S-2"),
        ((*UNRELATED, changed("2026-03-01", targets=("other",))), ("S-1",), "S-2"),
        (NAMED, ("S-2",), "S-2"),
    ],
)
def test_missing_targets_and_successors_are_read_from_kafka_once(
    engine, monkeypatch, published, unknown, expected
):
    topic = [Record(0, n, n, None, encode(event), {}) for n, event in enumerate((FIRST, *published))]
    reads = [reversed(topic)]  # as from several partitions; a second read would fail
    monkeypatch.setattr(earlier_events, "read_topic", lambda *_: reads.pop())
    support = Support(engine)
    support.consume(FIRST, *published)
    forget_targets(engine, *unknown)
    support.consume(changed("2026-04-01", targets=("later",)))  # this does not make the first targets known
    for _ in range(2):
        fill_targets(engine, KafkaSettings())
    assert (current(engine), reads) == (expected, [])


async def test_the_service_stores_missing_targets_when_it_starts(topics, tmp_path):
    settings = support_settings(port=free_port())
    engine = open_engine(settings.engine_url(tmp_path), SUPPORT_DATABASE)
    migrate(engine, SUPPORT_DATABASE)
    await publish_events(topics, [FIRST, *TWO_STEPS], "/garant/test")
    with write_transaction(engine) as connection:
        apply_subscription_events(connection, [FIRST, *TWO_STEPS])
        read = read_topic(topics, SUBSCRIPTION_EVENTS)
        offsets = {partition_name(SUBSCRIPTION_EVENTS.name, one.partition): one.offset for one in read}
        advance_offsets(connection, positions, offsets)
    forget_targets(engine, "S-1", "S-2")
    service = asyncio.create_task(serve(settings, topics, tmp_path))
    await asyncio.to_thread(eventually, lambda: service.done() or current(engine) == "S-2")
    assert not service.done(), service.exception()
    signal.raise_signal(signal.SIGTERM)
    await service
    engine.dispose()


class Change:
    """S-2 has replaced S-1. The ticket `old` has work before and after the change, and `new` after it."""

    def __init__(self, engine, http, clock, before=1):
        self.http, self.inbox = http, Inbox(engine, clock)
        self.published = FIRST, *NAMED, started("S-9", "B-1", starts_on="2025-01-01")
        Support(engine).consume(*self.published)
        self.old = open_ticket(http, kind="account", received_at="2026-11-03T12:00:00.000Z")
        self.new = open_ticket(http, kind="account", received_at="2026-11-06T12:00:00.000Z")
        earlier = [(self.old, before, "03")] if before else []
        for ticket, minutes, day in (*earlier, (self.old, 10, "06"), (self.new, 100, "07")):
            work = {"minutes": minutes, "at": f"2026-11-{day}T13:00:00.000Z"}
            http.post(f"/tickets/{ticket}/work", json=work).raise_for_status()

    def move(self, ticket, account, subscription=None):
        body = {"account": account, "subscription": subscription}
        return self.http.post(f"/tickets/{ticket}/assign", json=body)

    def used(self):
        """The minutes that the SLA projection counts from support's events, by subscription."""
        story = Story().at("2026-11-01 00:00")
        story.record(MARKER, *self.published)
        story.at(self.inbox.clock()).record(*self.inbox.events())
        return used(story)


@pytest.mark.parametrize(("stays", "before"), [("old", 1), ("new", 0), ("new", 1)])
def test_work_counts_once_after_a_merge_across_the_change(engine, http, clock, stays, before):
    change = Change(engine, http, clock, before)
    counted = change.used()
    assert sum(counted.values()) == before + 110
    set_deadline(engine, change.old, f"2027-01-0{1 if stays == 'old' else 3}T09:00:00Z", None)
    set_deadline(engine, change.new, "2027-01-02T09:00:00Z", None)
    merged = http.post(f"/tickets/{change.old}/merge", json={"ticket": change.new})
    assert merged.json()["ticket"] == getattr(change, stays)
    assert change.used() == counted


@pytest.mark.parametrize("subscription", [None, "S-1", "S-2"])
@pytest.mark.parametrize(("ticket", "minutes"), [("old", 11), ("new", 100)])
def test_work_counts_once_after_a_move_to_another_customer_and_back(
    engine, http, clock, ticket, minutes, subscription
):
    change = Change(engine, http, clock)
    moved = change.move(getattr(change, ticket), "B-1").json()["ticket"]
    assert (change.used()["S-9"], sum(change.used().values())) == (minutes, 111)
    assert change.move(moved, "A-1", subscription).status_code == 201
    assert change.used() == {"S-1": 1, "S-2": 110}


def test_a_move_to_a_subscription_that_was_not_in_service_leaves_no_ticket_uncovered(engine, http, clock):
    change = Change(engine, http, clock)
    later = (
        started(name, account, starts_on="2026-11-20") for name, account in (("S-7", "B-1"), ("S-8", "C-1"))
    )
    with write_transaction(engine) as connection:
        apply_subscription_events(connection, list(later))
    refusal = change.move(change.old, "C-1", "S-8")
    assert (refusal.status_code, "in service on 2026-11-03" in refusal.text) == (422, True)
    assert change.move(change.old, "B-1", "S-7").json()["subscription"] == "S-9"


@pytest.mark.parametrize(("ticket", "subscription"), [("old", "S-2"), ("new", "S-1")])
def test_a_ticket_stays_with_the_subscription_of_its_day(engine, http, clock, ticket, subscription):
    change = Change(engine, http, clock)
    refusal = change.move(getattr(change, ticket), "A-1", subscription)
    assert change.used() == {"S-1": 1, "S-2": 110}
    assert "already belongs to account A-1" in refusal.text
