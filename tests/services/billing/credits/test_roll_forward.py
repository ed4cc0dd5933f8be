"""The roll-forward puts each ledger entry and each expiry on one day, and a past range keeps its figures."""

from datetime import date

import pytest

from garant.client.billing.roll_forward import EXTENDED_FIGURES
from garant.errors import Conflict, InvalidRequest
from garant.events.restatements import FIRST_RESTATED_INDEX
from garant.money import parse_amount
from garant.time import DAY
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.holds.decisions import decline_credits
from services.billing.credits.ledger import read_entries
from services.billing.credits.roll_forward.store import read_rows
from services.billing.invoices.settlements import settle_credit, undo_settlement
from services.billing.invoices.write_offs import write_off_credits
from services.billing.transfers.batches.store import make_batch, reverse_batch, settle_batch
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.roll_forward import FEBRUARY, JANUARY, MARCH, figures, go_to, rows
from tests.services.billing.kit.unchosen_terms import answer, miss_november
from tests.services.billing.kit.write_offs import LOST


@ON_BOTH
def test_each_movement_counts_on_the_day_of_its_booking(billing):
    billing.start(term="month", price="20.00", starts_on="2026-01-01")
    billing.book(credit("50.00"))
    billing.book(credit("7.00", subscription="S-2", currency="EUR"))
    (invoice,) = billing.issue("2026-01-01")
    january = {"granted": "50.00", "deducted": "-20.00", "closing": "30.00", "open": "30.00"}
    assert figures(billing, JANUARY) == january
    go_to(billing, "01-31", "23:00:00")  # midnight in Zurich
    billing.void(invoice.number)
    billing.book(credit("-10.00", total="40.00", revision=2))
    billing.settle(CREDIT, "5.00")
    settle_credit(
        billing.engine, "S-1", CREDIT, parse_amount("3.00"), "K", "-", billing.clock, document="X-7"
    )
    billing.decline()
    assert figures(billing, JANUARY) == january
    assert figures(billing, FEBRUARY) == {
        "opening": "30.00",
        "revised": "-10.00",
        "deducted": "17.00",
        "paid_out": "-5.00",
        "declined": "-32.00",
    }
    assert figures(billing, FEBRUARY, "EUR") == {"opening": "7.00", "closing": "7.00", "open": "7.00"}
    found = billing.read(read_rows, *FEBRUARY, RULES.zone, billing.clock())
    assert [one.document for one in found if one.figure == "deducted"] == [invoice.number, "X-7"]


def test_an_undoing_counts_where_the_payout_or_the_waiver_did(billing):
    billing.book(credit("50.00"))
    settle_credit(billing.engine, "S-1", CREDIT, parse_amount("50.00"), "P", "credit note 17", billing.clock)
    billing.book(credit("-20.00", total="30.00", revision=2))
    billing.settle(CREDIT, "-20.00")
    go_to(billing, "02-02")
    for entry in billing.read(read_entries, "S-1")[1::2]:
        undo_settlement(billing.engine, CREDIT, entry.sequence, "anna", "a mistake", billing.clock)
    assert figures(billing, JANUARY) == {
        "granted": "50.00",
        "revised": "-20.00",
        "paid_out": "-50.00",
        "written_off": "20.00",
    }
    undone = {"paid_out": "50.00", "written_off": "-20.00", "closing": "30.00", "open": "30.00"}
    assert figures(billing, FEBRUARY) == undone


@ON_BOTH
def test_a_credit_expires_after_its_last_day_and_a_backdated_claim_brings_it_back_later(billing):
    billing.start()
    billing.book(credit("500.00", claim={"until": "2026-01-31"}))
    billing.book(credit("200.00", period="2025-12"))
    go_to(billing, "02-10")
    billing.book(credit("40.00", total="540.00", revision=2, claim={"until": "2026-01-31"}))
    go_to(billing, "03-05")
    billing.claim(on="2026-01-20")
    assert figures(billing, JANUARY) == {
        "granted": "700.00",
        "closing": "700.00",
        "open": "200.00",
        "unclaimed": "500.00",
    }
    assert rows(billing, FEBRUARY, "expired") == [("02-01", "-500.00"), ("02-10", "-40.00")]
    assert figures(billing, FEBRUARY)["closing"] == "200.00"
    back = {"opening": "200.00", "expired": "540.00", "closing": "740.00", "open": "740.00"}
    assert figures(billing, MARCH) == back


def test_nothing_expires_ahead_of_its_day_and_a_later_deadline_counts_from_its_revision(billing):
    billing.book(credit("50.00", claim={"until": "2026-01-20"}))
    assert figures(billing, JANUARY) == {"granted": "50.00", "closing": "50.00", "unclaimed": "50.00"}
    assert figures(billing, MARCH) == {"opening": "50.00", "closing": "50.00", "unclaimed": "50.00"}
    go_to(billing, "02-03")
    billing.book(credit("0.00", total="50.00", revision=2, claim={"until": "2026-02-10"}))
    go_to(billing, "03-01")
    assert figures(billing, JANUARY) == {"granted": "50.00", "expired": "-50.00"}
    assert rows(billing, FEBRUARY, "expired") == [("02-03", "50.00"), ("02-11", "-50.00")]


