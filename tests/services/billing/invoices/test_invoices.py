"""Invoices: which credits are deducted, carried over, taken back, or left to be settled by hand."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from datetime import date

import pytest

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.money import format_amount
from garant.time import Instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.invoices.issue import issue_through
from services.billing.invoices.preview import deductible_credits
from services.billing.invoices.store import list_invoices, read_invoice
from services.billing.subscriptions.store import read_subscription
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, Billing, credit, lines

# The next invoice


@ON_BOTH
def test_a_credit_is_deducted_from_the_next_invoice_with_its_id(billing: Billing) -> None:
    billing.start()
    (first,) = billing.issue("2025-01-01")
    assert billing.book(credit("33.27")) == "booked"
    (second,) = billing.issue("2026-01-01")
    assert (lines(first), first.total) == ([("fee", "1200.00")], 120_000)
    assert lines(second) == [("fee", "1200.00"), (CREDIT, "-33.27")]
    assert (second.term_start, second.term_end) == (date(2026, 1, 1), date(2027, 1, 1))
    assert (second.total, second.carried_over) == (116_673, 0)
    assert billing.open_amounts() == {CREDIT: "0.00"}


def test_a_credit_larger_than_the_invoice_is_carried_to_the_ones_after(billing: Billing) -> None:
    billing.start(term="month", price="100.00")
    billing.book(credit("250.00"))
    invoices = billing.issue("2025-04-01")
    assert [format_amount(one.total) for one in invoices] == ["0.00", "0.00", "50.00", "100.00"]
    assert [format_amount(one.carried_over) for one in invoices] == ["150.00", "50.00", "0.00", "0.00"]


def test_past_terms_are_invoiced_oldest_first_without_gaps_and_once(billing: Billing) -> None:
    billing.start(term="month", starts_on="2025-10-31")
    invoices = billing.issue("2026-01-15")
    assert [one.term_start.isoformat() for one in invoices] == ["2025-10-31", "2025-11-30", "2025-12-31"]
    assert [one.number for one in invoices] == ["2026-000001", "2026-000002", "2026-000003"]
    assert billing.issue("2026-01-15") == []


def test_a_term_is_invoiced_from_its_first_date_on_and_never_after_the_end(billing: Billing) -> None:
    billing.start(term="month", starts_on="2026-02-01")
    billing.cancel("2026-03-15")
    assert billing.issue("2026-01-31") == []
    assert len(billing.issue("2026-02-01")) == 1
    assert [one.term_start.month for one in billing.issue("2027-01-01")] == [3]


def test_numbers_begin_anew_each_local_year_and_follow_each_other(billing: Billing) -> None:
    billing.clock.now = SetClock("2025-12-31T22:59:59.999Z").now
    billing.start(term="month", starts_on="2025-12-01")
    billing.start("S-2", term="month", starts_on="2026-01-01")
    assert [one.number for one in billing.issue("2025-12-31")] == ["2025-000001"]
    billing.clock.now = Instant(billing.clock.now + 1)  # 2026 in Zurich, 2025 still in UTC
    assert [one.number for one in billing.issue("2026-01-01")] == ["2026-000001", "2026-000002"]


# Price changes inside an invoiced term


@pytest.mark.parametrize(
    ("before", "after", "settled"),
    [("1200.00", "600.00", "-351.78"), ("600.00", "1200.00", "351.78")],  # 600 / 365 days x 214 days
)
def test_a_price_that_changed_inside_an_invoiced_term_is_settled_on_the_next_invoice(
    billing: Billing, before: str, after: str, settled: str
) -> None:
    billing.start(price=before)
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", after)
    (second,) = billing.issue("2026-01-01")
    assert lines(second) == [("fee", after), ("price-settlement", settled)]
    assert [line.period for line in second.lines] == [None, "2025-01-01"]
    assert lines(*billing.issue("2027-01-01")) == [("fee", after)]


def test_a_price_corrected_again_settles_only_what_earlier_invoices_did_not(billing: Billing) -> None:
    billing.start()
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "600.00")
    billing.issue("2026-01-01")
    billing.change_price("2025-06-01", "1200.00")
    billing.change_price("2026-01-01", "600.00")
    assert lines(*billing.issue("2027-01-01")) == [("fee", "600.00"), ("price-settlement", "351.78")]


def test_a_lower_price_takes_no_invoice_below_zero_and_the_rest_waits(billing: Billing) -> None:
    billing.start()
    billing.book(credit("33.27"))
    billing.issue("2025-01-01")
    billing.change_price("2025-01-01", "100.00")  # the first day's price, changed after the invoice
    billing.book(credit("10.00", period="2025-12"))
    later = [invoice for year in range(2026, 2039) for invoice in billing.issue(f"{year}-01-01")]
    assert lines(later[0]) == [("fee", "100.00"), ("price-settlement", "-100.00")]
    assert (later[0].total, format_amount(later[0].carried_over)) == (0, "1010.00")
    assert lines(later[-2]) == [("fee", "100.00"), ("S-1/uptime/2025-12", "-10.00")]
    assert lines(later[-1]) == [("fee", "100.00")]


def test_credits_also_cover_what_a_higher_price_charges(billing: Billing) -> None:
    billing.start(price="600.00")
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "1200.00")
    billing.book(credit("1600.00"))
    (second,) = billing.issue("2026-01-01")
    assert lines(second)[1:] == [("price-settlement", "351.78"), (CREDIT, "-1551.78")]
    assert (second.total, format_amount(second.carried_over)) == (0, "48.22")


def test_a_price_settlement_on_a_voided_invoice_is_open_again(billing: Billing) -> None:
    billing.start()
    billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "600.00")
    (second,) = billing.issue("2026-01-01")
    billing.void(second.number)
    assert lines(*billing.issue("2027-01-01"))[1] == ("price-settlement", "-351.78")


def test_without_a_next_invoice_a_lower_price_is_paid_out_by_hand_and_a_higher_one_is_invoiced(
    billing: Billing,
) -> None:
    for subscription, price in (("S-1", "600.00"), ("S-2", "2400.00")):
        billing.start(subscription)
        billing.issue_without_seller("2025-01-01")  # voiding it gives no credit note that offsets a refund
        billing.change_price("2025-06-01", price, subscription)
        billing.cancel("2025-07-01", subscription)
    (final,) = billing.issue("2027-01-01")
    assert (final.subscription, lines(final)) == ("S-2", [("price-settlement", "98.63")])
    refund = "S-1/price/2025-01-01"
    assert billing.unsettled() == [
        (refund, "49.32", "subscription-ended")
    ]  # 600 / 365 days x 30 days of June
    with pytest.raises(InvalidRequest, match=r"49\.32 is open"):
        billing.settle(refund, "49.33")
    assert billing.settle(refund, "49.32")
    assert billing.unsettled() == []
    billing.void("2026-000001")  # now the refund was too much
    assert billing.unsettled() == [(refund, "-49.32", "cannot-be-taken-back")]


# Corrections


def test_a_correction_after_the_deduction_never_raises_an_invoice_and_can_be_waived(billing: Billing) -> None:
    billing.start()
    billing.book(credit("33.27"))
    billing.issue("2025-01-01")
    billing.book(credit("-33.27", revision=2, total="0.00"))
    assert lines(*billing.issue("2026-01-01")) == [("fee", "1200.00")]
    assert billing.unsettled() == [(CREDIT, "-33.27", "cannot-be-taken-back")]
    billing.settle(CREDIT, "-33.27")
    assert billing.unsettled() == []
    billing.book(credit("10.00", period="2025-12"))
    assert lines(*billing.issue("2027-01-01"))[1:] == [("S-1/uptime/2025-12", "-10.00")]


def test_an_outage_whose_start_was_corrected_is_paid_once(billing: Billing) -> None:
    old, new = "2025-11-20T10:00:00.000Z", "2025-11-20T09:00:00.000Z"
    billing.start()
    billing.book(credit("33.27", cause="outage", period=old))
    billing.issue("2025-01-01")
    billing.book(credit("-33.27", cause="outage", period=old, revision=2, total="0.00"))
    billing.book(credit("36.56", cause="outage", period=new))
    (invoice,) = billing.issue("2026-01-01")
    assert lines(invoice)[1:] == [(f"S-1/outage/{old}", "33.27"), (f"S-1/outage/{new}", "-36.56")]
    assert format_amount(invoice.total) == "1196.71"
    assert billing.unsettled() == []


# Voiding


def test_a_voided_invoice_gives_its_credits_back_once_as_they_were(billing: Billing) -> None:
    billing.start(term="month", price="100.00")
    billing.book(credit("30.00", period="2025-10"))
    billing.book(credit("90.00", period="2025-11"))
    (first,) = billing.issue("2025-01-01")
    billing.book(credit("5.00", period="2025-12"))
    assert [billing.void(first.number) for _ in range(2)] == [None, None]
    assert list(billing.open_amounts().values()) == ["30.00", "90.00", "5.00"]
    (second,) = billing.issue("2025-02-01")
    assert lines(second)[1:] == [("S-1/uptime/2025-10", "-30.00"), ("S-1/uptime/2025-11", "-70.00")]
    voided = billing.read(read_invoice, first.number)
    assert (voided.void_reason, voided.voided_at, voided.total) == (
        "wrong address",
        billing.clock.now,
        first.total,
    )


def test_a_replaced_invoice_is_issued_anew_with_what_is_open_then(billing: Billing) -> None:
    billing.start()
    billing.book(credit("30.00"))
    (first,) = billing.issue("2025-01-01")
    billing.book(credit("5.00", period="2025-12"))
    assert billing.void(first.number) is None
    second = billing.void(first.number, replace=True)
    assert second is not None
    assert billing.void(first.number, replace=True) == second
    assert (second.number, second.term_start) == ("2026-000003", first.term_start)  # after the credit note
    assert format_amount(second.total) == "1165.00"
    assert [one.number for one in billing.read(list_invoices, voided=False)] == [second.number]
    assert billing.issue("2025-01-01") == []


@ON_BOTH
def test_an_invoice_of_a_term_that_no_longer_begins_is_listed_until_it_is_voided(billing: Billing) -> None:
    billing.start()
    first, second = billing.issue("2026-01-01")
    billing.cancel("2025-12-31")
    with pytest.raises(InvalidRequest, match="void it without a replacement"):
        billing.void(second.number, replace=True)
    assert billing.invoices_after_end() == [second.number]
    billing.void(second.number)
    assert billing.invoices_after_end() == []
    assert [one.number for one in billing.read(list_invoices)] == [first.number, second.number]


def test_a_term_whose_invoice_was_voided_for_a_cancellation_is_invoiced_once_that_is_withdrawn(
    billing: Billing,
) -> None:
    billing.start()
    billing.start("S-2")
    billing.book(credit("33.27"))
    _, voided, _, other = billing.issue("2026-01-01")
    billing.void(other.number)
    for end in ("2025-12-31", "2026-01-01"):
        billing.cancel(end)
    billing.void(voided.number)
    assert billing.issue("2026-01-01") == []
    billing.cancel(None)
    (again,) = billing.issue("2026-01-01")
    assert (again.subscription, again.term_start, again.total) == ("S-1", date(2026, 1, 1), 120_000)
    assert billing.read(read_invoice, voided.number).replaced_by == again.number
    assert billing.issue("2026-12-31") == []


# What no invoice settles


@pytest.mark.parametrize("amount", ["0.00", "33.28", "-1.00"])
def test_more_than_is_open_cannot_be_settled(billing: Billing, amount: str) -> None:
    billing.book(credit("33.27"))
    with pytest.raises(InvalidRequest, match=r"33\.27 is open"):
        billing.settle(CREDIT, amount)


def test_a_settlement_key_cannot_be_used_for_something_else(billing: Billing) -> None:
    billing.book(credit("33.27"))
    assert [billing.settle(CREDIT, "1.00") for _ in range(2)] == [True, False]
    with pytest.raises(Conflict, match="PAY-1"):
        billing.settle(CREDIT, "2.00")
    with pytest.raises(NotFound):
        billing.settle("S-1/uptime/1999-01", "2.00", "PAY-2")


def test_a_credit_of_an_unknown_subscription_is_deducted_once_it_is_known(billing: Billing) -> None:
    assert billing.book(credit("33.27")) == "booked"
    assert billing.unsettled() == [(CREDIT, "33.27", "unknown-subscription")]
    billing.start(starts_on="2026-01-01")
    (invoice,) = billing.issue("2026-01-01")
    assert format_amount(invoice.total) == "1166.73"
    assert billing.unsettled() == []


def test_a_revision_that_overtook_another_waits_until_the_other_comes(billing: Billing) -> None:
    billing.start(term="month", price="100.00")
    billing.book(credit("10.00"))
    billing.book(credit("3.00", revision=3, total="9.00"))
    assert lines(*billing.issue("2025-01-01")) == [("fee", "100.00")]
    assert billing.unsettled() == [(CREDIT, "13.00", "incomplete")]
    billing.book(credit("-4.00", revision=2, total="6.00"))
    assert billing.unsettled() == []
    assert lines(*billing.issue("2025-02-01")) == [("fee", "100.00"), (CREDIT, "-9.00")]


@pytest.mark.parametrize("other", [{"currency": "EUR"}, {"account": "A-2"}])
def test_a_credit_in_another_currency_or_of_another_account_is_never_deducted(
    billing: Billing, other: dict[str, str]
) -> None:
    billing.start(**other)
    billing.book(credit("33.27"))
    assert lines(*billing.issue("2025-01-01")) == [("fee", "1200.00")]
    assert billing.unsettled() == [(CREDIT, "33.27", "other-account-or-currency")]


# At once


@pytest.mark.slow
@ON_BOTH
def test_credits_that_arrive_while_invoices_are_issued_are_deducted_exactly_once(billing: Billing) -> None:
    """Eight threads book 60 credits, each twice, while two others issue the same 24 invoices."""
    billing.start(term="month", price="20.00", starts_on="2024-01-01")
    billing.add_addresses()
    records = [credit("7.00", period=f"P-{number:03d}") for number in range(60)]

    def issue_all(_: int) -> list[str]:
        return issue_through(billing.engine, date(2025, 12, 1), RULES, billing.clock)

    with ThreadPoolExecutor(10) as pool:
        issuing = [pool.submit(issue_all, thread) for thread in range(2)]
        results = list(pool.map(billing.book, records * 2))
        numbers = [number for issued in issuing for number in issued.result()]
    assert sorted(results) == ["booked"] * 60 + ["repeat"] * 60
    assert sorted(numbers) == [f"2026-{number:06d}" for number in range(1, 25)]
    invoices = billing.read(list_invoices)
    balances = compute_balances(billing.read(read_entries, "S-1"))
    left = deductible_credits(balances, billing.read(read_subscription, "S-1"))
    assert [one.term_start for one in invoices] == sorted({one.term_start for one in invoices})
    deducted = -sum(line.amount for one in invoices for line in one.lines if line.credit)
    assert deducted + sum(one.open for one in left) == 60 * 700
    assert all(one.total >= 0 for one in invoices)
    assert all(one.open >= 0 for one in left)


@ON_BOTH
def test_a_void_and_an_issue_at_once_use_each_credit_once(billing: Billing) -> None:
    billing.start(term="month", price="20.00", starts_on="2025-01-01")
    billing.book(credit("100.00"))
    issued = billing.issue("2025-03-01")
    with ThreadPoolExecutor(8) as pool:
        voided = [pool.submit(billing.void, one.number) for one in issued for _ in range(2)]
        later = [pool.submit(billing.issue, "2025-06-01") for _ in range(2)]
        for future in voided:
            future.result()
        for issuing in later:
            issuing.result()
    valid = billing.read(list_invoices, voided=False)
    used = -sum(line.amount for one in valid for line in one.lines if line.credit)
    assert len(valid) == 3
    assert billing.open_amounts() == {CREDIT: format_amount(10_000 - used)}


@pytest.mark.parametrize("kind", ["postgresql"])
def test_invoices_of_many_customers_are_issued_and_voided_at_once(billing: Billing) -> None:
    names = [f"S-{number}" for number in range(15)]
    for name in names:
        billing.start(name, term="month", price="20.00", starts_on="2025-12-01")
        billing.book(credit("100.00", subscription=name))
    first = billing.issue("2025-12-01")
    with ThreadPoolExecutor(8) as pool:
        issuing = pool.submit(billing.issue, "2026-01-01")
        replaced = list(pool.map(lambda one: billing.void(one.number, replace=True), first))
        assert len(issuing.result()) == len([one for one in replaced if one]) == len(names)
