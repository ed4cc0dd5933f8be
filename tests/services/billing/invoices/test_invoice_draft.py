"""The balance of credits, and the invoice that follows from them."""

from __future__ import annotations

from datetime import date

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances, find_unsettled
from services.billing.invoices.draft import InvoiceDraft, InvoiceLine, draft_invoice

TERM = (date(2026, 1, 1), date(2027, 1, 1))


def entry(
    sequence: int, kind: str, amount: int, credit: str = "S-1/uptime/2025-11", **more: object
) -> LedgerEntry:
    return LedgerEntry(
        sequence=sequence,
        kind=kind,  # type: ignore[arg-type]
        account="A-1",
        subscription="S-1",
        credit=credit,
        amount=Amount(amount),
        currency="CHF",
        booked_at=Instant(0),
        cause="uptime",
        period="2025-11",
        **more,  # type: ignore[arg-type]
    )


def granted(sequence: int, amount: int, revision: int = 1, total: int | None = None) -> LedgerEntry:
    wanted = Amount(amount if total is None else total)
    return entry(sequence, "credit", amount, revision=revision, total=wanted)


def balance(open_: int, credit: str = "S-1/uptime/2025-11") -> CreditBalance:
    (result,) = compute_balances([replace(granted(1, open_), credit=credit)])
    return result


def draft(fee: int, *opens: int, round_to_5_cents: bool = False) -> InvoiceDraft:
    credits = [balance(value, f"C-{place}") for place, value in enumerate(opens, start=1)]
    return draft_invoice("S-1", TERM, Amount(fee), "CHF", credits, (), round_to_5_cents=round_to_5_cents)


def test_a_balance_is_the_sum_of_its_entries() -> None:
    (result,) = compute_balances(
        [
            granted(1, 100),
            entry(2, "deduction", -60, invoice="2026-000001"),
            entry(3, "reversal", 60, invoice="2026-000001", reverses=2),
            entry(4, "deduction", -70, invoice="2026-000002"),
            granted(5, -10, revision=2, total=90),
            entry(6, "settlement", -5, note="paid out"),
        ]
    )
    assert (result.granted, result.used, result.settled, result.open) == (90, 70, 5, 15)
    assert not result.incomplete


def test_revisions_that_do_not_add_up_to_the_total_hold_the_credit() -> None:
    (result,) = compute_balances([granted(1, 100), granted(2, -50, revision=2, total=60)])
    assert result.incomplete


@pytest.mark.parametrize(
    "broken", [entry(1, "deduction", -1), entry(1, "credit", 1)], ids=["never booked", "no revision"]
)
def test_an_impossible_ledger_is_an_error(broken: LedgerEntry) -> None:
    with pytest.raises(ValueError, match="ledger entry 1"):
        compute_balances([broken])


def test_open_credits_are_deducted_first_booked_first_and_the_rest_is_carried_over() -> None:
    invoice = draft(10_000, 4_000, 9_000, 100)
    assert [(line.kind, line.amount, line.credit) for line in invoice.lines] == [
        ("fee", 10_000, None),
        ("deduction", -4_000, "C-1"),
        ("deduction", -6_000, "C-2"),
    ]
    assert (invoice.total, invoice.carried_over) == (0, 3_100)


def test_rounding_to_five_rappen_is_a_line_of_its_own() -> None:
    invoice = draft(10_000, 3_327, round_to_5_cents=True)
    assert (invoice.lines[-1], invoice.total) == (InvoiceLine("rounding", Amount(2)), 6_675)
    assert [line.kind for line in draft(10_000, 3_325, round_to_5_cents=True).lines] == ["fee", "deduction"]
    assert draft(10_000, 3_328, round_to_5_cents=True).total == 6_670


@given(
    fee=st.integers(0, 10**6),
    opens=st.lists(st.integers(-(10**6), 10**6).filter(bool), max_size=6),
    round_to_5_cents=st.booleans(),
)
def test_whatever_is_open_an_invoice_is_the_sum_of_its_lines_and_lies_between_nothing_and_the_fee(
    fee: int, opens: list[int], round_to_5_cents: bool
) -> None:
    invoice = draft(fee, *opens, round_to_5_cents=round_to_5_cents)
    assert invoice.total == sum(line.amount for line in invoice.lines)
    assert 0 <= invoice.total <= fee + 2
    used = -sum(line.amount for line in invoice.lines if line.credit)
    above = sum(value for value in opens if value > 0)
    net = max(0, sum(opens))
    assert used == min(fee, net)
    assert invoice.carried_over == net - used
    for value, credit in zip(opens, (f"C-{n}" for n in range(1, 9)), strict=False):
        taken = sum(line.amount for line in invoice.lines if line.credit == credit)
        assert (0 <= -taken <= value) if value > 0 else (0 <= taken <= -value)
    assert sum(line.amount for line in invoice.lines if line.kind == "taken-back") <= above


def shown(*opens: int, ended: bool = False) -> list[tuple[str, int, str]]:
    credits = [balance(value, f"C-{place}") for place, value in enumerate(opens, start=1)]
    return [
        (due.credit, due.amount, due.reason)
        for due in find_unsettled(credits, account="A-1", currency="CHF", ended=ended)
    ]


def test_credit_left_at_the_end_is_owed_less_what_was_to_be_taken_back() -> None:
    assert shown(100, 50, ended=True) == [
        ("C-1", 100, "subscription-ended"),
        ("C-2", 50, "subscription-ended"),
    ]
    assert shown(100, 50, -100, ended=True) == [("C-2", 50, "subscription-ended")]
    assert shown(100, 50, -30, ended=True) == [
        ("C-1", 70, "subscription-ended"),
        ("C-2", 50, "subscription-ended"),
    ]


def test_what_other_credits_do_not_cover_needs_a_person() -> None:
    assert shown(-100, 30) == [("C-1", -70, "cannot-be-taken-back")]
    assert shown(-100, 100) == []
    assert shown(-100, -20, 100) == [("C-2", -20, "cannot-be-taken-back")]
    assert shown(-100, -20, 90) == [
        ("C-1", -10, "cannot-be-taken-back"),
        ("C-2", -20, "cannot-be-taken-back"),
    ]


@given(opens=st.lists(st.integers(-1_000, 1_000).filter(bool), max_size=6))
def test_what_is_shown_at_the_end_adds_up_to_what_is_open(opens: list[int]) -> None:
    assert sum(amount for _, amount, _ in shown(*opens, ended=True)) == sum(opens)
    assert sum(amount for _, amount, _ in shown(*opens)) == min(0, sum(opens))