def _hold_by_limit(billing):
    billing.book(credit("90000.00"))
    return "90000.00", billing.release


def _hold_a_claim(billing):
    billing.book(credit("50.00", claim={"until": None}))
    record_claim(billing.engine, "S-1", Claim(CREDIT, "anna"), "C-1", RULES.zone, billing.clock, True)
    return "50.00", billing.release


def _hold_an_increase(billing):
    billing.book(credit("50.00"))
    billing.decline()
    billing.book(credit("30.00", total="80.00", revision=2))
    return "30.00", billing.reinstate


@ON_BOTH
@pytest.mark.parametrize("hold", [_hold_by_limit, _hold_a_claim, _hold_an_increase])
def test_a_hold_that_ends_later_stays_in_the_past_closing_balance(billing, hold):
    billing.start()
    amount, end_hold = hold(billing)
    january = figures(billing, JANUARY)
    go_to(billing, "02-02")
    end_hold()
    assert (figures(billing, JANUARY), january["held"]) == (january, amount)
    assert figures(billing, FEBRUARY)["open"] == figures(billing, FEBRUARY)["closing"]


def test_a_clock_that_was_ahead_changes_no_past_range_and_hides_nothing_today(billing):
    go_to(billing, "03-10")
    billing.book(credit("50.00"))
    go_to(billing, "01-20")
    billing.settle(CREDIT, "20.00")
    both = {"granted": "50.00", "paid_out": "-20.00", "closing": "30.00", "open": "30.00"}
    assert figures(billing, JANUARY) == both
    for _ in range(2):
        billing.clock.now += 30 * DAY
        assert figures(billing, JANUARY) == {}
    assert figures(billing, MARCH) == both


@ON_BOTH
def test_what_is_booked_later_counts_for_the_last_day_that_its_credit_covers(billing):
    billing.start()
    billing.start("S-2")
    billing.cancel("2026-02-01", "S-2")
    go_to(billing, "04-02")
    billing.book(credit("1.00", period="2026-01"))
    billing.book(credit("2.00", period="2026-Q1"))
    billing.book(credit("4.00", period="2026-Q1", subscription="S-2"))
    billing.book(credit("8.00", period="2026-01-31T23:30:00.000Z", cause="outage"))
    billing.book(credit("-0.50", total="0.50", revision=2, period="2026-01"))
    later = [figures(billing, days) for days in (JANUARY, FEBRUARY, MARCH)]
    assert later == [{"booked_later": amount} for amount in ("4.50", "8.00", "2.00")]


@ON_BOTH
def test_a_review_that_begins_later_and_its_decline_leave_the_past_alone(billing):
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    miss_november(billing)
    january = figures(billing, JANUARY)
    go_to(billing, "02-02")
    answer(billing)
    go_to(billing, "03-02")
    (name,) = decline_credits(billing.engine, billing.held_amounts(), "anna", billing.clock)
    amount = january["open"]
    assert figures(billing, JANUARY) == january
    assert figures(billing, FEBRUARY) == {"opening": amount, "closing": amount, "held": amount}
    billing.reinstate(name)
    assert [row for _, row in rows(billing, MARCH, "declined")] == [f"-{amount}", amount, "0.00"]


@ON_BOTH
def test_a_restatement_holds_a_credit_from_its_own_day(billing):
    billing.book(credit("50.00"))
    go_to(billing, "02-02")
    billing.book(credit("0.00", total="60.00", revision=0, at=(0, 9, FIRST_RESTATED_INDEX)))
    assert (figures(billing, JANUARY)["open"], figures(billing, FEBRUARY)["held"]) == ("50.00", "50.00")


def test_goodwill_and_its_withdrawal_are_one_figure_and_never_booked_later(billing):
    billing.start()
    given = give_goodwill(billing)
    go_to(billing, "02-02")
    take_goodwill_back(billing, given)
    assert figures(billing, JANUARY) == {"goodwill": "20.00", "closing": "20.00", "open": "20.00"}
    assert figures(billing, FEBRUARY) == {"opening": "20.00", "goodwill": "-20.00"}


def test_what_an_ended_subscription_forfeits_is_written_off(billing):
    billing.start(term="month", price="20.00", starts_on="2025-12-01")
    billing.cancel("2026-01-01")
    billing.issue("2025-12-01")
    billing.book(credit("50.00", **LOST))
    write_off_credits(billing.engine, ["S-1"], RULES, billing.clock)
    assert rows(billing, JANUARY, "written_off") == [("01-15", "-30.00")]


def reconciled(billing, days):
    return figures(billing, days, names=("deducted", *EXTENDED_FIGURES[2:-1]))


