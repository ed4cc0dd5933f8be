"""Credits for each full block of downtime. November has CHF 3,000 of fee, and 99.9 % allow 43.2 minutes."""

from __future__ import annotations

from decimal import Decimal

import pytest

from garant.events.subscriptions import MAX_PRICE
from garant.terms import Blocks, Cap, CreditTerms, Exact, OutageTerms
from garant.time import MINUTE
from tests.services.sla.kit.other_terms import promise, run_november, uptime
from tests.services.sla.kit.story import granted, lasting, totals

MONTH = "S-1/uptime/2026-11"
FIVE_PERCENT = Blocks(30, Decimal(5))
BEYOND = Blocks(30, Decimal(5), beyond_allowance=True)


def run(rule, *lengths_ms, **sections):
    outages = (lasting(f"2026-11-{10 + number} 06:00", ms) for number, ms in enumerate(lengths_ms))
    return run_november(promise(uptime(credit=rule), **sections), *outages).emitted


@pytest.mark.parametrize(
    ("rule", "lengths_ms", "total"),
    [
        (FIVE_PERCENT, [100 * MINUTE], "450.00"),
        (FIVE_PERCENT, [90 * MINUTE], "450.00"),
        (FIVE_PERCENT, [90 * MINUTE - 1], "300.00"),
        (FIVE_PERCENT, [20 * MINUTE] * 3, "300.00"),
        (FIVE_PERCENT, [43 * MINUTE], None),  # a full block, but the target is met
        (BEYOND, [100 * MINUTE], "150.00"),
        (BEYOND, [4_392_000], "150.00"),
        (BEYOND, [4_392_000 - 1], None),
        (Blocks(30, hours_of_fee=Decimal(12)), [100 * MINUTE], "150.00"),
    ],
)
def test_a_missed_month_earns_the_share_for_each_full_block(rule, lengths_ms, total):
    assert totals(run(rule, *lengths_ms)).get(MONTH) == total


@pytest.mark.parametrize("rule", [FIVE_PERCENT, BEYOND])
def test_a_long_outage_has_its_own_credit_and_uses_up_the_allowance(rule):
    found = totals(run(rule, 360 * MINUTE, 70 * MINUTE, outage=OutageTerms(4, Exact())))
    assert (found.pop(MONTH), *found.values()) == ("300.00", "25.00")


def test_only_a_cap_keeps_blocks_below_the_fee():
    cap = CreditTerms(caps=(Cap("period", Decimal(100)),))
    assert totals(run(FIVE_PERCENT, 900 * MINUTE)) == {MONTH: "4500.00"}
    assert totals(run(FIVE_PERCENT, 900 * MINUTE, credits=cap)) == {MONTH: "3000.00"}


def test_blocks_stop_at_what_the_ledger_can_hold():
    terms = promise(uptime(credit=Blocks(1, Decimal(1_000))))
    story = run_november(terms, lasting("2026-11-10 06:00", 900 * MINUTE), price="1000000000.00")
    assert [one.total for one in granted(story.emitted)] == [MAX_PRICE]
