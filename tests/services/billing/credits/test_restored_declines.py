"""Taking a decline back leaves the credit as it was, and a restore does not change that."""

import pytest

from garant.time import parse_instant
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.holds.decisions import decline_credits
from services.billing.invoices.write_offs import write_off_credits
from tests.services.billing.kit.basics import CREDIT, RULES, credit
from tests.services.billing.kit.findings import balance, findings
from tests.services.billing.kit.missed_months import CREDIT as WAITING
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.unchosen_terms import answer, miss_november


@pytest.fixture
def it(billing):
    return Restorable(billing.engine, billing.clock)


@pytest.mark.parametrize("hold", ["claim", "limit"])
def test_the_decline_of_a_partly_paid_credit_does_not_release_it(it, hold):
    it.start()
    if hold == "claim":
        it.book(credit("50.00", claim={"until": None}))
        record_claim(it.engine, "S-1", Claim(CREDIT, "anna"), "C-1", RULES.zone, it.clock, review=True)
    else:
        it.book(credit("90000.00"))
    it.dump()
    it.settle(CREDIT, "10.00")
    assert (it.decline(), it.reinstate()) == (True, True)
    it.restore()
    assert (balance(it).status, findings(it)) == ("held", [])


@pytest.mark.parametrize("taken_back_on", ["2026-01-15", "2026-02-01"])  # before and after the last day
def test_the_time_under_a_decline_is_not_a_leavers_delay(it, taken_back_on):
    def move_to(day):
        it.clock.now = parse_instant(f"{day}T08:00:00Z")

    def read_open_at_end():
        write_off_credits(it.engine, ["S-1"], RULES, it.clock)
        return balance(it).open

    move_to("2025-12-01")
    it.start(term="month", price="100.00", starts_on="2025-12-01")
    it.cancel("2026-02-01")
    it.book(credit("50.00", claim={"until": "2026-01-31"}, at_end="forfeited"))
    it.issue("2025-12-01")
    it.decline()
    move_to("2026-01-01")
    it.issue("2026-01-01")
    it.dump()
    move_to(taken_back_on)
    it.reinstate()
    if balance(it).claimable:
        it.claim()
    move_to("2026-02-10")
    assert read_open_at_end() == 50_00
    it.restore()
    assert (read_open_at_end(), findings(it)) == (50_00, [])


def test_an_unpromised_credit_is_held_again_once_its_write_off_is_taken_back(it):
    it.start(term="month", price="100.00", starts_on="2025-12-01")
    miss_november(it)
    answer(it)
    assert decline_credits(it.engine, [WAITING], "anna", it.clock)
    it.dump()
    assert it.reinstate(WAITING)
    it.restore()
    assert ([one.credit for one in it.held()], findings(it)) == ([WAITING], [])
