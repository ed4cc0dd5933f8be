"""`Case@` and `case@` are one subscriber, and the migration merges those that were two."""

from __future__ import annotations

import pytest
from sqlalchemy import insert

from garant.time import HOUR
from services.status.page.subscribers.subscriber_file import read_subscribers
from services.status.page.subscribers.subscriptions import erase_addresses, import_subscribers, unsubscribe
from services.status.settings import DATABASE
from services.status.tables import FORMER_SUBSCRIBERS, notifications, subscribers, subscription_requests
from shared.database import migrate, open_engine, write_transaction
from shared.database.schema import apply_migrations
from tests.kit.databases import empty_url
from tests.services.status.kit.basics import ANNA, BEAT, NOW, ON_BOTH, rows
from tests.services.status.kit.subscribers import Public, confirmed

CAPITAL = "Anna@demo.example"


@ON_BOTH
async def test_another_spelling_is_the_same_subscriber_and_leaves_with_it(engine):
    public = Public(engine)
    with write_transaction(engine) as connection:
        import_subscribers(connection, read_subscribers(b"email\nANNA@demo.example", [], {}), "it", False, 0)
    link = await confirmed(public, CAPITAL)
    assert await confirmed(public, ANNA, component=["web"]) == link
    assert [(one.address, one.components) for one in public.subscribers()] == [(ANNA, ["web"])]
    await public.subscribe("aNNa@demo.example")
    await public.ask("POST", link)
    assert public.subscribers() == rows(engine, subscription_requests) == []


@pytest.fixture
def upgraded(kind, tmp_path):
    """Anna subscribed three times. Beat left under another spelling, Carla left and came back, and Dora left
    at an unknown time, perhaps before she signed up."""
    people = [
        ("s1", "ANNA@demo.example", "it", ["api"], 100, None),
        ("s2", CAPITAL, "de", ["web"], 200, 500),
        ("s3", ANNA, "fr", ["api"], 300, 300),
        ("s4", BEAT, "en", None, 100, 100),
        ("s5", "Carla@demo.example", "en", None, 100, 100),
        ("s6", "carla@demo.example", "fr", ["api"], 600, 600),
        ("s7", "dora@demo.example", "en", None, 100, None),
    ]
    names = "subscriber", "address", "language", "components", "confirmed_at", "signed_up_at"
    with empty_url(kind, tmp_path) as url:
        engine = open_engine(url, DATABASE)
        with engine.begin() as connection:
            apply_migrations(connection, DATABASE, "20270115_leavers")
            for one in people:
                row = dict(zip(names, one, strict=True), unsubscribe_token=one[0].ljust(43, "t"))
                connection.execute(insert(subscribers).values(row))
            for who, address in (("s1", "ANNA@demo.example"), ("s4", BEAT)):
                waiting = {"id": f"change/1/{who}", "purpose": "change", "recipient": who, "due_at": 0}
                connection.execute(insert(notifications).values(waiting))
                request = {"request": f"a{who}", "token_digest": who, "address": address, "subscriber": who}
                connection.execute(
                    insert(subscription_requests).values(**request, language="en", requested_at=0)
                )
            FORMER_SUBSCRIBERS.add(connection, ["Beat@demo.example", "CARLA@demo.example"], 400)
            FORMER_SUBSCRIBERS.cancel(connection, ["carla@demo.example"], 600)
            FORMER_SUBSCRIBERS.add(connection, ["dora@demo.example"], 0)
        migrate(engine, DATABASE)
        yield engine
        engine.dispose()


def queued(engine, purpose):
    return {row.recipient for row in rows(engine, notifications) if row.purpose == purpose}


@ON_BOTH
async def test_the_merged_subscriber_has_the_latest_language_and_all_components(upgraded):
    assert sorted((*row[:5], row.signed_up_at) for row in rows(upgraded, subscribers)) == [
        ("s2", CAPITAL, "de", ["api", "web"], 100, 500),
        ("s6", "carla@demo.example", "fr", None, 100, 600),
        ("s7", "dora@demo.example", "en", None, 100, None),
    ]
    assert (queued(upgraded, "change"), queued(upgraded, "erase")) == ({"s2"}, {"s4", "as4"})
    assert [row.subscriber for row in rows(upgraded, subscription_requests)] == ["s2"]
    answer = await Public(upgraded).ask("POST", "/en/unsubscribe/" + "s4".ljust(43, "t"))
    assert "You are unsubscribed" in answer.text


@pytest.mark.parametrize("way", ["s1", "s2", "s3", "removal", "erasure"])
async def test_every_way_out_erases_the_emails_to_all_spellings(upgraded, way):
    with write_transaction(upgraded) as connection:
        if way == "removal":
            assert unsubscribe(connection, NOW, subscriber="s2")
        elif way == "erasure":
            assert erase_addresses(connection, [ANNA], NOW) == 2
    if way.startswith("s"):
        await Public(upgraded).ask("POST", "/en/unsubscribe/" + way.ljust(43, "t"))
    assert sorted(row.subscriber for row in rows(upgraded, subscribers)) == ["s6", "s7"]
    orders = [row for row in rows(upgraded, notifications) if row.recipient in ("s1", "s2", "s3")]
    assert sorted(row.recipient for row in orders if row.due_at == NOW + HOUR) == ["s1", "s2", "s3"]
    assert sum(row.body == {"opted_out": True} for row in orders) == (3 if way.startswith("s") else 0)
