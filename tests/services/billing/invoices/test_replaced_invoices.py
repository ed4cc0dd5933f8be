"""An invoice that replaces a voided one charges what that one did, and settlements on other invoices
stand."""

from __future__ import annotations

from pathlib import Path

import pytest

from garant.money import format_amount
from tests.services.billing.kit.basics import ON_BOTH, Billing, lines
from tests.services.billing.kit.seller import move_to, rules_with_seller


@ON_BOTH
def test_a_replacement_does_not_undo_the_settlement_on_a_later_invoice(
    billing: Billing, tmp_path: Path
) -> None:
    rules = rules_with_seller(tmp_path)
    move_to(billing, "CH")
    billing.start(starts_on="2026-01-01")
    (first,) = billing.issue("2026-01-01", rules)
    billing.change_price("2026-06-01", "600.00")
    (second,) = billing.issue("2027-01-01", rules)
    assert ("price-settlement", "-351.78") in lines(second)
    assert format_amount(billing.void(first.number, replace=True, rules=rules).total) == "1297.20"
    assert billing.void(second.number, replace=True, rules=rules).lines == second.lines
    assert lines(*billing.issue("2028-01-01", rules)) == [("fee", "600.00")]


def test_a_replacement_leaves_changes_of_other_terms_to_the_next_invoice(billing: Billing) -> None:
    billing.start()
    first, second = billing.issue("2026-01-01")
    billing.change_price("2025-06-01", "600.00")
    billing.change_price("2026-01-01", "1200.00")
    billing.change_price("2026-06-01", "1800.00")
    for invoice in (first, second):
        assert lines(billing.void(invoice.number, replace=True)) == [("fee", "1200.00")]
    settled = lines(*billing.issue("2027-01-01"))[1:]
    assert settled == [("price-settlement", "351.78"), ("price-settlement", "-351.78")]


@pytest.mark.parametrize("price", ["900.00", "1500.00"])
@pytest.mark.parametrize("is_settled", [False, True])
def test_a_corrected_price_of_the_first_day_counts_once(
    billing: Billing, price: str, is_settled: bool
) -> None:
    billing.start()
    (first,) = billing.issue("2025-01-01")
    billing.change_price("2025-01-01", price)
    if is_settled:
        billing.issue("2026-01-01")
    assert lines(billing.void(first.number, replace=True)) == [("fee", "1200.00" if is_settled else price)]
    assert all(lines(one) == [("fee", price)] for one in billing.issue("2027-01-01"))


def test_a_replacement_does_not_charge_a_rise_that_was_waived(billing: Billing) -> None:
    billing.start()
    (first,) = billing.issue("2025-01-01")
    billing.change_price("2025-01-01", "1500.00")
    billing.cancel("2026-01-01")
    assert billing.waive() == "300.00"
    assert lines(billing.void(first.number, replace=True)) == [("fee", "1200.00")]
    assert billing.issue("2027-01-01") == []


def test_a_term_that_is_invoiced_again_after_its_settlement_was_undone_is_settled_again(
    billing: Billing,
) -> None:
    billing.start()
    (first,) = billing.issue("2025-01-01")
    billing.change_price("2025-06-01", "600.00")
    billing.issue("2026-01-01")
    billing.void(first.number)
    assert lines(*billing.issue("2027-01-01"))[1:] == [("price-settlement", "351.78")]
    assert lines(billing.void(first.number, replace=True)) == [("fee", "1200.00")]
    assert lines(*billing.issue("2028-01-01"))[1:] == [("price-settlement", "-351.78")]
