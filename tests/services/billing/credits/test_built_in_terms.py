"""Billing pays and shows nothing of built-in terms that never applied, until a person releases it."""

from __future__ import annotations

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.errors import NotFound
from garant.terms import BUILT_IN, BUILT_IN_VERSION, Claim, CreditTerms
from services.billing.credits.holds.store import review_built_in_credits
from services.billing.credits.holds.unpromised import find_hidden_credits
from services.billing.portal_api import portal_routes
from services.billing.subscriptions.quota_warnings import list_warnings, store_warning
from tests.cli.kit.commands import garant, refusal
from tests.services.billing.kit.basics import ON_BOTH, RULES, lines, quota_warning
from tests.services.billing.kit.credits_only import approved, program  # noqa: F401
from tests.services.billing.kit.goodwill import give_goodwill
from tests.services.billing.kit.missed_months import CREDIT, consume
from tests.services.billing.kit.statement_services import statement_services
from tests.services.billing.kit.statements import OUTAGE, close_november, read
from tests.services.billing.kit.unchosen_terms import DECEMBER, NOVEMBER, answer, miss_november
from tests.services.sla.kit.story import changed, started


@ON_BOTH
@pytest.mark.parametrize("is_booked_first", [False, True])
def test_a_credit_is_neither_paid_nor_shown_until_it_is_released(billing, is_booked_first):
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    for step in (miss_november, answer) if is_booked_first else (answer, miss_november):
        step(billing)
    portal = TestClient(FastAPI(routes=portal_routes(billing.engine, RULES, billing.clock).routes))
    assert [one.review for one in billing.held()] == ["unpromised"]
    assert len(approved(billing)) == is_booked_first
    (invoice,) = billing.issue("2025-12-01")
    assert (lines(invoice), invoice.held) == ([("fee", "100.00")], 0)
    assert portal.get("/accounts/A-1/credits").json() == []
    with pytest.raises(NotFound):
        portal.get(f"/accounts/A-1/credits/{CREDIT}")

    billing.release(CREDIT)
    review_built_in_credits(billing.engine, billing.clock)  # as after a restart
    assert [one["credit"] for one in portal.get("/accounts/A-1/credits").json()] == [CREDIT]
    assert (CREDIT, "-3.29") in lines(billing.issue("2026-01-01")[0])
    assert approved(billing) == [(1, "3.29", "3.29")]


@pytest.mark.parametrize(
    ("applied", "effective_on", "claim", "is_held"),
    [
        (True, DECEMBER, None, False),
        (False, NOVEMBER, None, False),
        (False, NOVEMBER, Claim(30), True),
    ],
)
def test_a_credit_is_paid_if_promised_terms_pay_it_unasked(billing, applied, effective_on, claim, is_held):
    story = miss_november(billing)
    first = answer(billing, applied, effective_on, replace(BUILT_IN, credits=CreditTerms(claim=claim)))
    consume(billing, story.record(first))
    assert billing.held_amounts() == ({CREDIT: "3.29"} if is_held else {})


@pytest.mark.parametrize("applied", [True, False])
def test_statements_months_and_warnings_have_only_what_was_promised(billing, http, tmp_path_factory, applied):
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        services.story.record(answer(billing, applied, terms=replace(BUILT_IN, quota=None)))
        services.subscribe(started(price="15000.00"))
        close_november(services, OUTAGE)
        text = read(services.client(RULES))
    assert "20 Nov 2026, 08:00" in text
    assert [one in text for one in ("15 h", "99.5%", "Missed", "41.10")] == [applied] * 4
    assert len(http.get("/months?account=A-1&since=2026-01-01").raise_for_status().json()) == applied
    store_warning(billing.engine, replace(quota_warning(), year_starts_on=NOVEMBER), billing.clock)
    assert len(billing.read(list_warnings, "S-1")) == applied


@ON_BOTH
def test_a_declined_credit_waits_for_nobody_and_is_never_approved(billing, program):  # noqa: F811
    answer(billing)
    story = miss_november(billing)
    assert "is not held as unpromised" in refusal("credit decline S-1/uptime/2020-01")
    assert [garant("credit decline --all --by anna") for _ in range(2)] == ["declined: 1\n", "declined: 0\n"]
    consume(billing, story.record(changed("2026-11-01", price="600.00")))
    assert (billing.unsettled(), billing.open_amounts(), approved(billing)) == ([], {CREDIT: "0.00"}, [])
    consume(billing, story.record(changed("2026-11-01", price="2400.00")))
    assert billing.held_amounts() == {CREDIT: "6.58"}
    garant("credit decline --all --by anna")
    garant(f"credit decline {CREDIT} --undo --by anna")
    assert billing.held_amounts() == {CREDIT: "6.58"}


def test_goodwill_is_neither_held_nor_hidden_before_the_own_terms_begin(billing):
    billing.start()
    give_goodwill(billing, f"For the outage of {BUILT_IN_VERSION}")
    answer(billing)
    give_goodwill(billing)
    assert (billing.held(), billing.read(find_hidden_credits, "A-1")) == ([], set())
