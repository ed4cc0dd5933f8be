"""Another system issues the invoices: it learns what to deduct, and the customer gets the same money."""

from __future__ import annotations

import subprocess
import sys
from datetime import date
from pathlib import Path

import pytest

from garant.errors import InvalidRequest
from garant.events import CreditApproved
from garant.money import Amount, format_amount, parse_amount
from services.billing.credits.ledger import read_entries
from services.billing.invoices.settlements import settle_credit
from services.billing.transfers.jobs import plan_transfers
from tests.cli.kit.commands import garant, garant_json
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, Billing, credit
from tests.services.billing.kit.credits_only import (
    LOW,
    DocumentedProgram,
    approved,
    events,
    program,
)
from tests.services.billing.kit.customer_year import bill_year

__all__ = ["program"]


@ON_BOTH
def test_a_held_credit_is_published_once_it_is_released_with_all_its_revisions(billing: Billing) -> None:
    billing.start()
    billing.book(credit("3.00"), LOW)
    billing.book(credit("60.00", total="63.00", revision=2), LOW)
    billing.book(credit("-1.00", total="62.00", revision=3), LOW)
    assert approved(billing) == [(1, "3.00", "3.00")]
    billing.release()
    billing.book(credit("-2.00", total="60.00", revision=4), LOW)
    assert approved(billing) == [(1, "3.00", "3.00"), (3, "59.00", "62.00"), (4, "-2.00", "60.00")]


def test_what_invoices_deduct_is_published_and_a_voided_one_gives_it_back(billing: Billing) -> None:
    billing.start()
    billing.book(credit("3.29"))
    (invoice, _) = billing.issue("2026-01-15")
    billing.void(invoice.number)
    settled = [one for one in events(billing) if not isinstance(one, CreditApproved)]
    assert [(one.credit, format_amount(one.amount), one.document) for one in settled] == [
        (CREDIT, "3.29", invoice.number),
        (CREDIT, "-3.29", invoice.number),
    ]


@ON_BOTH
def test_a_document_may_deduct_what_the_credit_was_worth_when_it_was_written(billing: Billing) -> None:
    billing.start()
    billing.book(credit("20.00"))
    billing.book(credit("-5.00", total="15.00", revision=2))

    def settle(amount: str, key: str, document: str = "INV-1") -> bool:
        return settle_credit(
            billing.engine,
            "S-1",
            CREDIT,
            parse_amount(amount),
            key,
            "deducted",
            billing.clock,
            document=document,
        )

    assert settle("20.00", f"{CREDIT}#1")
    assert not settle("20.00", f"{CREDIT}#1")
    assert billing.open_amounts() == {CREDIT: "-5.00"}
    with pytest.raises(InvalidRequest, match="was never worth"):
        settle("20.01", "typing-error")

    later = "S-1/uptime/2025-12"
    billing.book(credit("6.00", period="2025-12"))
    plan_transfers(billing.engine, billing.clock)
    assert billing.open_amounts() == {CREDIT: "0.00", later: "1.00"}

    with pytest.raises(InvalidRequest, match="INV-2 has deducted"):
        settle("-20.00", "voided", "INV-2")
    assert settle("-20.00", "voided")
    assert billing.open_amounts() == {CREDIT: "20.00", later: "1.00"}


class OwnInvoices:
    """Garant issues the invoices."""

    def __init__(self, billing: Billing) -> None:
        self.billing, self.total = billing, 0

    def issue_invoice(self, day: date) -> None:
        (invoice,) = self.billing.issue(day.isoformat())
        self.total -= sum(line.amount for line in invoice.lines if line.credit)

    def settle_rest(self) -> None:
        for number, (id, amount, reason) in enumerate(self.billing.unsettled()):
            if "/price/" not in id:
                assert reason == "subscription-ended"
                self.billing.settle(id, amount, f"REST-{number}")
                self.total += parse_amount(amount)

    def deducted(self) -> int:
        return self.total


def test_a_year_with_our_own_invoices(billing: Billing) -> None:
    bill_year(billing, OwnInvoices(billing))


def test_a_year_with_the_program_in_the_guide(billing: Billing, program: DocumentedProgram) -> None:
    bill_year(billing, program)


def test_the_program_works_as_it_was_copied(
    billing: Billing, program: DocumentedProgram, tmp_path: Path
) -> None:
    billing.start()
    billing.book(credit("20.00"))
    plan_transfers(billing.engine, billing.clock)
    copy = tmp_path / "deduct_credits.py"
    copy.write_text(program.source)
    command = [sys.executable, str(copy)]
    asked = subprocess.run(
        command, input="INV-1\n2025-12-31\n", capture_output=True, text=True, check=True
    ).stdout
    assert f"A-1: which invoice deducts CHF 20.00 ({CREDIT}#1)?" in asked
    assert billing.read(read_entries, "S-1")[-1].document_date == date(2025, 12, 31)
    assert billing.open_amounts() == {CREDIT: "0.00"}


def test_the_program_deducts_once_where_it_was_killed_before_it_settled(
    billing: Billing, program: DocumentedProgram
) -> None:
    billing.start()
    billing.book(credit("20.00"))
    plan_transfers(billing.engine, billing.clock)
    program.lines[f"{CREDIT}#1"] = ("INV-1", "20.00")
    billing.book(credit("10.00", total="30.00", revision=2))
    program.issue_invoice(date(2026, 2, 1))
    assert billing.open_amounts() == {CREDIT: "10.00"}
    program.issue_invoice(date(2026, 3, 1))
    assert program.lines == {f"{CREDIT}#2": ("INV-2026-03-01", "10.00"), f"{CREDIT}#1": ("INV-1", "20.00")}


def test_garant_issues_no_invoices_then(billing: Billing, program: DocumentedProgram) -> None:
    billing.start()
    billing.book(credit("20.00"))
    plan_transfers(billing.engine, billing.clock)
    assert garant_json("invoice drafts") == []
    assert garant_json("credit transfers")[0]["amount"] == "20.00"
    assert "to be tried again: 0" in garant("credit retry")
    assert "to be tried again: 1" in garant(f"credit retry {CREDIT}")
    with pytest.raises(AssertionError, match="no transfer of S-1/x is open"):
        garant("credit retry S-1/x")
    with pytest.raises(AssertionError, match="another system issues the invoices"):
        garant("invoice issue --through 2026-01-15")
    garant(f"credit settle {CREDIT} 20.00 --key {CREDIT}#1 --document INV-1")
    assert garant_json("credit transfers") == []
    assert Amount(0) == sum(parse_amount(one) for one in billing.open_amounts().values())
