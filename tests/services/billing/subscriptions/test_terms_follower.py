"""Billing's copy of terms.events, and the time zone that follows from it. Support has the same."""

import asyncio
from datetime import date

import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from garant.client import SUPPORT
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_VERSION
from services.billing.app import serve
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import BILLING_DATABASE, terms_records
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.clock import wall_clock
from shared.database import read_transaction
from shared.kafka.connection import KafkaConnection
from shared.terms.follower import TermsFollower, catch_up_with_terms
from shared.topics import CREDITS, TERMS_EVENTS
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.databases import SetClock, migrated_database
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import ADDRESS, credit
from tests.services.billing.kit.service import SUBSCRIPTION, Service, make_settings, publish, wait_for
from tests.services.support.kit.basics import support_database

AUCKLAND = replace(BUILT_IN, zone="Pacific/Auckland")
FIRST = terms_event("first", date(2020, 1, 1), False, AUCKLAND)


def read(engine):
    with read_transaction(engine) as connection:
        return accepted_terms(connection)


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_the_copy_becomes_what_the_topic_has_and_is_judged_in_its_order(topics, tmp_path, kind):
    too_late = terms_event("too late", date(2021, 1, 1), False, AUCKLAND)
    elsewhere = terms_event("elsewhere", date(2099, 1, 1), False, BUILT_IN)
    coming = terms_event("coming", date(2099, 1, 1), False, AUCKLAND)
    publish(
        topics, TERMS_EVENTS, [b"\xff", b'{"type":"TermsPublishedV3"}', FIRST, too_late, elsewhere, coming]
    )
    with migrated_database(kind, tmp_path, BILLING_DATABASE) as engine:
        assert read(engine).zone == "Europe/Zurich"
        for _ in range(7):  # of a broker that is gone
            store_terms(engine, replace(BUILT_IN, zone="Asia/Tokyo"))
        assert read(engine).zone == "Asia/Tokyo"
        catch_up_with_terms(topics, engine, terms_records)
        terms = read(engine)
        assert ([one.version for one in terms.accepted], terms.zone) == (["first", "coming"], AUCKLAND.zone)
        assert read(engine) is terms


@pytest.mark.parametrize(
    ("set_zone", "zone", "warns"),
    [
        (None, AUCKLAND.zone, False),
        (AUCKLAND.zone, AUCKLAND.zone, False),
        ("Europe/Zurich", "Europe/Zurich", True),
    ],
)
async def test_a_zone_that_is_set_wins_with_a_warning(kafka_settings, tmp_path, set_zone, zone, warns):
    settings = make_settings("", **({"zone": set_zone} if set_zone else {}))
    with migrated_database("sqlite", tmp_path, BILLING_DATABASE) as engine, capture_logs() as logs:
        store_terms(engine, AUCKLAND)
        connection = KafkaConnection(kafka_settings, "billing")
        follower = TermsFollower(connection, engine, terms_records, settings.set_zone)
    assert settings.in_zone(follower.zone).rules.zone == zone
    assert any("Unset GARANT_BILLING_ZONE" in one.get("problem", "") for one in logs) == warns


async def test_the_first_terms_move_the_date_of_invoices_and_hold_credits_without_a_restart(topics, tmp_path):
    clock = SetClock("2026-12-31T12:00:00.000Z")
    keep_terms_in_billing(url := f"sqlite:///{tmp_path}/billing.db")
    settings = make_settings(url, issue_every_s=0.1)
    running, service = asyncio.create_task(serve(settings, topics, tmp_path, clock)), Service(settings.port)
    try:
        await wait_for(service.is_ready)
        await service.request("POST", "/subscriptions", SUBSCRIPTION | {"starts_on": "2027-01-01"})
        await service.request("PUT", "/customers/A-1", {"name": "Muster AG", **ADDRESS})
        assert await service.request("GET", "/drafts") == []
        publish(topics, CREDITS, [replace(credit("10.00", subscription="S-2"), terms=BUILT_IN_VERSION)])
        await wait_for(lambda: service.request("GET", "/credits?status=open"))
        publish(topics, TERMS_EVENTS, [replace(FIRST, effective_on=date(2027, 2, 1), built_in_applied=False)])
        (invoice,) = await wait_for(lambda: service.request("GET", "/invoices"))
        assert invoice["issued_on"] == "2027-01-01"
        (held,) = await wait_for(lambda: service.request("GET", "/held"))
        assert held["review"] == "unpromised"
    finally:
        running.cancel()
        await asyncio.wait([running])


async def test_the_command_that_keeps_the_built_in_terms_lifts_their_holds(topics, tmp_path, monkeypatch):
    with (
        support_database("sqlite", tmp_path) as support,
        serve_api(build_support_api(support, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
    ):
        url = f"sqlite:///{tmp_path}/billing.db"
        settings = make_settings(url, support_url=SUPPORT.url, support_token=TOKEN)
        monkeypatch.setenv("GARANT_BILLING_URL", f"http://127.0.0.1:{settings.port}")
        monkeypatch.setenv("GARANT_BILLING_TOKEN", settings.token.get_secret_value())
        running, service = asyncio.create_task(serve(settings, topics, tmp_path)), Service(settings.port)
        try:
            await wait_for(service.is_ready)
            publish(topics, CREDITS, [replace(credit("10.00"), terms=BUILT_IN_VERSION)])
            await wait_for(lambda: service.request("GET", "/held"))
            await asyncio.to_thread(garant, "terms keep")
            await wait_for(lambda: service.request("GET", "/credits?status=open"))
        finally:
            running.cancel()
            await asyncio.wait([running])
