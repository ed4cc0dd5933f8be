"""What the portal learns from billing, and the claims that it records."""

import secrets
from concurrent.futures import ThreadPoolExecutor

import pytest
from fastapi.testclient import TestClient

from services.billing.api import build_api
from services.billing.credits.claims.store import list_claims
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit
from tests.services.billing.kit.seller import move_to, rules_with_seller

TOKEN = secrets.token_urlsafe(32)
OWN, OTHER = "/portal/accounts/A-1", "/portal/accounts/A-2"


@pytest.fixture
def rules(tmp_path):
    return rules_with_seller(tmp_path)


@pytest.fixture
def portal(billing, rules, monkeypatch):
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", TOKEN)
    billing.start()
    api = build_api(billing.engine, rules, "the token of staff", billing.clock, list, list)
    with TestClient(api, headers={"Authorization": f"Bearer {TOKEN}"}) as client:
        yield client


def test_invoices_and_credits_come_without_what_staff_typed_and_only_to_their_account(portal, billing, rules):
    move_to(billing, "CH")
    billing.book(credit("30.00"))
    number = billing.issue("2026-01-15", rules)[0].number
    billing.void(number, rules=rules)
    billing.settle(CREDIT, "30.00")

    listed = portal.get(f"{OWN}/invoices").json()
    assert (listed[0]["kind"], listed[0]["invoice"]) == ("credit-note", number)
    assert (listed[-1]["number"], listed[-1]["is_void"]) == (number, True)
    entries = portal.get(f"{OWN}/credits/{CREDIT}").json()["entries"]
    assert [one["kind"] for one in entries] == ["credit", "deduction", "reversal", "settlement"]
    assert {"author", "note", "void_reason", "voided_by"}.isdisjoint({*entries[-1], *listed[-1]})
    assert portal.get(f"{OWN}/invoices/{number}/pdf").content.startswith(b"%PDF")

    assert portal.get(f"{OTHER}/invoices").json() == portal.get(f"{OTHER}/credits").json() == []
    assert portal.get(OTHER).json()["subscriptions"] == []
    for foreign, missing in (
        (f"invoices/{number}/pdf", "invoices/9/pdf"),
        (f"credits/{CREDIT}", "credits/9"),
    ):
        answers = portal.get(f"{OTHER}/{foreign}"), portal.get(f"{OTHER}/{missing}")
        assert [(one.status_code, one.text) for one in answers] == [(404, answers[1].text)] * 2


def test_an_invoice_that_another_system_finished_is_not_shown(portal, billing):
    billing.book(credit("30.00"))
    assert billing.issue_without_seller("2026-01-15")

    assert portal.get(f"{OWN}/invoices").json() == []
    assert portal.get(f"{OWN}/credits/{CREDIT}").json()["entries"][1]["invoice"] is None


@ON_BOTH
def test_claims_at_the_same_time_are_one_claim_in_a_contacts_name(portal, billing):
    billing.book(credit("30.00", claim={"until": "2026-01-15"}))
    assert portal.post(f"{OTHER}/credits/{CREDIT}/claim", json={"contact": "C-9"}).status_code == 404

    with ThreadPoolExecutor(4) as pool:
        answers = list(
            pool.map(
                lambda _: portal.post(f"{OWN}/credits/{CREDIT}/claim", json={"contact": "C-1"}), range(4)
            )
        )

    assert {(one.json()["status"], one.json()["claimed_on"]) for one in answers} == {("open", "2026-01-15")}
    assert [one.author for one in billing.read(list_claims, "S-1")] == ["contact/C-1"]


def test_a_late_claim_is_refused(portal, billing):
    billing.book(credit("30.00", claim={"until": "2026-01-14"}))

    assert portal.post(f"{OWN}/credits/{CREDIT}/claim", json={"contact": "C-1"}).status_code == 409
    assert billing.read(list_claims, "S-1") == []
