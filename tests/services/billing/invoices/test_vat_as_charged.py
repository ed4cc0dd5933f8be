"""Credits and price changes have the VAT that was charged for the days that they are about."""

from __future__ import annotations

from datetime import date
from pathlib import Path

import pytest

from garant.money import format_amount
from services.billing.invoices.credit_notes import list_credit_notes
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.store import read_document
from services.billing.subscriptions.store import set_invoice_from
from tests.services.billing.kit.basics import ON_BOTH, Billing, credit
from tests.services.billing.kit.invoice_documents import scan_qr_code
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.seller import issue_credit_note, move_to, rules_with_seller, taxed

UNREGISTERED = SELLER.replace("CHE-107.787.577 MWST", '""')
MOVES = pytest.mark.parametrize(
    ("before", "after", "charged", "now"), [("CH", "FR", "8.1", "0"), ("FR", "CH", "0", "8.1")]
)


@MOVES
def test_after_a_move_the_next_invoice_gives_back_what_was_charged(
    billing: Billing, tmp_path: Path, before: str, after: str, charged: str, now: str
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, before, language="en")
    billing.start()
    (first,) = billing.issue("2025-01-01", rules)
    issued = billing.read(read_document, first.number)
    move_to(billing, after, language="en")
    billing.change_price("2025-06-01", "600.00")
    billing.book(credit("33.27"))
    billing.book(credit("5.00", period="2026-01"))
    (second,) = billing.issue("2026-01-01", rules)
    assert taxed(second) == [("600.00", now), ("-351.78", charged), ("-33.27", charged), ("-5.00", now)]
    assert billing.read(read_document, second.number).notes[0].startswith("Lines at 0 % are for")
    assert billing.read(read_document, first.number) == issued


@ON_BOTH
@MOVES
def test_after_a_move_the_credit_note_gives_back_what_was_charged(
    billing: Billing, tmp_path: Path, before: str, after: str, charged: str, now: str
) -> None:
    """The subscription starts after the 1st, the date of its first month's credit."""
    rules = rules_with_seller(tmp_path)
    move_to(billing, before)
    billing.start(term="month", price="300.00", starts_on="2025-11-15")
    billing.issue("2025-11-15", rules)
    move_to(billing, after)
    billing.issue("2025-12-15", rules)
    billing.cancel("2026-01-15")
    billing.change_price("2025-12-14", "0.00")
    billing.change_price("2025-12-15", "300.00")
    billing.book(credit("33.27"))
    billing.book(credit("5.00", cause="outage", period="2025-12-20T08:00:00.000Z"))
    note = issue_credit_note(billing, rules, "2026-01")
    assert taxed(note) == [("33.27", charged), ("5.00", now), ("10.00", charged)]


def test_a_final_invoice_charges_the_rate_of_its_days(billing: Billing, tmp_path: Path) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start()
    billing.issue("2025-01-01", rules)
    billing.change_price("2025-06-01", "1800.00")
    billing.cancel("2026-01-01")
    move_to(billing, "FR")
    assert taxed(billing.issue_final(rules=rules)) == [("351.78", "8.1")]


