"""Billing pays nothing under the built-in terms until somebody has chosen them."""

from __future__ import annotations

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient

from garant.client import SUPPORT
from garant.client.support.setup import GET_SETUP
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.holds.decisions import decide_declines, decline_credits
from services.billing.credits.holds.imported import paid_before_key
from services.billing.credits.holds.unpromised import find_hidden_credits
from services.billing.credits.ledger import read_entries
from services.billing.invoices.settlements import settle_credit, undo_settlement
from tests.kit.chosen_terms import forget_choice
from tests.services.billing.kit.basics import DEFAULT_LIMITS, ON_BOTH, lines
from tests.services.billing.kit.credits_only import approved
from tests.services.billing.kit.missed_months import CREDIT
from tests.services.billing.kit.unchosen_terms import (
    NOVEMBER,
    PAID,
    answer,
    choice,
    keep,
    miss_november,
    start,
    start_unchosen,
)

__all__ = ["choice"]


@ON_BOTH
def test_a_credit_is_held_and_hidden_until_the_choice_approves_it(billing, choice):
    start_unchosen(billing, choice)
    assert ([one.review for one in billing.held()], approved(billing)) == (["unpromised"], [])
    assert billing.read(find_hidden_credits, "A-1") == {CREDIT}
    assert lines(billing.issue("2025-12-01")[0]) == [("fee", "100.00")]
    keep(choice)
    choice.start()  # as after a restart
    assert (billing.held(), approved(billing), billing.read(find_hidden_credits, "A-1")) == ([], PAID, set())
    assert (CREDIT, "-3.29") in lines(billing.issue("2026-01-01")[0])


def test_first_terms_with_the_default_of_their_event_choose_nothing(billing, choice):
    start_unchosen(billing, choice)
    answer(billing, applied=True)
    assert approved(billing) == []
    keep(choice)
    assert approved(billing) == PAID


def test_first_terms_that_cover_the_credit_need_no_choice(billing, choice):
    start_unchosen(billing, choice)
    answer(billing, applied=False, effective_on=NOVEMBER)
    assert approved(billing) == PAID


def test_first_terms_can_take_the_choice_back(billing, choice):
    start_unchosen(billing, choice)
    keep(choice)
    answer(billing, applied=False)
    choice.start()
    assert billing.held_amounts() == {CREDIT: "3.29"}


def test_a_credit_that_was_written_off_as_never_promised_is_owed_after_the_choice(billing, choice):
    start_unchosen(billing, choice)
    assert decline_credits(billing.engine, [CREDIT], "anna", billing.clock)
    keep(choice)
    assert (billing.open_amounts(), approved(billing)) == ({CREDIT: "3.29"}, PAID)


def test_no_hold_is_lifted_before_a_restored_database_has_caught_up(billing, choice):
    forget_choice(billing.engine)
    miss_november(billing)
    keep(choice)
    choice.review()
    assert approved(billing) == []


@ON_BOTH
@pytest.mark.parametrize("state", ["deducted", "transferred", "only approved"])
def test_an_upgraded_installation_has_chosen_if_it_has_paid(billing, choice, state):
    miss_november(billing)
    if state == "deducted":
        billing.issue("2025-12-01")
    forget_choice(billing.engine)
    start(billing, choice, credits_only=state == "transferred")
    has_paid = state != "only approved"
    assert (SUPPORT.call(GET_SETUP).keeps_built_in_terms, not billing.held()) == (has_paid, has_paid)


@pytest.mark.parametrize("credits_only", [False, True])
@pytest.mark.parametrize("state", ["declined", "written off"])
def test_an_upgraded_installation_that_refused_to_pay_has_not_chosen(billing, choice, state, credits_only):
    if state == "written off":
        forget_choice(billing.engine)
    miss_november(billing)
    assert decline_credits(billing.engine, [CREDIT], "anna", billing.clock) or decide_declines(
        billing.engine, {CREDIT: None}, "anna", "We never promised this", billing.clock
    )
    forget_choice(billing.engine)
    start(billing, choice, credits_only)
    assert not SUPPORT.call(GET_SETUP).keeps_built_in_terms


@pytest.mark.parametrize("state", ["paid out", "undone", "paid before Garant"])
def test_an_upgrade_counts_only_a_payout_that_stands(billing, choice, state):
    miss_november(billing)
    key = paid_before_key("K-1", CREDIT) if state == "paid before Garant" else "K-1"
    settle_credit(billing.engine, "S-1", CREDIT, 329, key, "by bank", billing.clock)
    if state == "undone":
        entry = billing.read(read_entries, "S-1")[-1].sequence
        undo_settlement(billing.engine, CREDIT, entry, "anna", "a mistake", billing.clock)
    forget_choice(billing.engine)
    start(billing, choice)
    assert SUPPORT.call(GET_SETUP).keeps_built_in_terms == (state == "paid out")


def test_paying_one_released_credit_chooses_nothing(billing, choice):
    start_unchosen(billing, choice)
    billing.release(CREDIT)
    assert (CREDIT, "-3.29") in lines(billing.issue("2025-12-01")[0])
    start(billing, choice)
    assert not SUPPORT.call(GET_SETUP).keeps_built_in_terms


def test_a_preview_says_that_a_credit_would_be_held_until_the_choice(billing, choice):
    api = FastAPI(routes=limit_preview_routes(billing.engine, DEFAULT_LIMITS, billing.clock).routes)
    body = {"revisions": [["A-1", CREDIT, "CHF", "3.29"]]}
    forget_choice(billing.engine)
    start(billing, choice)
    assert TestClient(api).post("/credit-limits/preview", json=body).json()["held"] == [CREDIT]
    keep(choice)
    assert TestClient(api).post("/credit-limits/preview", json=body).json()["held"] == []
