"""Each event on billing.credits names who settled, claimed or released the credit."""

import pytest

from garant.client.author import set_author
from garant.client.billing.credits import ClaimResponse
from garant.events.codec import encode
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.ledger import read_entries
from services.billing.subscriptions.published import store_published
from services.billing.tables import CREDIT_OUTBOX, EVENT_OUTBOX
from services.billing.transfers.jobs import plan_transfers
from shared.kafka.blocking_reader import Record
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit
from tests.services.billing.kit.restores import Restorable


@pytest.fixture(autouse=True)
def _request_of_vera():
    set_author("vera")
    yield
    set_author(None)


def authors(billing):
    events = billing.read(CREDIT_OUTBOX.read_unsent)
    return [(type(one.event).__name__, one.headers.get("author")) for one in events]


@ON_BOTH
def test_a_release_and_a_payout_have_their_authors_but_an_offset_has_none(billing):
    billing.start()
    billing.book(credit("90000.00"))
    billing.release()
    billing.settle(CREDIT, "90000.00")
    billing.book(credit("-10.00", total="89990.00", revision=2))
    billing.book(credit("10.00", period="2025-12"))
    plan_transfers(billing.engine, billing.clock)
    automatic = [("CreditApproved", None)] * 2 + [("CreditSettled", None)] * 2
    assert authors(billing) == [("CreditApproved", "anna"), ("CreditSettled", "vera"), *automatic]


@pytest.mark.parametrize("review", [False, True], ids=["at once", "for review"])
@pytest.mark.parametrize(("author", "named"), [("anna", "anna"), ("contact/C-17", "customer")])
def test_a_claim_has_its_author_but_never_names_a_contact(billing, author, named, review):
    billing.start()
    billing.book(credit("50.00", claim={"until": None}))
    set_author(author)
    record_claim(billing.engine, "S-1", Claim(CREDIT, author), "C-1", RULES.zone, billing.clock, review)
    assert authors(billing) == [("CreditApproved", named)]


def test_a_claim_that_came_before_its_credit_keeps_its_author(billing):
    billing.start()
    billing.claim()
    billing.book(credit("50.00", claim={"until": None}))
    assert authors(billing) == [("CreditApproved", "anna")]


def test_a_restore_brings_back_who_settled(billing):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.start()
    vendor.book(credit("50.00"))
    vendor.dump()
    vendor.settle(CREDIT, "50.00")
    set_author("whoever restores")
    vendor.restore()
    assert vendor.read(read_entries, "S-1")[-1].author == "vera"
    assert [one.author for one in vendor.published()] == [None, "vera"]


@pytest.mark.parametrize(
    ("amount", "steps", "claimed_by", "released_by"),
    [
        ("50.00", ["anna"], "anna", None),
        ("50.00", ["contact/C-17"], "customer", None),
        ("90000.00", ["release"], None, "anna"),
        ("90000.00", ["bruno", "release"], "restore", "restore"),  # anna may have done either
    ],
)
def test_a_restore_brings_back_who_claimed_or_released(billing, http, amount, steps, claimed_by, released_by):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.start()
    vendor.dump()
    vendor.book(credit(amount, **({"claim": {"until": None}} if claimed_by else {})))
    for step in steps:
        if step == "release":
            vendor.release()
        else:
            record_claim(vendor.engine, "S-1", Claim(CREDIT, step), "C-1", RULES.zone, vendor.clock)
    vendor.restore()
    record = http.get(f"/credits/{CREDIT}").json()
    claims = [ClaimResponse(**one) for one in record["claims"]]
    assert [(one.author, one.is_restored) for one in claims] == ([(claimed_by, True)] if claimed_by else [])
    assert [one["author"] for one in record["releases"]] == ([released_by] if released_by else [])


@pytest.mark.parametrize("is_consumed", [False, True], ids=["invoiced here", "invoiced elsewhere"])
def test_a_restore_brings_back_who_entered_a_subscription(billing, is_consumed):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.dump()
    vendor.start()
    (event,) = vendor.read(EVENT_OUTBOX.read_unsent)
    set_author(None)
    if is_consumed:
        vendor.load_dump()
        record = Record(0, 0, vendor.clock(), None, encode(event.event), dict(event.headers))
        store_published(vendor.engine, [record], vendor.clock)
    else:
        vendor.restore()
    assert [one.author for one in vendor.published(EVENT_OUTBOX)] == ["vera"]
