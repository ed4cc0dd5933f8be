"""Claims that contacts make before there is a credit, and deadlines that corrections must not shorten.
Today is 15 January 2026."""

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.events.codec import encode
from garant.time import DAY
from services.billing.credits.claims.store import list_claims
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.portal_api import portal_routes
from shared.web.api import new_api
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit
from tests.services.billing.kit.restores import Restorable

JANUARY, TODAY, OVER = "S-1/uptime/2026-01", {"until": "2026-01-15"}, {"until": "2026-01-14"}


@pytest.fixture
def vendor(billing):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.start()
    return vendor


def claim(billing, id=JANUARY, account="A-1"):
    api, rules = new_api("portal"), replace(RULES, review_claims=billing.limits.review_claims)
    api.include_router(portal_routes(billing.engine, rules, billing.clock))
    return TestClient(api).post(f"/accounts/{account}/early-claims/{id}", json={"contact": "C-1"}).status_code


def january(amount="10.00", **fields):
    return credit(amount, period="2026-01", **fields)


def outage(start, end, amount="10.00", **fields):
    period, ends_at = (f"2026-{day}T10:00:00.000Z" for day in (start, end))
    return credit(amount, cause="outage", period=period, ends_at=ends_at, **fields)


def listed(http, status):
    return [one["credit"] for one in http.get("/credits", params={"status": status}).json()]


@ON_BOTH
@pytest.mark.parametrize("status", ["open", "held"])
def test_a_claim_applies_once_a_revision_has_a_deadline_that_it_meets(vendor, http, status):
    vendor.limits = replace(vendor.limits, review_claims=status == "held")
    assert (claim(vendor), claim(vendor), len(vendor.read(list_claims, "S-1"))) == (200, 200, 1)
    vendor.clock.now += 30 * DAY
    vendor.book(january(claim=OVER))
    assert listed(http, "expired") == [JANUARY]
    vendor.book(january("0.00", total="10.00", revision=2, claim=TODAY))
    assert listed(http, status) == [JANUARY]


def test_only_an_own_period_that_has_begun_can_be_claimed(vendor):
    wrong = "S-1/uptime/2026-02", "S-1/uptime/2025-13", "S-1/outage/2026-01", "S-9/uptime/2026-01", "S-1"
    assert {claim(vendor, account="A-2"), *(claim(vendor, one) for one in wrong)} == {404}
    assert vendor.read(list_claims, "S-1") == []


@pytest.mark.parametrize(("deadline", "answer", "status"), [(TODAY, 200, "open"), (OVER, 409, "expired")])
def test_a_credit_that_was_granted_meanwhile_is_claimed_as_usual(vendor, http, deadline, answer, status):
    vendor.book(january(claim=deadline))
    assert (claim(vendor), listed(http, status)) == (answer, [JANUARY])


def test_the_deadline_of_a_withdrawn_credit_refuses_no_claim(vendor, http):
    vendor.book(january(claim=OVER))
    vendor.book(january("-10.00", total="0.00", revision=2))
    assert claim(vendor) == 200
    vendor.book(january(revision=3, claim=TODAY))
    assert listed(http, "open") == [JANUARY]


def test_a_claim_covers_the_outages_of_its_period_for_which_it_is_in_time(vendor, http):
    claim(vendor)
    ongoing = outage("01-15", "01-17", claim={"until": "2026-01-20"})
    for one in outage("01-02", "01-04", claim=OVER), ongoing, outage("02-01", "02-03", claim={"until": None}):
        vendor.book(one)
    assert listed(http, "open") == [ongoing.credit]


@pytest.mark.parametrize("order", ["claim dump restore grant", "dump claim grant restore"])
@pytest.mark.parametrize("status", ["open", "held"])
def test_a_restore_keeps_a_claim_that_was_dumped_or_applied(vendor, http, order, status):
    vendor.limits = replace(vendor.limits, review_claims=status == "held")
    steps = {"claim": lambda: claim(vendor), "grant": lambda: vendor.book(january(claim=TODAY))}
    for step in order.split():
        (steps.get(step) or getattr(vendor, step))()
    assert listed(http, status) == [JANUARY]


FIRST = outage("01-02", "01-05", claim=TODAY)
WITHDRAWN = outage("01-02", "01-05", "-10.00", total="0.00", revision=2)


@ON_BOTH
@pytest.mark.parametrize("at_once", [False, True])
@pytest.mark.parametrize(
    ("revisions", "status"),
    [
        ([FIRST, WITHDRAWN, outage("01-03", "01-04", claim=OVER)], "claimable"),
        ([FIRST, WITHDRAWN, outage("01-02", "01-04", revision=3, claim=OVER)], "claimable"),
        ([FIRST, outage("01-01", "01-02", claim=OVER)], "expired"),
        ([FIRST, outage("01-03", "01-04", claim=OVER, plan="basic")], "expired"),
        (
            [january(claim=TODAY, at=(0, 1, 0)), outage("01-02", "01-04", claim=OVER, at=(0, 2, 0))],
            "claimable",
        ),
        ([january(claim=TODAY, at=(0, 1, 0)), outage("01-02", "01-04", claim=OVER, at=(0, 1, 1))], "expired"),
    ],
)
def test_an_outage_credit_keeps_the_deadline_of_what_it_replaces(billing, http, revisions, status, at_once):
    received = [ReceivedCredit(one, encode(one), "test") for one in revisions]
    for batch in [received] if at_once else [[one] for one in received]:
        book_credits(billing.engine, batch, billing.clock, billing.limits)
    assert revisions[-1].credit in listed(http, status)
