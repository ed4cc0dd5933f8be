"""A correction can withdraw a declined credit and grant it again under another id. A person must see it."""

import pytest

from garant.time import MINUTE
from tests.services.billing.kit.basics import ON_BOTH, credit
from tests.services.billing.kit.findings import findings
from tests.services.billing.kit.goodwill import give_goodwill
from tests.services.billing.kit.restores import Restorable


def outage(first_day, last_day):
    start, end = (f"2025-{day}T12:00:00.000Z" for day in (first_day, last_day))
    return {"cause": "outage", "period": start, "ends_at": end}


def late_responses(*tickets):
    return {"cause": "response", "period": tickets[-1], "after": {"tickets": list(tickets)}}


OUTAGE, MOVED = outage("10-30", "11-03"), outage("10-31", "11-03")


def book_and_decline(billing, fields=OUTAGE):
    billing.book(declined := credit("50.00", **fields))
    billing.decline(declined.credit)
    return declined.credit


@pytest.mark.parametrize(
    ("old", "new", "result"),
    [
        (OUTAGE, MOVED, "held"),
        (OUTAGE, {"period": "2025-11"}, "held"),
        ({"period": "2025-11"}, OUTAGE, "held"),
        ({"period": "2025-11"}, {"period": "2025-Q4"}, "held"),
        (late_responses("T-1", "T-2"), late_responses("T-2", "T-3"), "held"),
        (late_responses("T-1", "T-2"), late_responses("T-3", "T-4"), "booked"),
        ({"period": "2025-11"}, late_responses("T-1"), "booked"),
        ({"period": "2025-11"}, {"period": "2025-12"}, "booked"),
        (OUTAGE, outage("11-10", "11-12"), "booked"),
        (OUTAGE, MOVED | {"subscription": "S-2"}, "booked"),
    ],
)
def test_only_a_credit_for_the_declined_time_or_tickets_is_held(billing, old, new, result):
    book_and_decline(billing, old)
    assert billing.book(credit("40.00", **new)) == result


@ON_BOTH
def test_the_replacement_is_held_through_a_decrease_until_it_is_released(billing):
    book_and_decline(billing)
    billing.book(credit("-50.00", total="0.00", revision=2, cause="outage", period=OUTAGE["period"]))
    billing.book(credit("40.00", **MOVED))
    billing.book(credit("-10.00", total="30.00", revision=2, **MOVED))
    (held,) = billing.held()
    assert (held.review, held.amount) == ("declined", 30_00)
    billing.release(held.credit)
    assert (billing.held(), findings(billing)) == ([], [])


def test_goodwill_and_a_withdrawn_decline_hold_nothing(billing):
    billing.start()
    declined = book_and_decline(billing, {"period": "2026-01"})
    billing.decline(give_goodwill(billing))
    give_goodwill(billing, "Sorry again")
    billing.reinstate(declined)
    billing.book(credit("40.00", period="2026-Q1"))
    assert billing.held() == []


@pytest.mark.parametrize("is_taken_back", [False, True])
def test_a_restore_holds_the_replacement_but_not_what_was_approved_before(billing, is_taken_back):
    it = Restorable(billing.engine, billing.clock)
    it.dump()
    it.book(declined := credit("50.00", **OUTAGE))
    it.book(credit("5.00", period="2025-10"))
    it.decline(declined.credit)
    it.book(moved := credit("40.00", **MOVED))
    it.clock.now += MINUTE
    if is_taken_back:
        it.reinstate(declined.credit)
    published = it.published()
    it.restore()
    assert (it.held_amounts(), it.published(), findings(it)) == ({moved.credit: "40.00"}, published, [])
