"""A statement shows what rests on doubted evidence as under review, until staff have decided."""

import pytest

from garant.terms import Claim, CreditTerms, Termination
from services.audit.figures.reported_spans import ReportedSpan
from services.billing.credits.holds.release import release_credit
from services.billing.tables import unconfirmed_credits
from shared.database import insert_missing, write_transaction
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.statement_services import statement_services
from tests.services.billing.kit.statements import (
    NOVEMBER,
    OUTAGE,
    STATEMENTS,
    close_november,
    read,
)
from tests.services.sla.kit.other_terms import promise, publish, uptime
from tests.services.sla.kit.story import instant, started


@pytest.fixture
def services(billing, tmp_path_factory):
    reported = [ReportedSpan("app", *map(instant, OUTAGE), ["kuma"])]
    with statement_services(billing, tmp_path_factory.mktemp("support"), reported) as services:
        yield services


def subscribe(services, claim=None, **promised):
    terms = promise(uptime(termination=(Termination(1, 1),), **promised), credits=CreditTerms(claim=claim))
    store_terms(services.billing.engine, terms, "t")
    services.story.record(publish(terms))
    services.subscribe(started())


def release(billing):
    (held,) = billing.held()
    release_credit(billing.engine, "S-1", held.credit, None, "R-1", "anna", "it was real", billing.clock)


@ON_BOTH
def test_an_unconfirmed_outage_gives_no_firm_right_until_its_credit_is_released(services, billing):
    subscribe(services)
    with write_transaction(billing.engine) as connection:
        insert_missing(connection, unconfirmed_credits, [{"credit": "S-1/uptime/2026-11", "revision": 1}])
    close_november(services, OUTAGE)

    text = read(services.http)
    (month,) = services.http.get(NOVEMBER).json()["subscriptions"]
    assert "You may terminate" not in text
    assert "This right is under review" in text
    assert text.count("Under review") == 3  # the verdict, the credit and the outage
    assert all(
        result["is_under_review"] for result in (month["uptime"], month["termination"], *month["outages"])
    )

    release(billing)
    text = read(services.http)
    assert "You may terminate" in text
    assert "review" not in text

    assert "continues unless" in text
    billing.cancel("2027-01-01")
    assert "continues unless" not in read(services.http)


def test_a_year_shows_its_own_gap_and_is_under_review_while_that_holds_its_credit(services, billing):
    subscribe(services, period="year")
    services.story.observe("2026-11-19 00:00", "2027-01-01 00:00", ("2026-12-10 08:00", "2026-12-10 09:15"))
    services.pass_time("2027-01-01 07:00")

    text = read(services.http, f"{STATEMENTS}/2026-12")
    assert "S-1, 2026: time without measurements (18 days) is left out" in text
    assert [held.review for held in billing.held()] == ["unmeasured"]
    assert "This right is under review" in text

    release(billing)
    assert "review" not in read(services.http, f"{STATEMENTS}/2026-12")


@ON_BOTH
def test_the_review_of_a_gap_ends_when_its_credit_can_no_longer_be_claimed(services, billing):
    subscribe(services, Claim(30), period="year")
    services.story.observe("2026-11-19 00:00", "2027-01-01 00:00", ("2026-12-10 08:00", "2026-12-10 09:15"))
    services.pass_time("2027-01-01 07:00")
    assert "This right is under review" in read(services.http, f"{STATEMENTS}/2026-12")

    services.pass_time("2027-02-05 07:00")
    assert not billing.held(), "staff have nothing to release"
    assert "You may terminate" in read(services.http, f"{STATEMENTS}/2026-12")
