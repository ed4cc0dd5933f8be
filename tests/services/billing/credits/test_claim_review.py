"""With GARANT_BILLING_REVIEW_CLAIMS, a claimed credit is held until staff approve the claim."""

from datetime import date

import pytest
from msgspec.structs import replace

from garant.time import DAY
from services.billing.credits.claims.store import Claim, list_claims, record_claim
from services.billing.credits.holds.decisions import decide_declines
from services.billing.credits.holds.release import release_credits
from services.billing.credits.holds.store import update_reviews
from services.billing.credits.search import read_credit
from services.billing.tables import claim_holds, unconfirmed_credits
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit, lines
from tests.services.billing.kit.credits_only import approved
from tests.services.billing.kit.findings import differences
from tests.services.billing.kit.restores import Restorable

TODAY = {"until": "2026-01-15"}


@pytest.fixture
def vendor(billing):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.limits = replace(vendor.limits, review_claims=True)
    vendor.start(term="month", price="100.00", starts_on="2025-11-01")
    return vendor


def claim(billing):
    asked = Claim(CREDIT, "contact/eva", date(2026, 1, 10), "from eva@example.com", "eva was ill")
    record_claim(billing.engine, "S-1", asked, "C-1", RULES.zone, billing.clock, review=True)


def reviews(billing):
    held = billing.held()
    assert all(billing.read(read_credit, one.credit)[0].review == one.review for one in held)
    return [one.review for one in held]


@ON_BOTH
def test_only_its_own_release_lets_a_claim_through(vendor):
    vendor.book(credit("10.00", claim=TODAY))
    claim(vendor)
    vendor.clock.now += 40 * DAY
    vendor.limits = replace(vendor.limits, review_claims=False)
    vendor.book(credit("-10.00", total="0.00", revision=2))
    assert reviews(vendor) == []
    vendor.book(credit("12.00", revision=3, claim=TODAY))
    assert release_credits(vendor.engine, {CREDIT: 1200}, "all", "anna", "real outage", vendor.clock) == []
    assert (reviews(vendor), vendor.unsettled()) == (["claim"], [(CREDIT, "12.00", "claim")])
    assert lines(vendor.issue("2025-12-01")[-1]) == [("fee", "100.00")]
    assert (approved(vendor), differences(vendor)) == ([(1, "0.00", "0.00")], [])
    assert b"eva" not in vendor.published()[0].value
    vendor.release()
    assert lines(vendor.issue("2026-01-01")[0]) == [("fee", "100.00"), (CREDIT, "-12.00")]
    assert differences(vendor) == []


def test_a_claim_still_waits_when_another_hold_is_lifted(vendor):
    with write_transaction(vendor.engine) as connection:
        connection.execute(unconfirmed_credits.insert().values(credit=CREDIT, revision=1))
    vendor.book(credit("10.00", claim=TODAY))
    claim(vendor)
    assert reviews(vendor) == ["unconfirmed"]
    with write_transaction(vendor.engine) as connection:
        connection.execute(unconfirmed_credits.delete())
        update_reviews(connection, [CREDIT], vendor.clock)
    assert (reviews(vendor), approved(vendor)) == (["claim"], [(1, "0.00", "0.00")])


def test_a_claim_from_before_the_setting_stays_approved(vendor):
    vendor.book(credit("10.00", claim=TODAY))
    vendor.claim()
    vendor.book(credit("2.00", total="12.00", revision=2, claim=TODAY))
    assert approved(vendor) == [(1, "10.00", "10.00"), (2, "2.00", "12.00")]
    assert not any(b"decision" in one.value for one in vendor.published())


def test_a_credit_that_another_claim_covers_waits_too(vendor):
    vendor.book(credit("10.00", claim=TODAY, period="2025-Q4"))
    claim(vendor)
    assert reviews(vendor) == ["claim"]


@pytest.mark.parametrize("dumped_before", range(3))
@pytest.mark.parametrize("is_early", [False, True])
@pytest.mark.parametrize("is_approved", [False, True])
def test_a_restore_keeps_the_claim_and_its_approval(vendor, dumped_before, is_early, is_approved):
    steps = [lambda: vendor.book(credit("10.00", claim=TODAY)), lambda: claim(vendor)][
        :: -1 if is_early else 1
    ]
    steps.append(lambda: vendor.book(credit("2.00", total="12.00", revision=2, claim=TODAY)))
    for number, step in enumerate(steps):
        if number == dumped_before:
            vendor.dump()
        step()
    if is_approved:
        vendor.release()
    events = approved(vendor)
    vendor.restore()
    assert (reviews(vendor), approved(vendor)) == ([] if is_approved else ["claim"], events)
    assert [one.asked_on for one in vendor.read(list_claims, "S-1") if one.accepted] == [date(2026, 1, 10)]
    assert differences(vendor) == []


@pytest.mark.parametrize("is_restored", [False, True])
def test_a_declined_claim_waits_again_when_the_decline_is_taken_back(vendor, is_restored):
    vendor.dump()
    vendor.book(credit("10.00", claim=TODAY))
    claim(vendor)
    for reason, expected in (("Overdue invoices", []), ("", ["claim"])):
        decide_declines(vendor.engine, {CREDIT: None}, "anna", reason, vendor.clock)
        vendor.clock.now += 40 * DAY
        if is_restored:
            vendor.restore()
        assert (reviews(vendor), approved(vendor)[-1][2], differences(vendor)) == (expected, "0.00", [])
    vendor.release()
    assert (approved(vendor)[-1][2], differences(vendor)) == ("10.00", [])


def test_verify_finds_an_approval_of_a_claim_that_waits(vendor):
    vendor.book(credit("10.00", claim=TODAY))
    vendor.claim()
    with write_transaction(vendor.engine) as connection:
        connection.execute(claim_holds.insert().values(entry=1))
    assert [one.detail for one in differences(vendor)] == ["the ledger holds this revision"]
