"""Whatever happened to credits since the dump, a restore with Kafka intact repeats it in the same order."""

from collections import Counter
from contextlib import suppress
from random import Random

import pytest
from msgspec.structs import replace

from garant.errors import Conflict, InvalidRequest
from garant.money import format_amount
from garant.time import DAY, HOUR, SECOND
from services.billing.credits.balances import compute_balances
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.ledger import read_entries
from services.billing.credits.roll_forward.store import read_rows
from tests.kit.effort import tries
from tests.services.billing.kit.basics import CREDIT, RULES, credit
from tests.services.billing.kit.goodwill import give_goodwill
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.roll_forward import FEBRUARY, JANUARY, go_to
from tests.services.billing.kit.write_offs import LOST, issue_on, write_off


@pytest.fixture
def it(billing):
    """Has an invoiced subscription and a daily limit of 50.00."""
    it = Restorable(billing.engine, billing.clock)
    it.limits = replace(it.limits, per_account=50_00)
    it.clock.now -= 20 * DAY
    it.start()
    issue_on(it, "2025-01-01")
    go_to(it, "01-05")
    return it


def revise(it, total, period="2025-11", **restrictions):
    """Books the next revision of a credit, a second from now."""
    it.clock.now += SECOND
    earlier = [one for one in it.read(read_entries, "S-1") if one.kind == "credit" and one.period == period]
    amount = format_amount(total - sum(one.amount for one in earlier))
    revision = {"total": format_amount(total), "revision": len(earlier) + 1, "period": period}
    return it.book(credit(amount, **revision, **restrictions))


def read_state(it):
    """The balances, the holds, the number of events, and each day's figures in the roll-forward."""
    figures = Counter()
    for days in (JANUARY, FEBRUARY):
        for row in it.read(read_rows, *days, RULES.zone, it.clock()):
            figures[days[0].month, row.figure, str(row.day), row.credit] += row.amount
    balances = compute_balances(it.read(read_entries, "S-1"))
    return {
        "balances": {one.credit: (one.status, one.granted, one.open, one.written_off) for one in balances},
        "held": it.held_amounts(),
        "events": len(it.published()),
        **{key: amount for key, amount in figures.items() if amount},
    }


def assert_restore_changes_nothing(it):
    it.clock.now += DAY
    before = read_state(it)
    it.restore()
    write_off(it)
    assert read_state(it) == before


def lag(it):
    """Makes the last credit reach Kafka two seconds before billing booked it."""
    it.records[-1] = it.records[-1]._replace(timestamp_ms=it.records[-1].timestamp_ms - 2 * SECOND)


@pytest.mark.parametrize("period", ["2025-11", "2025"], ids=["increase", "replacement"])
def test_a_decline_holds_a_credit_that_was_already_on_its_way(it, period):
    revise(it, 20_00)
    it.dump()
    it.clock.now += HOUR
    it.decline()
    assert revise(it, 25_00, period) == "held"
    lag(it)
    assert_restore_changes_nothing(it)


def test_an_increase_that_was_on_its_way_during_a_release_counts_towards_the_limit(it):
    revise(it, 120_00)
    it.dump()
    it.clock.now += DAY
    it.release()
    assert revise(it, 160_00) == "booked"
    lag(it)
    assert revise(it, 40_00, "2025-10") == "held"
    assert_restore_changes_nothing(it)


def test_decisions_keep_their_order_although_the_clock_was_set_back(it):
    revise(it, 20_00)
    it.dump()
    it.clock.now += 10 * HOUR
    it.decline()
    it.clock.now -= 9 * HOUR
    it.reinstate()
    revise(it, 45_00)
    assert_restore_changes_nothing(it)


def test_a_paid_credit_stays_paid_on_a_server_whose_clock_is_behind(it):
    it.dump()
    revise(it, 20_00)
    it.settle(CREDIT, "20.00")
    it.clock.now -= HOUR
    it.records[-1] = it.records[-1]._replace(timestamp_ms=it.records[-1].timestamp_ms + SECOND)
    it.restore()
    assert it.open_amounts() == {CREDIT: "0.00"}


def test_paying_goodwill_does_not_move_the_earlier_write_offs_of_other_credits(it):
    it.cancel("2026-01-01")
    it.dump()
    it.clock.now += SECOND
    goodwill = give_goodwill(it)
    for total in (30_00, 45_00):
        it.clock.now += DAY
        revise(it, total, **LOST)
        write_off(it)
    it.clock.now += DAY
    it.settle(goodwill, "5.00")
    write_off(it)
    assert_restore_changes_nothing(it)


def test_a_restore_does_not_release_a_credit_that_was_held_again(it):
    revise(it, 120_00)
    it.dump()
    it.release()
    assert revise(it, 45_00) == "booked"
    it.clock.now += DAY
    assert revise(it, 120_00) == "held"
    events = it.published()
    it.restore()
    assert (it.held_amounts(), it.published()) == ({CREDIT: "120.00"}, events)


def claim_if_published(it, id):
    """Skips the claim of a held or declined credit: it has no event, so staff record it again."""
    (balance,) = (one for one in compute_balances(it.read(read_entries, "S-1")) if one.credit == id)
    is_reviewed = it.limits.review_claims
    if is_reviewed or not (balance.needs_release or balance.written_off or balance.settled):
        record_claim(it.engine, "S-1", Claim(id, "anna"), str(it.clock()), RULES.zone, it.clock, is_reviewed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(80)))
def test_any_history_keeps_its_holds_and_its_days(it, seed):
    chance, periods = Random(seed), ["2025-10", "2025-11"]
    restrictions = LOST | chance.choice([{}, {}, {"claim": {"until": "2026-01-25"}}])
    it.limits = replace(it.limits, review_claims=chance.random() < 0.3)
    if chance.random() < 0.5:
        it.cancel("2026-01-01")
    steps = [
        *[lambda id: revise(it, chance.choice([10_00, 30_00, 45_00, 120_00]), id[-7:], **restrictions)] * 4,
        lambda id: it.settle(id, chance.choice(["5.00", "30.00"]), str(it.clock())),
        lambda id: it.release(id, str(it.clock())),
        lambda id: claim_if_published(it, id),
        it.decline,
        it.reinstate,
    ]
    dumped_before, booked = chance.randrange(5), set()
    for step in range(10):
        if step == dumped_before:
            it.dump()
        it.clock.now += chance.choice([0, 0, 3, 6]) * DAY + SECOND
        id = f"S-1/uptime/{chance.choice(periods)}"
        with suppress(Conflict, InvalidRequest):
            (chance.choice(steps) if id in booked else steps[0])(id)
        booked.add(id)
        write_off(it)
    before = read_state(it)
    it.restore()
    write_off(it)
    assert read_state(it) == before
