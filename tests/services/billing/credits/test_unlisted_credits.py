"""Lists leave out a late response's credit that was withdrawn unused, and name the others' invoices."""

from datetime import date
from functools import partial

import pytest
from sqlalchemy import insert

from garant.events.codec import decode_emitted_event
from garant.money import parse_amount
from services.billing.credits.limits import CreditLimits
from services.billing.credits.links import create_link
from services.billing.tables import sent_statements
from shared.database import write_transaction
from tests.services.billing.kit import basics
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.capped_credits import capped_terms
from tests.services.billing.kit.missed_months import consume
from tests.services.sla.kit.other_terms import run_november
from tests.services.sla.kit.story import instant
from tests.services.sla.kit.support_story import answered, opened

DUE = "2025-11-03T09:00:00.000Z"
CREDIT = f"S-1/response/{DUE}"
credit = partial(basics.credit, cause="response", period=DUE)
LOW = CreditLimits(parse_amount("1.00"), parse_amount("1000.00"), "Europe/Zurich")


def send_statement(billing):
    with write_transaction(billing.engine) as connection:
        sent = {"account": "A-1", "month": date(2025, 11, 1), "sent_at": billing.clock()}
        connection.execute(insert(sent_statements).values(sent))


def listed(http):
    """The ids in billing's lists, which must agree."""
    paths = "/credits", "/credits?account=A-1", "/credits?search=S-1", "/subscriptions/S-1/credits"
    (ids,) = {tuple(one["credit"] for one in http.get(path).json()) for path in paths}
    return list(ids)


@ON_BOTH
def test_a_punctual_ticket_that_is_entered_afterwards_leaves_its_credit_only_in_the_ledger(billing, http):
    billing.clock.now = instant("2026-12-02 09:00")
    billing.start(term="month", price="3000.00", starts_on="2026-11-01")
    story, id = run_november(capped_terms()), "S-1/response/T-1"
    story.record(opened("2026-11-27 15:00", ticket="T-1"))
    story.at(story.now + 1000).record(answered("2026-11-27 15:30", "T-1"))
    consume(billing, [decode_emitted_event(one) for one in story.emitted_bytes])

    assert listed(http) == http.get("/credits?status=deducted").json() == []
    assert [one["amount"] for one in http.get("/subscriptions/S-1/ledger").json()] == ["60.00", "-60.00"]
    assert http.get(f"/credits/{id}").json()["granted"] == "0.00"
    assert [one["credit"] for one in http.get("/credits", params={"search": id}).json()] == [id]


@ON_BOTH
@pytest.mark.parametrize(
    "action", ["deduct", "void", "settle", "decline", "release", "claim", "link", "send"]
)
def test_a_withdrawn_credit_stays_listed_if_somebody_acted_on_it(billing, http, action):
    billing.start(term="month", starts_on="2025-11-01")
    conditions = {"claim": {"until": None}} if action == "claim" else {}
    billing.book(credit("5.00", **conditions), LOW if action == "release" else None)
    {
        "deduct": lambda: billing.issue("2025-11-01"),
        "void": lambda: billing.void(billing.issue("2025-11-01")[0].number),
        "settle": lambda: billing.settle(CREDIT, "5.00"),
        "decline": lambda: billing.decline(CREDIT),
        "release": lambda: billing.release(CREDIT),
        "send": lambda: send_statement(billing),
        "claim": lambda: billing.claim(CREDIT),
        "link": lambda: create_link(billing.engine, CREDIT, billing.clock),
    }[action]()
    billing.book(credit("-5.00", total="0.00", revision=2))
    billing.clock.now += 1_000
    billing.book(credit("2.00", period="2025-11-04T09:00:00.000Z"))
    billing.book(credit("-2.00", period="2025-11-04T09:00:00.000Z", total="0.00", revision=2))
    assert listed(http) == [CREDIT]


@ON_BOTH
def test_a_credit_for_downtime_stays_listed_when_a_correction_takes_it_back(billing, http):
    billing.start()
    billing.book(basics.credit("5.00"))
    billing.book(basics.credit("-5.00", total="0.00", revision=2))
    assert listed(http) == [basics.CREDIT]


@ON_BOTH
def test_a_credit_is_listed_while_a_revision_is_missing_and_when_it_is_granted_again(billing, http):
    billing.start()
    billing.book(credit("5.00"))
    billing.book(credit("-5.00", total="0.00", revision=3))
    assert listed(http) == [CREDIT]
    billing.book(credit("0.00", total="5.00", revision=2))
    assert listed(http) == []
    billing.book(credit("1.00", revision=4))
    assert listed(http) == [CREDIT]


def test_a_credit_names_the_documents_on_which_it_stands_as_deducted(billing, http):
    def invoices():
        (row,) = http.get("/credits").json()
        assert http.get("/subscriptions/S-1/credits").json()[0]["invoices"] == row["invoices"]
        return row["invoices"]

    billing.start(term="month", starts_on="2025-11-01")
    billing.book(credit("5.00"))
    assert invoices() == []
    body = {"settlement": "K", "credit": CREDIT, "amount": "2.00", "document": "F-7"}
    http.post("/subscriptions/S-1/settlements", json=body).raise_for_status()
    (first,) = billing.issue("2025-11-01")
    assert invoices() == ["F-7", first.number]
    replacement = billing.void(first.number, replace=True)
    assert invoices() == ["F-7", replacement.number]
    billing.book(credit("-1.00", total="4.00", revision=2))
    billing.issue("2025-12-01")  # takes 1.00 back
    assert invoices() == ["F-7", replacement.number]