def deduct(billing, amount, key, day=None):
    dated = {"document": "INV-1", "document_date": day and date.fromisoformat(f"2026-{day}")}
    return settle_credit(
        billing.engine, "S-1", CREDIT, parse_amount(amount), key, "-", billing.clock, **dated
    )


def test_what_is_owed_is_not_netted_against_what_was_overpaid(billing):
    billing.book(credit("197.50", subscription="S-2"))
    billing.book(credit("750.18"))
    billing.settle(CREDIT, "750.18")
    billing.book(credit("-750.18", total="0.00", revision=2))
    sides = {"closing": "-552.68", "owed": "197.50", "overpaid": "-750.18"}
    assert figures(billing, JANUARY, names=sides) == sides


@ON_BOTH
def test_an_invoice_of_the_31st_that_is_settled_on_the_1st_ties_to_its_own_month(billing):
    billing.book(credit("50.00"))
    go_to(billing, "02-01")
    january = figures(billing, JANUARY)
    deduct(billing, "50.00", "K", "01-31")
    assert figures(billing, JANUARY) == january
    assert reconciled(billing, JANUARY) == {"booked_outside": "-50.00", "documents": "-50.00"}
    assert reconciled(billing, FEBRUARY) == {"deducted": "-50.00", "dated_outside": "50.00"}


@pytest.mark.parametrize("typed", ["01-03", None])
def test_a_date_is_corrected_without_moving_money_and_a_restore_keeps_that(billing, typed):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.start()
    vendor.book(credit("50.00"))
    go_to(vendor, "03-02")
    deduct(vendor, "40.00", "K", typed)
    vendor.book(credit("-30.00", total="20.00", revision=2))
    vendor.dump()
    march = figures(vendor, MARCH)
    assert deduct(vendor, "0.00", "FIX", "02-03")
    assert not deduct(vendor, "40.00", "K", typed)  # a late repeat leaves the correction alone
    for _ in range(2):
        documents = [reconciled(vendor, days).get("documents") for days in (JANUARY, FEBRUARY, MARCH)]
        assert (documents, figures(vendor, MARCH)) == ([None, "-40.00", None], march)
        assert rows(vendor, MARCH, "deducted") == [("03-02", "-40.00")]
        vendor.restore()


def test_neither_a_repeat_nor_an_unknown_document_changes_a_date(billing):
    billing.book(credit("50.00"))
    with pytest.raises(InvalidRequest, match="INV-1 has settled nothing"):
        deduct(billing, "0.00", "FIX", "01-03")
    deduct(billing, "50.00", "K", "01-03")
    with pytest.raises(Conflict, match="is booked with the date 2026-01-03"):
        deduct(billing, "50.00", "K", "01-04")


@ON_BOTH
def test_a_batch_counts_on_its_date_until_its_credit_notes_are_deleted(billing):
    billing.start()
    billing.book(credit("50.00"))
    batch, _ = make_batch(billing.engine, {CREDIT: parse_amount("50.00")}, "K", RULES.zone, billing.clock)
    go_to(billing, "02-03")
    assert reconciled(billing, JANUARY) == {"open_batches": "-50.00", "documents": "-50.00"}
    settle_batch(billing.engine, batch, billing.clock)
    assert reconciled(billing, JANUARY) == {"booked_outside": "-50.00", "documents": "-50.00"}
    go_to(billing, "03-03")
    reverse_batch(billing.engine, batch, billing.clock)
    assert reconciled(billing, JANUARY) == {}
    assert reconciled(billing, MARCH) == {"deducted": "50.00", "dated_outside": "-50.00"}


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"document": "INV-1", "document_date": "2025-01-14"}, "long before the credit arose"),
        ({"document": "INV-1", "document_date": "2026-12-31"}, "far in the future"),
        ({"reason": "Paid", "document_date": "2026-01-14"}, "give the number of the document"),
    ],
)
def test_the_api_refuses_a_date_that_cannot_be_right(billing, http, fields, problem):
    billing.start()
    billing.book(credit("50.00"))
    path, body = "/subscriptions/S-1", {"settlement": "K", "credit": CREDIT, "amount": "50.00"}
    answer = http.post(f"{path}/settlements", json=body | fields)
    assert (answer.status_code, problem in answer.text) == (422, True)
    http.post(f"{path}/settlements", json=body | {"document": "INV-1", "document_date": "2025-10-31"})
    assert [one["document_date"] for one in http.get(f"{path}/ledger").json()] == [None, "2025-10-31"]


def test_a_repeat_adds_the_date_that_was_missing(billing):
    billing.book(credit("50.00"))
    go_to(billing, "02-01")
    assert [deduct(billing, "50.00", "K", day) for day in (None, "01-31", "01-31")] == [True, False, False]
    assert (reconciled(billing, JANUARY)["documents"], len(billing.read(read_entries, "S-1"))) == (
        "-50.00",
        3,
    )