def test_a_rate_that_was_not_known_when_the_term_was_invoiced_is_not_given_back(
    billing: Billing, tmp_path: Path
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start()
    billing.issue("2025-01-01", rules)
    rates = 'vat_rates: [{since: 2024-01-01, percent: "8.1"}, {since: 2025-07-01, percent: "8.8"}]\n'
    rules_with_seller(tmp_path, SELLER + rates)
    billing.book(credit("33.27"))
    billing.change_price("2025-06-01", "600.00")
    assert taxed(*billing.issue("2026-01-01", rules)) == [
        ("600.00", "8.8"),
        ("-351.78", "8.1"),
        ("-33.27", "8.1"),
    ]


def test_each_price_change_in_a_term_with_two_rates_has_the_rate_of_its_own_days(
    billing: Billing, tmp_path: Path
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(price="732.00", starts_on="2023-07-01")  # 2.00 a day
    billing.issue("2023-07-01", rules)
    billing.change_price("2023-08-01", "366.00")
    billing.change_price("2023-09-01", "732.00")
    assert taxed(*billing.issue("2024-07-01", rules))[1:] == [("-31.00", "7.7")]
    billing.change_price("2023-12-22", "366.00")
    billing.change_price("2024-01-06", "732.00")
    assert taxed(*billing.issue("2025-07-01", rules))[1:] == [("-10.00", "7.7"), ("-5.00", "8.1")]


def test_a_refund_is_taken_off_a_voided_invoice_at_its_own_rate(billing: Billing, tmp_path: Path) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(price="732.00", starts_on="2023-07-01")
    (invoice,) = billing.issue("2023-07-01", rules)
    billing.change_price("2024-06-01", "366.00")
    billing.cancel("2024-07-01")
    assert taxed(issue_credit_note(billing, rules, "2024-06")) == [("30.00", "8.1")]
    billing.void(invoice.number, rules=rules)
    voided = billing.read(read_document, billing.read(list_credit_notes)[-1].number)
    assert taxed(voided) == [("368.00", "7.7"), ("364.00", "8.1"), ("-30.00", "8.1")]


def test_a_seller_who_has_registered_gives_back_no_vat_for_the_time_before(
    billing: Billing, tmp_path: Path
) -> None:
    move_to(billing, "CH")
    billing.start()
    billing.issue("2025-01-01", rules_with_seller(tmp_path, UNREGISTERED))
    billing.book(credit("30.00"))
    (second,) = billing.issue("2026-01-01", rules_with_seller(tmp_path))
    assert (taxed(second), format_amount(second.total)) == ([("1200.00", "8.1"), ("-30.00", None)], "1267.20")
    code, _ = scan_qr_code(render_pdf(billing.read(read_document, second.number)))
    assert "/32/8.1:1200.00;0:-30.00/" in code[31]


def test_a_seller_who_is_no_longer_registered_gives_it_back_under_the_old_number(
    billing: Billing, tmp_path: Path
) -> None:
    move_to(billing, "CH")
    billing.start()
    billing.issue("2025-01-01", rules_with_seller(tmp_path))
    billing.book(credit("30.00"))
    second, third = billing.issue("2027-01-01", rules_with_seller(tmp_path, UNREGISTERED))
    assert taxed(second) == [("1200.00", None), ("-30.00", "8.1")]
    numbers = [billing.read(read_document, one.number).seller.vat_number for one in (second, third)]
    assert numbers == ["CHE-107.787.577", ""]


@pytest.mark.parametrize("is_taken_over", [True, False])
def test_where_another_system_added_the_vat_the_rate_of_the_date_holds(
    billing: Billing, tmp_path: Path, is_taken_over: bool
) -> None:
    move_to(billing, "CH")
    billing.start(starts_on="2023-01-01")
    if is_taken_over:
        set_invoice_from(billing.engine, "S-1", date(2024, 1, 1), billing.clock)
    billing.issue_without_seller("2023-01-01")
    billing.book(credit("30.00", period="2023-11"))
    assert taxed(*billing.issue("2024-01-01", rules_with_seller(tmp_path))) == [
        ("1200.00", "8.1"),
        ("-30.00", "7.7"),
    ]


def test_a_replacement_corrects_a_wrong_country(billing: Billing, tmp_path: Path) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start()
    (first,) = billing.issue("2025-01-01", rules)
    move_to(billing, "FR")
    billing.book(credit("30.00"))
    assert taxed(billing.void(first.number, replace=True, rules=rules)) == [("1200.00", "0"), ("-30.00", "0")]
    billing.book(credit("5.00", period="2025-12"))
    assert taxed(*billing.issue("2026-01-01", rules))[1:] == [("-5.00", "0")]


@MOVES
@pytest.mark.parametrize(("renews", "is_old"), [("11-02", False), ("11-29", True)])
def test_a_month_in_two_terms_has_the_rate_of_most_of_its_days(
    billing: Billing, tmp_path: Path, before, after, charged, now, renews, is_old
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, before)
    billing.start(starts_on=f"2024-{renews}")
    billing.issue(f"2024-{renews}", rules)
    move_to(billing, after)
    billing.issue(f"2025-{renews}", rules)
    billing.book(credit("33.27"))
    assert taxed(*billing.issue(f"2026-{renews}", rules))[-1] == ("-33.27", charged if is_old else now)


def test_days_after_the_end_do_not_decide_the_last_months_rate(billing: Billing, tmp_path: Path) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(starts_on="2024-11-05")
    billing.issue("2024-11-05", rules)
    billing.cancel("2025-11-05")
    move_to(billing, "FR")
    billing.book(credit("3.00"))
    assert taxed(issue_credit_note(billing, rules, "2025-11")) == [("3.00", "8.1")]
