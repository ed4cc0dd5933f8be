"""A vendor's delay never makes a leaver's credit lapse. The subscription costs 100.00 a month from
October to December 2025, and today is 15 January 2026."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from sqlalchemy import event

from garant.time import DAY, parse_instant
from services.billing.conditions import find_conditions
from services.billing.credits.balances import CreditBalance
from services.billing.credits.claims.store import Claim, list_claims, record_claim
from services.billing.credits.write_offs.amounts import InvoiceRoom, add_owed
from services.billing.invoices.store import read_document
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit
from tests.services.billing.kit.connectors import ACCEPTED, spreadsheet, transfer, webhook  # noqa: F401
from tests.services.billing.kit.credits_only import CREDITS_ONLY, LOW
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.seller import move_to, rules_with_seller
from tests.services.billing.kit.write_offs import (
    LOST,
    OTHER,
    issue_on,
    refunds,
    rules,
    write_off,
    write_off_as_release_0_4,
)

__all__ = ["rules"]


@given(
    st.lists(st.integers(0, 100), min_size=1, max_size=5),
    st.lists(st.tuples(st.integers(1, 150), st.integers(0, 5), st.integers(0, 5)), max_size=5),
)
def test_the_customer_gets_as_much_as_without_any_delay(fees, credits):
    def deduct(with_delay):
        used = [0] * len(credits)
        for at, fee in enumerate(fees):
            left = fee
            for index, (amount, due_at, delay) in enumerate(credits):
                if due_at + delay * with_delay <= at:
                    part = min(left, amount - used[index])
                    used[index], left = used[index] + part, left - part
        return used

    balances = [
        CreditBalance("A-1", "S-1", str(index), "uptime", "", "CHF", credits[index][0], used=used)
        for index, used in enumerate(deduct(with_delay=True))
    ]
    due_at = {str(index): at for index, (_, at, _) in enumerate(credits)}
    found = add_owed(balances, [], due_at, [InvoiceRoom(*invoice) for invoice in enumerate(fees)])
    assert sum(balance.used + balance.owed for balance in found) == sum(deduct(with_delay=False))


@ON_BOTH
def test_a_held_credit_is_refunded_as_the_last_invoice_says(billing, rules, http):
    assert billing.book(credit("130.00", **LOST), LOW) == "held"
    (last,) = issue_on(billing, "2025-12-01", rules)
    settled, lapsing = billing.read(read_document, last.number).notes
    assert "100.00 is under review and will be settled separately" in settled
    assert "30.00 that is under review exceeds" in lapsing
    assert (refunds(billing, rules), http.get(f"/credits/{CREDIT}").json()["owed"]) == ([], "100.00")
    billing.release()
    assert (refunds(billing, rules), refunds(billing, rules)) == (["100.00"], [])
    assert (write_off(billing), billing.open_amounts()) == (["30.00"], {CREDIT: "0.00"})


def test_a_credit_that_missed_an_earlier_invoice_is_refunded_as_the_last_invoice_says(billing, rules):
    billing.book(credit("230.00", period="2025-10", **LOST))
    (last,) = issue_on(billing, "2025-12-01", rules)
    refund, lapse = billing.read(read_document, last.number).notes
    assert ("refund" in refund, "100.00" in refund, "30.00 lapses" in lapse) == (True, True, True)
    assert (refunds(billing, rules), write_off(billing)) == (["100.00"], ["30.00"])


@pytest.mark.parametrize(
    ("fields", "is_owed"),
    [
        ({"period": "2025-11"}, True),
        ({"period": "2025-12"}, False),
        ({"period": "2025-Q4"}, False),
        ({"cause": "outage", "period": "2025-11-30T10:00:00.000Z", "ends_at": "2025-12-01T05:00:00Z"}, True),
        ({"cause": "outage", "period": "2025-11-30T10:00:00.000Z", "ends_at": "2025-12-01T07:00:00Z"}, False),
    ],
)
def test_a_late_booking_is_owed_if_its_period_was_over_before_the_invoice(billing, rules, fields, is_owed):
    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("30.00", **fields, **LOST))
    assert refunds(billing, rules) == ["30.00"] * is_owed


def test_corrections_share_the_room_also_after_a_restore(billing, rules):
    billing = Restorable(billing.engine, billing.clock)
    billing.book(credit("30.00", **LOST))
    issue_on(billing, "2025-12-01", rules)
    billing.dump()
    billing.book(credit("50.00", total="80.00", revision=2, **LOST))
    assert refunds(billing, rules) == ["50.00"]
    billing.restore()
    billing.book(credit("50.00", total="130.00", revision=3, **LOST))
    assert (write_off(billing), billing.unsettled()) == (["30.00"], [(CREDIT, "20.00", "subscription-ended")])


@pytest.mark.parametrize(
    ("booked_on", "asked_on", "is_owed"),
    [
        ("2025-12-01", "2025-11-28", True),
        ("2025-12-01", "2025-12-05", False),
        ("2025-12-05", "2025-12-05", True),
    ],
)
def test_the_time_until_a_claim_is_the_customers_own_delay(billing, rules, booked_on, asked_on, is_owed):
    issue_on(billing, "2025-12-01", rules)
    now, billing.clock.now = billing.clock.now, parse_instant(f"{booked_on}T05:00:00Z")
    billing.book(credit("30.00", claim={"until": "2025-12-30"}, **LOST))
    billing.clock.now = now
    billing.claim(on=asked_on)
    assert refunds(billing, rules) == ["30.00"] * is_owed


def test_a_claim_that_was_recorded_after_its_deadline_is_not_late_after_a_restore(billing, rules):
    billing = Restorable(billing.engine, billing.clock)
    issue_on(billing, "2025-12-01", rules)
    now, billing.clock.now = billing.clock.now, parse_instant("2025-11-28T05:00:00Z")
    billing.book(credit("30.00", claim={"until": "2025-11-30"}, **LOST))
    billing.clock.now = now
    billing.dump()
    billing.claim(on="2025-11-29")
    billing.restore()
    assert [str(claim.asked_on) for claim in billing.read(list_claims, "S-1")] == ["2025-11-30"]
    assert refunds(billing, rules) == ["30.00"]


def test_a_voided_invoice_has_no_room_and_a_final_invoice_has(billing, rules):
    billing.change_price("2025-11-01", "110.00")
    (last,) = issue_on(billing, "2025-12-01", rules)
    billing.void(last.number, rules=rules)
    billing.issue_final(rules=rules)
    billing.book(credit("30.00", **LOST))
    assert (refunds(billing, rules), write_off(billing)) == (["10.00"], ["20.00"])


def test_a_payout_before_the_invoice_leaves_its_room_to_other_credits(billing, rules):
    now, billing.clock.now = billing.clock.now, parse_instant("2025-11-20T05:00:00Z")
    billing.book(credit("200.00", period="2025-10", **LOST))
    billing.settle(OTHER, "200.00")
    billing.clock.now = now
    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("30.00", **LOST))
    assert refunds(billing, rules) == ["30.00"]


def test_another_system_issues_a_credit_note_for_the_owed_part_only(billing, spreadsheet):  # noqa: F811
    billing.start(term="month", price="100.00", starts_on="2025-10-01")
    billing.cancel("2026-01-01")
    billing.book(credit("130.00", **LOST), LOW)
    billing.release()
    transfer(billing, spreadsheet.connector)
    assert write_off(billing, CREDITS_ONLY) == ["30.00"]
    transfer(billing, spreadsheet.connector)
    assert [(row["amount"], "credit note" in row["kind"]) for row in spreadsheet.rows()] == [("100.00", True)]
    spreadsheet.fill_in("G-1")
    billing.clock.now += DAY
    transfer(billing, spreadsheet.connector)
    assert (write_off(billing, CREDITS_ONLY), billing.open_amounts()) == (["30.00"], {CREDIT: "0.00"})


async def test_a_credit_note_that_was_asked_for_keeps_its_room(billing, webhook):  # noqa: F811
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    billing.cancel("2026-01-01")
    billing.book(credit("100.00", **LOST), LOW)
    billing.book(credit("70.00", period="2025-10", **LOST))
    await webhook.transfer(ACCEPTED)
    billing.release()
    for _ in range(2):
        await webhook.transfer(ACCEPTED)
        write_off(billing, CREDITS_ONLY)
    assert webhook.amounts() == ["70.00", "30.00"]


@pytest.mark.parametrize("terms", [LOST, {}])
async def test_staff_are_told_of_a_line_that_no_invoice_will_deduct(billing, webhook, terms):  # noqa: F811
    billing.start(term="month", price="100.00", starts_on="2025-10-15")
    billing.book(credit("30.00", **terms))
    await webhook.transfer(ACCEPTED)
    billing.cancel("2026-01-15")
    assert await webhook.transfer(ACCEPTED) is None
    billing.clock.now += 7 * DAY
    assert "issue a credit note" in await webhook.transfer(ACCEPTED)
    assert webhook.amounts() == ["30.00"]


@pytest.mark.parametrize(("limits", "written_off"), [(LOW, []), (None, ["100.00"])])
def test_a_restore_does_not_take_a_hold_for_a_late_claim(billing, rules, limits, written_off):
    billing = Restorable(billing.engine, billing.clock)
    billing.clock.now = parse_instant("2025-12-01T05:00:00Z")
    billing.book(credit("100.00", claim={"until": "2025-12-30"}, **LOST), limits)
    issue_on(billing, "2025-12-01", rules)
    billing.dump()
    if limits:
        billing.claim()
    billing.clock.now += 9 * DAY
    assert billing.release() if limits else billing.claim()
    billing.restore()
    billing.clock.now += 40 * DAY
    assert write_off(billing) == written_off


@pytest.mark.parametrize(
    ("terms", "amount", "warns"), [(LOST, "130.00", True), (LOST, "30.00", False), ({}, "130.00", False)]
)
def test_an_invoice_says_that_what_carries_over_can_lapse(billing, tmp_path, terms, amount, warns):
    move_to(billing, "CH", language="en")
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    billing.book(credit(amount, **terms))
    (invoice,) = issue_on(billing, "2025-12-01", rules_with_seller(tmp_path))
    notes = " ".join(billing.read(read_document, invoice.number).notes)
    assert ("lapses when your subscription ends" in notes) == warns


@ON_BOTH
def test_what_an_earlier_release_wrote_off_is_listed_until_a_person_pays_it(billing, rules):
    def listed():
        found = find_conditions(billing.engine, rules, None, billing.clock)
        return [(case.subject, case.detail) for name, case in found if name == "credit_wrongly_lapsed"]

    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("130.00", **LOST))
    write_off_as_release_0_4(billing, 130_00)
    assert (refunds(billing, rules), listed()) == ([], [(CREDIT, "CHF 100.00")])
    billing.book(credit("5.00", period="2025-10", **LOST))
    billing.settle(CREDIT, "60.00")
    assert (refunds(billing, rules), listed()) == (["5.00"], [(CREDIT, "CHF 40.00")])
    billing.settle(CREDIT, "40.00", "PAY-2")
    assert (refunds(billing, rules), listed()) == ([], [])


def test_old_write_offs_are_not_read_again_while_nothing_changes(billing, rules):
    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("130.00", **LOST))
    write_off_as_release_0_4(billing, 130_00)
    found, queries = find_conditions(billing.engine, rules, None, billing.clock), []
    event.listen(billing.engine, "before_cursor_execute", lambda *call: queries.append(call[2]))
    assert find_conditions(billing.engine, rules, None, billing.clock) == found
    assert not [query for query in queries if "FROM ledger_entries" in query]


def test_a_claim_does_not_lapse_while_it_awaits_approval(billing, rules):
    billing.book(credit("30.00", claim={"until": None}, **LOST))
    record_claim(billing.engine, "S-1", Claim(CREDIT, "anna"), "C-1", rules.zone, billing.clock, review=True)
    billing.issue("2025-12-01", rules)
    billing.clock.now += 90 * DAY
    assert refunds(billing, rules) == []
    assert [name for name, _ in find_conditions(billing.engine, rules, None, billing.clock)] == [
        "claims_waiting"
    ]
    billing.release()
    assert refunds(billing, rules) == ["30.00"]
